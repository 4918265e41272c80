//! Runs every checker over the observations of a run.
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

use chaos_history::{
    BUDGET_DEFAULT, CheckResult, Finding, Operation, Status, every_read_is_audited, exactly_once, journal_matches_history,
    linearizable, no_lost_writes, no_stale_reads, replicas_agree,
};

use crate::{
    fault_kind::Skipped,
    final_state::{Journal, RECOVERY_TIME_MAX},
    minimum_work::CompletedWork,
    nemesis::{Assertions, FaultEvent},
    observations::FinalState,
    options::RunOptions,
    plan::FaultPlan,
};

pub(crate) struct CheckInput<'a> {
    pub(crate) operations: &'a [Operation],
    pub(crate) final_state: Result<&'a FinalState, &'a String>,
    pub(crate) recovered_after_ms: Option<u64>,
    /// Nodes that exited without a fault, and panics in their logs.
    pub(crate) unexpected_exits: &'a [String],
    /// The checks that faults and feature areas made during the run.
    pub(crate) assertions: &'a Assertions,
}

/// Checks the invariants of the cluster.
pub(crate) fn check_cluster(input: &CheckInput<'_>) -> Vec<CheckResult> {
    let mut results = check_history(input.operations);
    match input.final_state {
        Ok(FinalState { secrets, replica_states, journals, verified }) => {
            let records = longest_journal(journals);
            let checked = [
                exactly_once(input.operations, records),
                no_lost_writes(input.operations, secrets),
                every_read_is_audited(input.operations, records),
                journal_matches_history(input.operations, records),
                replicas_agree(replica_states),
                journals_verify(journals),
            ];
            results.extend(checked.map(undecided_if_empty));
            results.extend(verified.as_ref().map(|verified| {
                let refused: Vec<String> = verified.as_ref().err().cloned().into_iter().collect();
                result_from_violations("`holdfast audit verify --all-nodes` finds nothing", &refused)
            }));
        }
        Err(reason) => results.push(result_from_violations("the final state can be read", std::slice::from_ref(reason))),
    }
    results.push(check_recovery(input.recovered_after_ms));
    results.push(result_from_violations("no node panicked or exited unexpectedly", input.unexpected_exits));
    results.extend(check_assertions(input.assertions));
    results
}

/// Returns one result for each invariant that was asserted during the run.
fn check_assertions(assertions: &Assertions) -> Vec<CheckResult> {
    let results = assertions.tallies().map(|(invariant, tally)| CheckResult {
        examined: tally.examined,
        findings_total: tally.violations_total,
        ..result_from_violations(invariant, &tally.violations)
    });
    results.collect()
}

/// The checks that need only the history.
pub(crate) fn check_history(operations: &[Operation]) -> Vec<CheckResult> {
    [no_stale_reads(operations), linearizable(operations, BUDGET_DEFAULT)].map(undecided_if_empty).into()
}

/// An invariant that was never exercised is not known to hold.
fn undecided_if_empty(mut result: CheckResult) -> CheckResult {
    if result.holds() && result.examined == 0 {
        result.status = Status::Undecided;
        result.findings = vec![Finding { description: "there was nothing to examine".to_owned(), operations: Vec::new() }];
        result.findings_total = 1;
    }
    result
}

/// A node that joined late or was rebuilt has only the newest records.
fn longest_journal(journals: &[Journal]) -> &[chaos_history::Record] {
    journals.iter().min_by_key(|journal| journal.read.first_seq).map_or(&[], |journal| journal.read.records.as_slice())
}

fn journals_verify(journals: &[Journal]) -> CheckResult {
    let violations: Vec<String> = journals
        .iter()
        .filter_map(|journal| Some(format!("node {}: {}", journal.node, journal.read.violation.as_ref()?)))
        .collect();
    let mut result = result_from_violations("the hash chain of every node's journal verifies up to its head", &violations);
    result.examined = journals.iter().map(|journal| journal.records_total).sum();
    result
}

fn check_recovery(after_ms: Option<u64>) -> CheckResult {
    let invariant = format!("a write succeeds within {} s of healing", RECOVERY_TIME_MAX.as_secs());
    let late = match after_ms {
        Some(ms) if u128::from(ms) <= RECOVERY_TIME_MAX.as_millis() => Vec::new(),
        Some(ms) => vec![format!("the first one succeeded after {ms} ms")],
        None => vec!["none succeeded".to_owned()],
    };
    result_from_violations(&invariant, &late)
}

/// Checks that the run did enough to be meaningful: enough requests completed, and every fault was injected.
pub(crate) fn check_coverage(
    options: &RunOptions,
    faults: &[FaultPlan],
    skipped: &[Skipped],
    fault_events: &[FaultEvent],
    operations: &[Operation],
) -> Vec<CheckResult> {
    let answered = CompletedWork::of(operations, fault_events);
    let enough = result_from_violations("enough requests completed for the run to be meaningful", &answered.shortfalls(options));
    let too_rare = faults.iter().filter_map(|fault| {
        let injected = fault_events.iter().filter(|event| event.kind == fault.kind && event.injected).count();
        let last = fault_events.iter().rev().find(|event| event.kind == fault.kind && !event.injected);
        let reason = last.map_or("it was never scheduled".to_owned(), |event| event.evidence.clone());
        (injected < fault.times_min as usize).then(|| {
            format!("{} was injected {injected} times, but the plan requires {}: {reason}", fault.kind.name(), fault.times_min)
        })
    });
    let mut too_rare: Vec<String> = too_rare.collect();
    if options.strict {
        too_rare.extend(skipped.iter().map(|Skipped { kind, reason }| format!("{} was skipped: {reason}", kind.name())));
    }
    // The wording must not claim more than was checked.
    let invariant = match options.strict || skipped.is_empty() {
        true => "every fault of the plan was injected".to_owned(),
        false => format!("every fault of the plan was injected, except {} unsupported here", skipped.len()),
    };
    let calls = usize::try_from(answered.calls).unwrap_or(usize::MAX);
    vec![
        CheckResult { examined: calls, ..enough },
        CheckResult { examined: fault_events.len(), ..result_from_violations(&invariant, &too_rare) },
    ]
}

fn result_from_violations(invariant: &str, findings: &[String]) -> CheckResult {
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
    use crate::{fault_kind::FaultKind, nemesis::Assertion, plan::Plan};

    fn smoke_options() -> RunOptions {
        RunOptions::of_plan("smoke", Plan::find("smoke").unwrap())
    }

    #[test]
    fn a_run_fails_without_its_faults_or_with_too_few_requests() {
        let options = smoke_options();
        let results = check_coverage(&options, &options.plan.fault, &[], &[], &[]);
        assert!(results.iter().all(|result| !result.holds()));
        assert!(results[1].findings[0].description.contains("it was never scheduled"));
    }

    #[test]
    fn an_invariant_that_examined_nothing_is_undecided() {
        assert!(check_history(&[]).iter().all(|result| result.status == Status::Undecided));
        let lost = undecided_if_empty(no_lost_writes(&[], &[]));
        assert!(!lost.holds() && lost.to_string().contains("there was nothing to examine"), "{lost}");
    }

    #[test]
    fn a_skipped_fault_is_reported_and_fails_a_strict_run() {
        let skipped = [Skipped { kind: FaultKind::SlowDisk, reason: "this needs root".into() }];
        let of_faults =
            |strict: bool| check_coverage(&RunOptions { strict, ..smoke_options() }, &[], &skipped, &[], &[]).remove(1);
        let lenient = of_faults(false);
        assert!(lenient.holds() && lenient.invariant.contains("except 1 unsupported here"), "{lenient}");
        let strict = of_faults(true);
        assert!(!strict.holds() && strict.findings[0].description == "slow-disk was skipped: this needs root", "{strict}");
    }

    #[test]
    fn a_violated_assertion_fails_the_run() {
        let assertion = |invariant, violation: Option<&str>| Assertion { invariant, violation: violation.map(str::to_owned) };
        let mut assertions = Assertions::default();
        assertions.extend([assertion("b", None), assertion("a", None), assertion("b", Some("the restored state differs"))]);
        let results = check_assertions(&assertions);
        assert_eq!(results.iter().map(|result| result.examined).collect::<Vec<_>>(), [1, 2]);
        assert!(results[0].holds() && !results[1].holds());
        assert_eq!(results[1].findings[0].description, "the restored state differs");
        assert!(check_assertions(&Assertions::default()).is_empty());
    }

    #[test]
    fn a_late_recovery_is_a_violation() {
        assert!(check_recovery(Some(9_000)).holds());
        assert!(!check_recovery(Some(11_000)).holds());
        assert!(!check_recovery(None).holds());
    }

    #[test]
    fn a_journal_that_does_not_verify_is_reported_with_its_node() {
        let read = chaos_rig::evidence::Journal { first_seq: 1, records: Vec::new(), violation: Some("record 7 …".into()) };
        let journal = Journal { node: 2, records_total: 0, read };
        let result = journals_verify(&[journal]);
        assert!(!result.holds() && result.findings[0].description.starts_with("node 2: record 7"));
    }
}
