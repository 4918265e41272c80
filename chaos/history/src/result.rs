//! What a check came to.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::operation::Operation;

/// Findings that a verdict shows; more of the same say nothing new.
const FINDINGS_MAX: usize = 20;
/// Operations shown with one finding.
const OPERATIONS_MAX: usize = 24;

/// How a invariant was kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// It was.
    #[serde(rename = "kept")]
    Holds,
    /// It was broken.
    Violated,
    /// The search was given up: as bad as a violation, because nobody knows.
    Undecided,
}

/// One invariant, judged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckResult {
    /// The invariant in words.
    #[serde(rename = "promise")]
    pub invariant: String,
    /// Whether it was kept.
    #[serde(rename = "judgement")]
    pub status: Status,
    /// How many things were looked at.
    #[serde(rename = "looked_at")]
    pub examined: usize,
    /// What was found, the first twenty.
    pub findings: Vec<Finding>,
    /// All findings, those that are not shown included.
    pub findings_total: usize,
}

/// Something that an honest cluster would not have done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// What is wrong, in words.
    #[serde(rename = "what")]
    pub description: String,
    /// The operations concerned, in the order in which they were asked for.
    pub operations: Vec<Operation>,
}

impl Finding {
    pub(crate) fn new(what: impl Into<String>, operations: impl IntoIterator<Item = Operation>) -> Finding {
        let mut operations: Vec<Operation> = operations.into_iter().collect();
        operations.sort_by_key(|operation| operation.called_ns);
        operations.truncate(OPERATIONS_MAX);
        Finding { description: what.into(), operations }
    }
}

impl CheckResult {
    pub(crate) fn of(invariant: &str, examined: usize) -> CheckResult {
        let invariant = invariant.to_owned();
        CheckResult { invariant, status: Status::Holds, examined, findings: Vec::new(), findings_total: 0 }
    }

    pub(crate) fn violated(&mut self, finding: Finding) {
        self.status = Status::Violated;
        self.add(finding);
    }

    /// A violation that was found elsewhere outweighs a doubt.
    pub(crate) fn undecided(&mut self, finding: Finding) {
        if self.status == Status::Holds {
            self.status = Status::Undecided;
        }
        self.add(finding);
    }

    fn add(&mut self, finding: Finding) {
        self.findings_total += 1;
        if self.findings.len() < FINDINGS_MAX {
            self.findings.push(finding);
        }
    }

    /// Whether the invariant was kept. An undecided search was not a proof.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.status == Status::Holds
    }
}

impl fmt::Display for CheckResult {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = match self.status {
            Status::Holds => "kept",
            Status::Violated => "VIOLATED",
            Status::Undecided => "UNDECIDED",
        };
        write!(formatter, "{word}: {} ({} looked at)", self.invariant, self.examined)?;
        for finding in &self.findings {
            write!(formatter, "\n  {}", finding.description)?;
            for operation in &finding.operations {
                write!(formatter, "\n    {operation}")?;
            }
        }
        let more = self.findings_total - self.findings.len();
        if more > 0 { write!(formatter, "\n  and {more} more") } else { Ok(()) }
    }
}
