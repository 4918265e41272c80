//! The results of all invariants of a run, which every checker adds to as it goes.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use chaos_history::{CheckResult, Status};

use crate::{recorder::Recorder, stop::StopSignal, verdict::Verdict};

/// One result for each invariant, in the order of their first mention. Clones share the results.
#[derive(Clone)]
pub(crate) struct Results {
    results: Arc<Mutex<Vec<CheckResult>>>,
    /// The invariants that some runs cannot check.
    optional: Arc<Mutex<BTreeSet<String>>>,
    /// The invariants that a failure of the harness can violate too.
    excusable: Arc<Mutex<BTreeSet<String>>>,
    recorder: Recorder,
    stop: StopSignal,
}

impl Results {
    pub(crate) fn new(recorder: &Recorder, stop: &StopSignal) -> Results {
        Results {
            results: Arc::default(),
            optional: Arc::default(),
            excusable: Arc::default(),
            recorder: recorder.clone(),
            stop: stop.clone(),
        }
    }

    /// Adds to the result of the same invariant. A violation stops the run.
    pub(crate) fn add(&self, mut result: CheckResult) {
        for finding in &mut result.findings {
            finding.at_ms.get_or_insert(self.recorder.now_ms());
        }
        let is_violated = result.status == Status::Violated;
        let mut results = self.lock();
        match results.iter_mut().find(|known| known.invariant == result.invariant) {
            Some(known) => known.merge(result),
            None => results.push(result),
        }
        if is_violated {
            self.stop.request();
        }
    }

    /// Like [`add`](Results::add), for an invariant about availability, which a broken disk or network of the harness violates too.
    pub(crate) fn add_excusable(&self, result: CheckResult) {
        self.excusable.lock().unwrap_or_else(PoisonError::into_inner).insert(result.invariant.clone());
        self.add(result);
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let excusable = self.excusable.lock().unwrap_or_else(PoisonError::into_inner).clone();
        Verdict::of(&self.all(), self.stop.first_harness_failure().is_some(), &excusable)
    }

    pub(crate) fn add_all(&self, results: impl IntoIterator<Item = CheckResult>) {
        results.into_iter().for_each(|result| self.add(result));
    }

    /// Adds one check of an invariant, on one of `unit`. `violation` is `None` if the invariant held.
    pub(crate) fn add_one(&self, invariant: &str, unit: &str, violation: Option<String>) {
        self.add(CheckResult::new(invariant, 1, unit).with_violations(violation));
    }

    /// Lists an invariant that some runs cannot check, such as those of an attached cluster. If nothing is examined, the report says so,
    /// and the run can still pass.
    pub(crate) fn declare_optional(&self, invariant: &str, unit: &str) {
        self.optional.lock().unwrap_or_else(PoisonError::into_inner).insert(invariant.to_owned());
        self.add(CheckResult::new(invariant, 0, unit));
    }

    pub(crate) fn has_violation(&self) -> bool {
        self.lock().iter().any(|result| result.status == Status::Violated)
    }

    /// The results that decide the verdict. A required invariant that examined nothing is undecided.
    pub(crate) fn all(&self) -> Vec<CheckResult> {
        let not_checked = self.not_checked();
        let mut results = self.lock().clone();
        results.retain(|result| !not_checked.contains(&result.invariant));
        let nothing_examined =
            |result: &CheckResult| (result.holds() && result.examined == 0).then(|| "nothing was examined".to_owned());
        results.iter().map(|result| result.clone().with_undecided(nothing_examined(result))).collect()
    }

    /// The optional invariants that examined nothing.
    pub(crate) fn not_checked(&self) -> Vec<String> {
        let optional = self.optional.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let is_unchecked = |result: &&CheckResult| result.holds() && result.examined == 0 && optional.contains(&result.invariant);
        self.lock().iter().filter(is_unchecked).map(|result| result.invariant.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<CheckResult>> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_of_one_invariant_are_merged_and_the_first_violation_stops_the_run() {
        let stop = StopSignal::default();
        let results = Results::new(&Recorder::new(), &stop);
        results.add_one("b", "cases", None);
        results.add(CheckResult::new("b", 1, "cases").with_undecided(["the search gave up".to_owned()]));
        results.add_one("a", "cases", None);
        assert!(!stop.is_set() && !results.has_violation());
        results.add_one("b", "cases", Some("the restored state differs".to_owned()));
        results.add_one("b", "cases", None);
        assert!(stop.is_set() && results.has_violation());
        let all = results.all();
        assert_eq!(all.iter().map(|result| result.examined).collect::<Vec<_>>(), [4, 1]);
        assert!(all[0].status == Status::Violated && all[1].holds());
        assert_eq!(all[0].findings[0].description, "the restored state differs");
        assert!(all[0].findings[0].at_ms.is_some());
    }

    #[test]
    fn an_invariant_that_examined_nothing_is_not_checked() {
        let results = Results::new(&Recorder::new(), &StopSignal::default());
        results.add(CheckResult::new("required", 0, "cases"));
        results.declare_optional("optional", "cases");
        assert_eq!(results.not_checked(), ["optional"]);
        let [required] = &results.all()[..] else { panic!("only the required invariant decides the verdict") };
        assert!(!required.holds() && required.to_string().starts_with("NOT CHECKED: required"), "{required}");
        results.add_one("optional", "cases", None);
        assert!(results.not_checked().is_empty() && results.all().len() == 2);
    }
}
