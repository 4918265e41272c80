//! The verdict of a run: passed, failed or inconclusive.

use chaos_history::{CheckResult, Status};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Verdict {
    /// Every invariant held, the harness worked, and the run did what its plan requires.
    Passed,
    /// Holdfast violated an invariant.
    Failed,
    /// The run shows neither.
    Inconclusive,
}

impl Verdict {
    /// A broken harness can make nodes exit or stall, so after its failure only an anomaly in the clients' history is held against
    /// Holdfast. No failure of a disk or a network excuses one of those.
    pub(crate) fn of(results: &[CheckResult], harness_failed: bool) -> Verdict {
        let is_in_history = |result: &CheckResult| result.findings.iter().any(|finding| !finding.operations.is_empty());
        let mut violated = results.iter().filter(|result| result.status == Status::Violated);
        if violated.any(|result| !harness_failed || is_in_history(result)) {
            return Verdict::Failed;
        }
        let all_hold = !results.is_empty() && results.iter().all(|result| result.holds() && result.examined > 0);
        if all_hold && !harness_failed { Verdict::Passed } else { Verdict::Inconclusive }
    }
}

#[cfg(test)]
mod tests {
    use chaos_history::{no_lost_writes, parse_history};

    use super::*;

    fn holds() -> CheckResult {
        CheckResult::new("an invariant", 3, "cases")
    }

    fn exited() -> CheckResult {
        holds().with_violations(["node 1 exited".to_owned()])
    }

    #[test]
    fn a_run_passes_only_if_every_invariant_was_examined_and_holds() {
        assert_eq!(Verdict::of(&[holds(), holds()], false), Verdict::Passed);
        assert_eq!(Verdict::of(&[holds(), exited()], false), Verdict::Failed);
        assert_eq!(Verdict::of(&[], false), Verdict::Inconclusive);
        assert_eq!(Verdict::of(&[holds(), CheckResult::new("another", 0, "cases")], false), Verdict::Inconclusive);
        assert_eq!(Verdict::of(&[holds().with_undecided(["too few requests".to_owned()])], false), Verdict::Inconclusive);
    }

    #[test]
    fn a_harness_failure_excuses_an_exit_but_not_a_lost_write() {
        assert_eq!(Verdict::of(&[holds()], true), Verdict::Inconclusive);
        assert_eq!(Verdict::of(&[exited()], true), Verdict::Inconclusive);
        let write = r#"{"client":1,"request":"00000000-0000-0000-0000-000000000001","called_ns":1,"returned_ns":2,"key":"k",
            "call":{"put":{"value":"a","expect":"anything"}},"outcome":{"written":{"version":1}}}"#;
        let lost = no_lost_writes(&parse_history(&write.replace('\n', "")).unwrap(), &[]);
        assert_eq!(Verdict::of(&[exited(), lost], true), Verdict::Failed);
    }
}
