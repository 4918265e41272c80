//! Checks that a run did enough to be meaningful. One that did not is inconclusive.

use chaos_history::CheckResult;

use crate::{fault_kind::Skipped, minimum_work::CompletedWork, nemesis::FaultEvent, options::RunOptions, plan::FaultPlan};

pub(crate) fn enough_requests(options: &RunOptions, work: &CompletedWork, fault_events: &[FaultEvent]) -> CheckResult {
    let calls = usize::try_from(work.calls).unwrap_or(usize::MAX);
    CheckResult::new("enough requests completed for the run to be meaningful", calls, "requests")
        .with_undecided(work.shortfalls(options, fault_events))
}

pub(crate) fn every_fault_injected(
    options: &RunOptions,
    faults: &[FaultPlan],
    skipped: &[Skipped],
    fault_events: &[FaultEvent],
) -> CheckResult {
    let too_rare = faults.iter().filter_map(|fault| {
        let injected = fault_events.iter().filter(|event| event.kind == fault.kind && event.injected).count();
        let last = fault_events.iter().rev().find(|event| event.kind == fault.kind && !event.injected);
        let reason = last.map_or("it was never scheduled; try a longer --for".to_owned(), |event| event.evidence.clone());
        (injected < fault.times_min as usize).then(|| {
            format!("{} was injected {injected} times, but the plan requires {}: {reason}", fault.kind.name(), fault.times_min)
        })
    });
    let required_but_skipped = skipped.iter().filter(|_| options.strict);
    // The wording must not claim more than was checked.
    let invariant = match options.strict || skipped.is_empty() {
        true => "every fault of the plan was injected".to_owned(),
        false => format!("every fault of the plan was injected, except {} unsupported here", skipped.len()),
    };
    CheckResult::new(&invariant, fault_events.len(), "faults")
        .with_undecided(too_rare)
        .with_undecided(required_but_skipped.map(|Skipped { kind, reason }| format!("{} was skipped: {reason}", kind.name())))
}

#[cfg(test)]
mod tests {
    use chaos_history::Status;

    use super::*;
    use crate::{fault_kind::FaultKind, plan::Plan};

    fn smoke_options() -> RunOptions {
        RunOptions::of_plan("smoke", Plan::find("smoke").unwrap())
    }

    #[test]
    fn a_run_without_its_faults_or_with_too_few_requests_is_undecided() {
        let options = smoke_options();
        assert_eq!(enough_requests(&options, &CompletedWork::default(), &[]).status, Status::Undecided);
        let faults = every_fault_injected(&options, &options.plan.fault, &[], &[]);
        assert_eq!(faults.status, Status::Undecided);
        assert!(faults.findings[0].description.contains("it was never scheduled"));
    }

    #[test]
    fn a_skipped_fault_is_reported_and_keeps_a_strict_run_from_passing() {
        let skipped = [Skipped { kind: FaultKind::SlowDisk, reason: "this needs root".into() }];
        let of_faults = |strict: bool| every_fault_injected(&RunOptions { strict, ..smoke_options() }, &[], &skipped, &[]);
        let lenient = of_faults(false);
        assert!(lenient.holds() && lenient.invariant.contains("except 1 unsupported here"), "{lenient}");
        let strict = of_faults(true);
        assert!(!strict.holds() && strict.findings[0].description == "slow-disk was skipped: this needs root", "{strict}");
    }
}
