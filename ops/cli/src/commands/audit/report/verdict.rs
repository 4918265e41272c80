//! Evaluates an audit question to a verdict: pass, exception or not covered.

use serde::Serialize;
use serde_json::Value;

use super::{catalog::Question, counts::Counts};

/// The principal of the root token.
const ROOT: &str = "root";

/// Ordered so that the verdict of a control is the greatest of its questions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Verdict {
    Pass,
    NotCovered,
    Exception,
}

/// The result of testing one question.
#[derive(Default)]
pub(super) struct Assessment {
    /// Matching records that are exceptions.
    records: u64,
    /// The number of other exceptions. `findings` describes them, or only the first ones if there are many.
    pub(super) others: u64,
    pub(super) findings: Vec<String>,
    /// Why a pass cannot be claimed.
    pub(super) gaps: Vec<String>,
    /// What a pass does not prove.
    pub(super) caveats: Vec<String>,
}

impl Assessment {
    /// Evaluates a question. `checks` has the check results by name. `gap` says why records of the period may be missing.
    pub(super) fn new(question: &Question, counts: &Counts, checks: &Value, gap: Option<&str>) -> Assessment {
        let groups = counts.matching(question);
        let mut result = Assessment::default();
        if question.exception {
            result.records = groups.iter().map(|(_, group)| group.count).sum();
        }
        result.findings.extend(question.if_none.clone().filter(|_| groups.is_empty()));
        let by_root: u64 = groups.iter().filter_map(|(_, group)| group.actors.get(ROOT)).sum();
        if question.not_by_root && by_root > 0 {
            result.findings.push(format!("The shared root token, which names no person, caused {by_root} of these records."));
        }
        result.others = result.findings.len() as u64;
        match &question.check {
            Some(name) => result.add_check(&checks[name]),
            None if question.tests_records() => {}
            None => result.gaps.push("This question lists records and tests nothing.".to_owned()),
        }
        // Gaps do not affect `if_none`: one record proves that the event happened, even if others are missing.
        if question.exception || question.not_by_root || question.check.is_some() {
            result.gaps.extend(gap.map(str::to_owned));
        }
        result
    }

    fn add_check(&mut self, check: &Value) {
        let Some(failed) = check["failed"].as_u64().and_then(|failed| u32::try_from(failed).ok()) else {
            self.gaps.push("The server's release cannot test this.".to_owned());
            return;
        };
        self.others += u64::from(failed);
        self.caveats.extend(check["caveat"].as_str().map(str::to_owned));
        self.findings.extend(check["failures"].as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned));
        self.gaps.extend(check["not_covered"].as_str().filter(|why| !why.is_empty()).map(str::to_owned));
    }

    pub(super) fn exceptions(&self) -> u64 {
        self.records + self.others
    }

    pub(super) fn verdict(&self) -> Verdict {
        match (self.exceptions(), self.gaps.is_empty()) {
            (1.., _) => Verdict::Exception,
            (0, false) => Verdict::NotCovered,
            (0, true) => Verdict::Pass,
        }
    }
}
