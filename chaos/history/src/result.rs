//! The result of checking one invariant.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::operation::Operation;

/// The number of findings that a result stores. Further findings are only counted.
const FINDINGS_MAX: usize = 20;
/// The number of operations that a finding stores.
const OPERATIONS_MAX: usize = 24;

/// Whether an invariant holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// No violation was found.
    #[serde(rename = "kept")]
    Holds,
    /// At least one violation was found.
    Violated,
    /// The checker ran out of budget or had nothing to compare. This fails a run, because a violation is not ruled out.
    Undecided,
}

/// The result of checking one invariant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckResult {
    /// A description of the invariant.
    #[serde(rename = "promise")]
    pub invariant: String,
    /// Whether the invariant holds.
    #[serde(rename = "judgement")]
    pub status: Status,
    /// The number of items (operations, records, secrets or replica states) that were examined.
    #[serde(rename = "looked_at")]
    pub examined: usize,
    /// The first twenty findings.
    pub findings: Vec<Finding>,
    /// The total number of findings, including those that are not stored.
    pub findings_total: usize,
}

/// A violation of an invariant, or the reason why a check is undecided.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// A description for the user, which starts with the kind of anomaly.
    #[serde(rename = "what")]
    pub description: String,
    /// The operations involved, in order of invocation.
    pub operations: Vec<Operation>,
}

impl Finding {
    pub(crate) fn new(description: impl Into<String>, operations: impl IntoIterator<Item = Operation>) -> Finding {
        let mut operations: Vec<Operation> = operations.into_iter().collect();
        operations.sort_by_key(|operation| operation.called_ns);
        operations.truncate(OPERATIONS_MAX);
        Finding { description: description.into(), operations }
    }
}

impl CheckResult {
    pub(crate) fn new(invariant: &str, examined: usize) -> CheckResult {
        let invariant = invariant.to_owned();
        CheckResult { invariant, status: Status::Holds, examined, findings: Vec::new(), findings_total: 0 }
    }

    pub(crate) fn add_violation(&mut self, finding: Finding) {
        self.status = Status::Violated;
        self.add(finding);
    }

    /// Adds the reason why part of the check is undecided. A violation takes precedence in the status.
    pub(crate) fn add_undecided(&mut self, finding: Finding) {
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

    /// Whether the invariant holds. Returns `false` if the check is undecided.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.status == Status::Holds
    }
}

impl fmt::Display for CheckResult {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label = match self.status {
            Status::Holds => "holds",
            Status::Violated => "VIOLATED",
            Status::Undecided => "UNDECIDED",
        };
        write!(formatter, "{label}: {} ({} examined)", self.invariant, self.examined)?;
        for finding in &self.findings {
            write!(formatter, "\n  {}", finding.description)?;
            for operation in &finding.operations {
                write!(formatter, "\n    {operation}")?;
            }
        }
        let omitted = self.findings_total - self.findings.len();
        if omitted > 0 { write!(formatter, "\n  and {omitted} more") } else { Ok(()) }
    }
}
