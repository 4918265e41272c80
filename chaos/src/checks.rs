//! The verdicts of a run, from everything that was seen.
//!
//! # Invariants
//!
//! - Each secret's operations are **linearizable**, so no response is stale.
//! - Each request is applied **once**, however often it was sent. Every acknowledged change is readable at the end.
//! - No value is revealed without a record. The **audit log matches the history**: each response has its record and each change
//!   its request, in an order consistent with what clients saw.
//! - Every node's hash chain verifies. Nodes at the same record have the same chain and state.
//! - A node that is asked to stop exits cleanly within 30 s. SIGTERM may kill one that started less than five seconds earlier.
//! - A node exits within 30 s if its Raft log or audit log fails to sync.
//! - Nodes load new certificates while running. A snapshot saved during faults verifies and restores, with the audit log's chain
//!   at its record.
//! - A switch of regions or a promotion that is interrupted can be run again. A switch loses nothing. A promotion loses at most
//!   the last 5 s: the old region's responses after the fork are checked as *unknown*. The old voters exit when they return.
//! - A write succeeds within 10 s of healing. No node panics or exits without a cause.
//!
//! A call without a response is *unknown* and is checked both ways. So is a response given while *all* disks fail at once,
//! because a sync in flight can report success on a dying file system; the report counts these. A linearizability search that
//! gives up is a failure.

use std::collections::BTreeSet;

use chaos_history::{
    BUDGET_DEFAULT, CheckResult, Finding, Operation, Status, every_read_is_audited, exactly_once, journal_matches_history,
    linearizable, no_lost_writes, no_stale_reads, replicas_agree,
};

use crate::{
    fault_kind::Skipped,
    final_state::{ALIVE, Journal},
    minimum_work::Answered,
    nemesis::{Assertion, FaultEvent},
    observations::FinalState,
    options::RunOptions,
    plan::FaultPlan,
};

/// Everything that was seen.
pub(crate) struct Seen<'a> {
    pub(crate) operations: &'a [Operation],
    pub(crate) end: Result<&'a FinalState, &'a String>,
    pub(crate) alive_after_ms: Option<u64>,
    /// Nodes that ended though nothing was done to them, and panics in their logs.
    pub(crate) deaths: &'a [String],
    /// What faults tried that must come out well.
    pub(crate) assertions: &'a [Assertion],
}

/// Verdicts on the cluster.
pub(crate) fn of_the_cluster(seen: &Seen<'_>) -> Vec<CheckResult> {
    let mut verdicts = of_a_history(seen.operations);
    match seen.end {
        Ok(FinalState { secrets, replica_states, journals, verified }) => {
            let records = whole_journal(journals);
            let judged = [
                exactly_once(seen.operations, records),
                no_lost_writes(seen.operations, secrets),
                every_read_is_audited(seen.operations, records),
                journal_matches_history(seen.operations, records),
                replicas_agree(replica_states),
                journals_verify(journals),
            ];
            verdicts.extend(judged.map(of_something));
            verdicts.extend(verified.as_ref().map(|verified| {
                let refused: Vec<String> = verified.as_ref().err().cloned().into_iter().collect();
                said("`holdfast audit verify --all-nodes` finds nothing", &refused)
            }));
        }
        Err(why) => verdicts.push(said("everything can be read back at the end", std::slice::from_ref(why))),
    }
    verdicts.push(alive(seen.alive_after_ms));
    verdicts.push(said("no node panicked, or ended though nothing was done to it", seen.deaths));
    verdicts.extend(of_trials(seen.assertions));
    verdicts
}

/// Each invariant that faults held the cluster to while they struck.
fn of_trials(assertions: &[Assertion]) -> Vec<CheckResult> {
    let promises: BTreeSet<&str> = assertions.iter().map(|trial| trial.invariant).collect();
    let verdict = |invariant: &str| {
        let tried: Vec<&Assertion> = assertions.iter().filter(|trial| trial.invariant == invariant).collect();
        let violations: Vec<String> = tried.iter().filter_map(|trial| trial.violation.clone()).collect();
        CheckResult { examined: tried.len(), ..said(invariant, &violations) }
    };
    promises.into_iter().map(verdict).collect()
}

/// Verdicts that need nothing but the history.
pub(crate) fn of_a_history(operations: &[Operation]) -> Vec<CheckResult> {
    [no_stale_reads(operations), linearizable(operations, BUDGET_DEFAULT)].map(of_something).into()
}

/// A invariant that nothing put to the test is not known to be kept.
fn of_something(mut verdict: CheckResult) -> CheckResult {
    if verdict.holds() && verdict.examined == 0 {
        verdict.status = Status::Undecided;
        verdict.findings = vec![Finding { description: "there was nothing to look at".to_owned(), operations: Vec::new() }];
        verdict.findings_total = 1;
    }
    verdict
}

/// The longest of the journals: a node that joined late, or was rebuilt, holds the end only.
fn whole_journal(journals: &[Journal]) -> &[chaos_history::Record] {
    journals.iter().min_by_key(|journal| journal.read.first_seq).map_or(&[], |journal| journal.read.records.as_slice())
}

fn journals_verify(journals: &[Journal]) -> CheckResult {
    let violations: Vec<String> = journals
        .iter()
        .filter_map(|journal| Some(format!("node {}: {}", journal.node, journal.read.violation.as_ref()?)))
        .collect();
    let mut verdict = said("every node's journal verifies, link by link, to its head", &violations);
    verdict.examined = journals.iter().map(|journal| journal.records_total).sum();
    verdict
}

fn alive(after_ms: Option<u64>) -> CheckResult {
    let invariant = format!("a write succeeds within {} s once everything is whole", ALIVE.as_secs());
    let late = match after_ms {
        Some(ms) if u128::from(ms) <= ALIVE.as_millis() => Vec::new(),
        Some(ms) => vec![format!("the first one succeeded after {ms} ms")],
        None => vec!["none succeeded".to_owned()],
    };
    said(&invariant, &late)
}

/// Verdicts on the run itself: one that did too little proves nothing.
pub(crate) fn of_the_run(
    options: &RunOptions,
    faults: &[FaultPlan],
    skipped: &[Skipped],
    strikes: &[FaultEvent],
    operations: &[Operation],
) -> Vec<CheckResult> {
    let answered = Answered::of(operations, strikes);
    let enough = said("enough was asked and answered for the run to mean something", &answered.lacks(options));
    let rare = faults.iter().filter_map(|fault| {
        let fired = strikes.iter().filter(|strike| strike.kind == fault.kind && strike.fired).count();
        let last = strikes.iter().rev().find(|strike| strike.kind == fault.kind && !strike.fired);
        let why = last.map_or("it never had its turn".to_owned(), |strike| strike.evidence.clone());
        (fired < fault.times_min as usize)
            .then(|| format!("{} struck {fired} times, the plan wants {}: {why}", fault.kind.name(), fault.times_min))
    });
    let mut rare: Vec<String> = rare.collect();
    if options.strict {
        rare.extend(skipped.iter().map(|Skipped { kind, why }| format!("{} was skipped: {why}", kind.name())));
    }
    // The invariant says no more than what was looked at.
    let struck = match options.strict || skipped.is_empty() {
        true => "every fault of the plan really struck".to_owned(),
        false => format!("every fault of the plan really struck but {} that can not strike here", skipped.len()),
    };
    let calls = usize::try_from(answered.calls).unwrap_or(usize::MAX);
    vec![CheckResult { examined: calls, ..enough }, CheckResult { examined: strikes.len(), ..said(&struck, &rare) }]
}

fn said(invariant: &str, findings: &[String]) -> CheckResult {
    let shown = findings.iter().take(20).map(|what| Finding { description: what.clone(), operations: Vec::new() });
    CheckResult {
        invariant: invariant.to_owned(),
        status: if findings.is_empty() { Status::Holds } else { Status::Violated },
        examined: findings.len(),
        findings: shown.collect(),
        findings_total: findings.len(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{fault_kind::FaultKind, plan::Plan};

    fn order() -> RunOptions {
        RunOptions::of_plan("smoke", Plan::find("smoke").unwrap())
    }

    #[test]
    fn a_run_whose_fault_never_fired_or_that_asked_too_little_fails() {
        let options = order();
        let verdicts = of_the_run(&options, &options.plan.fault, &[], &[], &[]);
        assert!(verdicts.iter().all(|verdict| !verdict.holds()));
        assert!(verdicts[1].findings[0].description.contains("it never had its turn"));
    }

    #[test]
    fn a_promise_that_nothing_put_to_the_test_is_undecided() {
        assert!(of_a_history(&[]).iter().all(|verdict| verdict.status == Status::Undecided));
        let lost = of_something(no_lost_writes(&[], &[]));
        assert!(!lost.holds() && lost.to_string().contains("there was nothing to look at"), "{lost}");
    }

    #[test]
    fn a_fault_that_was_skipped_is_said_and_fails_a_strict_run() {
        let skipped = [Skipped { kind: FaultKind::SlowDisk, why: "this needs root".into() }];
        let of_faults = |strict: bool| of_the_run(&RunOptions { strict, ..order() }, &[], &skipped, &[], &[]).remove(1);
        let lenient = of_faults(false);
        assert!(lenient.holds() && lenient.invariant.contains("but 1 that can not strike here"), "{lenient}");
        let strict = of_faults(true);
        assert!(!strict.holds() && strict.findings[0].description == "slow-disk was skipped: this needs root", "{strict}");
    }

    #[test]
    fn what_went_wrong_though_it_must_come_out_well_fails_the_run() {
        let trial = |invariant, violation: Option<&str>| Assertion { invariant, violation: violation.map(str::to_owned) };
        let verdicts = of_trials(&[trial("b", None), trial("a", None), trial("b", Some("it came back otherwise"))]);
        assert_eq!(verdicts.iter().map(|verdict| verdict.examined).collect::<Vec<_>>(), [1, 2]);
        assert!(verdicts[0].holds() && !verdicts[1].holds());
        assert_eq!(verdicts[1].findings[0].description, "it came back otherwise");
        assert!(of_trials(&[]).is_empty());
    }

    #[test]
    fn a_cluster_that_comes_back_late_has_not_kept_its_promise() {
        assert!(alive(Some(9_000)).holds());
        assert!(!alive(Some(11_000)).holds());
        assert!(!alive(None).holds());
    }

    #[test]
    fn a_journal_with_a_flaw_is_named() {
        let read = chaos_rig::evidence::Journal { first_seq: 1, records: Vec::new(), violation: Some("record 7 …".into()) };
        let journal = Journal { node: 2, records_total: 0, read };
        let verdict = journals_verify(&[journal]);
        assert!(!verdict.holds() && verdict.findings[0].description.starts_with("node 2: record 7"));
    }
}
