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
    /// The checker ran out of budget or had too little to examine, so a violation is not ruled out.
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
    /// The number of items that were examined.
    #[serde(rename = "looked_at")]
    pub examined: usize,
    /// What those items are, in the plural, such as `operations`. It is empty in reports of 0.5.0.
    #[serde(default)]
    pub unit: String,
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
    /// When it was observed, in milliseconds since the run began. If operations are involved, that is when the last one completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_ms: Option<u64>,
}

impl Finding {
    /// A finding with the first 24 of `operations`.
    pub fn new(description: impl Into<String>, operations: impl IntoIterator<Item = Operation>) -> Finding {
        let mut operations: Vec<Operation> = operations.into_iter().collect();
        operations.sort_by_key(|operation| operation.called_ns);
        operations.truncate(OPERATIONS_MAX);
        let at_ms = operations.iter().map(|operation| operation.returned_ns / 1_000_000).max();
        Finding { description: description.into(), operations, at_ms }
    }
}

impl CheckResult {
    /// A result without findings.
    #[must_use]
    pub fn new(invariant: &str, examined: usize, unit: &str) -> CheckResult {
        let invariant = invariant.to_owned();
        CheckResult { invariant, status: Status::Holds, examined, unit: unit.to_owned(), findings: Vec::new(), findings_total: 0 }
    }

    /// Adds a violation for each description.
    #[must_use]
    pub fn with_violations(mut self, descriptions: impl IntoIterator<Item = String>) -> CheckResult {
        descriptions.into_iter().for_each(|description| self.add_violation(Finding::new(description, [])));
        self
    }

    /// Adds each reason why the check is undecided.
    #[must_use]
    pub fn with_undecided(mut self, reasons: impl IntoIterator<Item = String>) -> CheckResult {
        reasons.into_iter().for_each(|reason| self.add_undecided(Finding::new(reason, [])));
        self
    }

    /// Adds the result of checking the same invariant on other items. Violations are listed before undecided findings.
    pub fn merge(&mut self, mut other: CheckResult) {
        let is_worse = other.status == Status::Violated && self.status != Status::Violated;
        if is_worse {
            std::mem::swap(&mut self.findings, &mut other.findings);
        }
        if is_worse || self.holds() {
            self.status = other.status;
        }
        self.examined += other.examined;
        self.findings_total += other.findings_total;
        self.findings.extend(other.findings);
        self.findings.truncate(FINDINGS_MAX);
    }

    /// One word or two for the status. An invariant without anything to examine was not checked.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self.status {
            Status::Violated => "VIOLATED",
            // 0.5.0 wrote no unit, and left the number at 0 for some checks that it made.
            Status::Holds if self.unit.is_empty() => "holds",
            _ if self.examined == 0 => "NOT CHECKED",
            Status::Holds => "holds",
            Status::Undecided => "UNDECIDED",
        }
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
        write!(formatter, "{}: {}", self.label(), self.invariant)?;
        if self.examined > 0 {
            write!(formatter, " ({})", format!("examined {} {}", self.examined, self.unit).trim_end())?;
        }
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
