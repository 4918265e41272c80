//! The report's headline: the outcome, and which faults were and were not injected.

use std::collections::{BTreeMap, BTreeSet};

use super::{FaultCount, Report, Skipped};
use crate::{fault_kind::FaultKind, verdict::Verdict};

pub(super) fn of(report: &Report) -> String {
    let outcome = match report.verdict() {
        Verdict::Passed => "Passed: every invariant held.",
        Verdict::Failed => "Failed: Holdfast violated an invariant.",
        Verdict::Inconclusive => "Inconclusive: the run shows neither a violation nor that there is none.",
    };
    format!("{outcome} {}.", faults(&report.faults, &report.skipped))
}

/// Counts the kinds of faults that were injected, and lists those that always missed or were skipped.
pub(super) fn faults(faults: &[FaultCount], skipped: &[Skipped]) -> String {
    let injected: BTreeSet<FaultKind> = faults.iter().filter(|fault| fault.injected > 0).map(|fault| fault.kind).collect();
    let missed: BTreeSet<FaultKind> = faults.iter().map(|fault| fault.kind).filter(|kind| !injected.contains(kind)).collect();
    let mut by_reason: BTreeMap<&str, BTreeSet<FaultKind>> = BTreeMap::new();
    for Skipped { kind, reason } in skipped {
        by_reason.entry(reason).or_default().insert(*kind);
    }
    let skipped = by_reason.values().map(BTreeSet::len).sum::<usize>();
    let mut parts = vec![format!("{} of {} kinds of faults injected", injected.len(), injected.len() + missed.len() + skipped)];
    if !missed.is_empty() {
        parts.push(format!("{} never injected: {}", missed.len(), names(&missed)));
    }
    if skipped > 0 {
        let reasons: Vec<String> = by_reason.iter().map(|(reason, kinds)| format!("{}: {reason}", names(kinds))).collect();
        parts.push(format!("{skipped} skipped: {}", reasons.join("; ")));
    }
    parts.join("; ")
}

fn names(kinds: &BTreeSet<FaultKind>) -> String {
    kinds.iter().map(|kind| kind.name()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(kind: FaultKind, injected: usize) -> FaultCount {
        FaultCount { kind, injected, missed: 0, required: 1 }
    }

    fn skipped(kind: FaultKind, reason: &str) -> Skipped {
        Skipped { kind, reason: reason.to_owned() }
    }

    #[test]
    fn a_skipped_fault_is_listed_with_the_reason() {
        let summary =
            faults(&[counted(FaultKind::Kill, 2), counted(FaultKind::Loss, 1)], &[skipped(FaultKind::Clock, "no debug build")]);
        assert_eq!(summary, "2 of 3 kinds of faults injected; 1 skipped: clock: no debug build");
    }

    #[test]
    fn missed_and_skipped_faults_are_listed_by_reason() {
        let reason = "this needs root";
        let skipped =
            [skipped(FaultKind::Loss, reason), skipped(FaultKind::Clock, "no debug build"), skipped(FaultKind::Ring, reason)];
        let summary = faults(&[counted(FaultKind::Kill, 1), counted(FaultKind::Pause, 0)], &skipped);
        let wanted = "1 of 5 kinds of faults injected; 1 never injected: pause; 3 skipped: clock: no debug build; ring, loss: this needs root";
        assert_eq!(summary, wanted);
    }

    #[test]
    fn only_the_count_is_shown_if_every_fault_was_injected() {
        assert_eq!(faults(&[counted(FaultKind::Kill, 1), counted(FaultKind::Kill, 3)], &[]), "1 of 1 kinds of faults injected");
    }
}
