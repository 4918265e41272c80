//! The verdict of a run: passed, failed or inconclusive.

use std::collections::BTreeSet;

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
    /// A broken harness can make nodes exit or stall, so its failure excuses violations of the `excusable` invariants. Nothing excuses
    /// the others, such as a lost write or diverged replicas.
    pub(crate) fn of(results: &[CheckResult], harness_failed: bool, excusable: &BTreeSet<String>) -> Verdict {
        let is_excused = |result: &CheckResult| harness_failed && excusable.contains(&result.invariant);
        if results.iter().any(|result| result.status == Status::Violated && !is_excused(result)) {
            return Verdict::Failed;
        }
        let all_hold = !results.is_empty() && results.iter().all(|result| result.holds() && result.examined > 0);
        if all_hold && !harness_failed { Verdict::Passed } else { Verdict::Inconclusive }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(results: &[CheckResult], harness_failed: bool) -> Verdict {
        Verdict::of(results, harness_failed, &[exited().invariant].into())
    }

    fn holds() -> CheckResult {
        CheckResult::new("an invariant", 3, "cases")
    }

    fn exited() -> CheckResult {
        holds().with_violations(["node 1 exited".to_owned()])
    }

    #[test]
    fn a_run_passes_only_if_every_invariant_was_examined_and_holds() {
        assert_eq!(verdict(&[holds(), holds()], false), Verdict::Passed);
        assert_eq!(verdict(&[holds(), exited()], false), Verdict::Failed);
        assert_eq!(verdict(&[], false), Verdict::Inconclusive);
        assert_eq!(verdict(&[holds(), CheckResult::new("another", 0, "cases")], false), Verdict::Inconclusive);
        assert_eq!(verdict(&[holds().with_undecided(["too few requests".to_owned()])], false), Verdict::Inconclusive);
    }

    #[test]
    fn a_harness_failure_excuses_an_exit_but_not_a_lost_write() {
        assert_eq!(verdict(&[holds()], true), Verdict::Inconclusive);
        assert_eq!(verdict(&[exited()], true), Verdict::Inconclusive);
        let lost = CheckResult::new("no lost writes", 1, "writes").with_violations(["v1 is gone".to_owned()]);
        assert_eq!(verdict(&[exited(), lost], true), Verdict::Failed);
    }
}
