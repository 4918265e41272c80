//! The minimum number of completed requests that makes a run meaningful.
//!
//! At least the plan's `operations_min` calls complete, scaled by `--for`. A twentieth as many changes are acknowledged, and a
//! tenth as many reads return a value. During faults, calls complete at a tenth of that rate. A run with fewer is inconclusive.

use std::{collections::HashSet, time::Duration};

use chaos_history::{Operation, Outcome};

use crate::{nemesis::FaultEvent, options::RunOptions, workload::CHECKER_CLIENT};

/// At least one in this many of the required calls must be an acknowledged change.
const CALLS_PER_CHANGE: u64 = 20;
/// At least one in this many of the required calls must be a read that returned a value.
const CALLS_PER_READ: u64 = 10;
/// While faults are active, the required rate is divided by this factor.
const SLOWDOWN_UNDER_FAULTS: u64 = 10;

/// Counts the responses that the workload's clients received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CompletedWork {
    /// A call that covers several secrets is counted once.
    pub(crate) calls: u64,
    changes: u64,
    reads: u64,
    /// Calls that began and completed while a fault was active.
    under_faults: u64,
}

impl CompletedWork {
    /// Counts more operations. Those during a fault that has not ended yet are not counted as under faults.
    pub(crate) fn add(&mut self, operations: &[Operation], fault_events: &[FaultEvent]) {
        let fault_intervals = fault_intervals(fault_events);
        let mut calls = HashSet::new();
        // The checker's own requests are not part of the workload.
        for operation in operations.iter().filter(|operation| operation.client < CHECKER_CLIENT && operation.is_answered()) {
            self.changes += u64::from(operation.changed_version().is_some());
            self.reads += u64::from(matches!(operation.outcome, Outcome::Found { .. }));
            // Reads on a stream have no request id, and each is counted as one call.
            if operation.request.is_nil() || calls.insert(operation.request) {
                self.calls += 1;
                self.under_faults += u64::from(is_within(operation, &fault_intervals));
            }
        }
    }

    /// Returns a message for each minimum that the run did not reach.
    pub(crate) fn shortfalls(&self, options: &RunOptions, fault_events: &[FaultEvent]) -> Vec<String> {
        let faults_ms = fault_intervals(fault_events).iter().map(|(from, to)| to - from).sum();
        let required = scale(options.plan.operations_min, options.duration, options.plan.duration.0);
        let under_faults = scale(options.plan.operations_min, Duration::from_millis(faults_ms), options.plan.duration.0);
        let minimums = [
            ("calls were answered", self.calls, required),
            ("changes were acknowledged", self.changes, required / CALLS_PER_CHANGE),
            ("reads returned a value", self.reads, required / CALLS_PER_READ),
            ("calls were answered while faults were active", self.under_faults, under_faults / SLOWDOWN_UNDER_FAULTS),
        ];
        let low = minimums.into_iter().filter(|(_, found, minimum)| found < minimum);
        low.map(|(what, found, minimum)| format!("{found} {what}, but this run requires at least {minimum}")).collect()
    }
}

/// Scales a minimum from the plan's duration (`of`) to the actual one.
fn scale(required: u64, duration: Duration, of: Duration) -> u64 {
    let of = of.as_millis().max(1);
    u64::try_from(u128::from(required) * duration.as_millis() / of).unwrap_or(u64::MAX)
}

/// The sorted, disjoint intervals in which at least one fault was active, in milliseconds.
fn fault_intervals(fault_events: &[FaultEvent]) -> Vec<(u64, u64)> {
    let mut all: Vec<(u64, u64)> =
        fault_events.iter().filter(|event| event.injected).map(|event| (event.began_ms, event.ended_ms)).collect();
    all.sort_unstable();
    let mut merged: Vec<(u64, u64)> = Vec::new();
    for (from, to) in all {
        match merged.last_mut() {
            Some(last) if from <= last.1 => last.1 = last.1.max(to),
            _ => merged.push((from, to)),
        }
    }
    merged
}

fn is_within(operation: &Operation, fault_intervals: &[(u64, u64)]) -> bool {
    let called_ms = operation.called_ns / 1_000_000;
    let returned_ms = operation.returned_ns / 1_000_000;
    let later = fault_intervals.partition_point(|(from, _)| *from <= called_ms);
    later.checked_sub(1).is_some_and(|at| returned_ms <= fault_intervals[at].1)
}

#[cfg(test)]
mod tests {
    use chaos_history::{Call, Expect};
    use uuid::Uuid;

    use super::*;
    use crate::{
        fault_kind::FaultKind,
        plan::{Plan, PlanDuration},
    };

    /// Options for a plan that requires a hundred calls in ten seconds.
    fn options_for(duration: u64) -> RunOptions {
        let plan = Plan { operations_min: 100, duration: PlanDuration(Duration::from_secs(10)), ..Plan::find("smoke").unwrap() };
        RunOptions { duration: Duration::from_secs(duration), ..RunOptions::of_plan("smoke", plan) }
    }

    fn event(began_ms: u64, ended_ms: u64) -> FaultEvent {
        let target = String::new();
        let evidence = String::new();
        FaultEvent { kind: FaultKind::Kill, target, began_ms, ended_ms, injected: true, evidence }
    }

    fn answer(request: u128, at_ms: u64, call: Call, outcome: Outcome) -> Operation {
        let called_ns = at_ms * 1_000_000;
        let returned_ns = (at_ms + 1) * 1_000_000;
        let request = Uuid::from_u128(request);
        let key = "k".to_owned();
        let message = String::new();
        Operation { client: 1, request, record: None, called_ns, returned_ns, key, call, outcome, message }
    }

    fn put(number: u64) -> Operation {
        let call = Call::Put { value: format!("w{number}"), expect: Expect::Anything };
        answer(u128::from(number) + 1, number * 10, call, Outcome::Written { version: number + 1 })
    }

    fn get(number: u64) -> Operation {
        let outcome = Outcome::Found { version: 1, value: "w".into() };
        answer(u128::from(number) + 10_000, number * 10 + 5, Call::Get, outcome)
    }

    fn healthy() -> Vec<Operation> {
        (0..100).flat_map(|number| [put(number), get(number)]).collect()
    }

    fn work(operations: &[Operation], faults: &[FaultEvent]) -> CompletedWork {
        let mut work = CompletedWork::default();
        work.add(operations, faults);
        work
    }

    fn shortfalls(operations: &[Operation]) -> Vec<String> {
        let faults = [event(100, 400), event(300, 900)];
        work(operations, &faults).shortfalls(&options_for(10), &faults)
    }

    #[test]
    fn a_run_with_responses_throughout_is_sufficient() {
        assert_eq!(shortfalls(&healthy()), [""; 0]);
    }

    #[test]
    fn a_listing_is_one_call_however_many_secrets_it_shows() {
        let listing = |_| answer(7, 20, Call::List, Outcome::Listed { version: 1, live: true });
        let listed: Vec<Operation> = (0..500).map(listing).collect();
        assert_eq!(work(&listed, &[]).calls, 1);
        assert!(shortfalls(&listed)[0].starts_with("1 calls were answered, but this run requires at least 100"));
        let streamed = [answer(0, 20, Call::Get, Outcome::Refused { found: Some(0) }), answer(0, 20, Call::Get, get(1).outcome)];
        assert_eq!(work(&streamed, &[]).calls, 2);
    }

    #[test]
    fn a_run_without_acknowledged_changes_or_successful_reads_is_insufficient() {
        let refused = |mut operation: Operation| {
            operation.outcome = Outcome::Refused { found: Some(0) };
            operation
        };
        let refusing = |puts: bool| -> Vec<Operation> {
            healthy()
                .into_iter()
                .map(|operation| if operation.is_write() == puts { refused(operation) } else { operation })
                .collect()
        };
        assert_eq!(shortfalls(&refusing(true)), ["0 changes were acknowledged, but this run requires at least 5"]);
        assert_eq!(shortfalls(&refusing(false)), ["0 reads returned a value, but this run requires at least 10"]);
    }

    #[test]
    fn a_run_without_responses_during_faults_is_insufficient() {
        let after = |mut operation: Operation| {
            operation.called_ns += 901_000_000;
            operation.returned_ns += 901_000_000;
            operation
        };
        let late: Vec<Operation> = healthy().into_iter().map(after).collect();
        let through = [event(0, 900), event(10_000, 19_000)];
        let shortfalls = work(&late, &through).shortfalls(&options_for(10), &through);
        assert_eq!(shortfalls, ["0 calls were answered while faults were active, but this run requires at least 9"]);
    }

    #[test]
    fn minimums_scale_with_the_duration_and_exclude_the_checkers_requests() {
        assert!(
            work(&healthy(), &[]).shortfalls(&options_for(40), &[])[0]
                .starts_with("200 calls were answered, but this run requires at least 400")
        );
        assert_eq!(work(&healthy()[..40], &[]).shortfalls(&options_for(4), &[]), [""; 0]);
        let checker_read = Operation { client: CHECKER_CLIENT, ..get(1) };
        assert_eq!(work(&[checker_read], &[]), CompletedWork::default());
    }
}
