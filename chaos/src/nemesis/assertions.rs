//! The results of the invariants that faults and feature areas check themselves.

use std::collections::BTreeMap;

/// Further violations of one invariant are only counted.
const VIOLATIONS_KEPT_MAX: usize = 20;

/// One check of an invariant. Unlike a missed fault, a violation fails the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Assertion {
    pub(crate) invariant: &'static str,
    /// `None` if the invariant held.
    pub(crate) violation: Option<String>,
}

/// All checks of one invariant.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AssertionTally {
    /// How often the invariant was checked, including the violations.
    pub(crate) examined: usize,
    pub(crate) violations_total: usize,
    /// The first violations.
    pub(crate) violations: Vec<String>,
}

/// A tally for each invariant that was checked. Its size does not depend on the length of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Assertions(BTreeMap<&'static str, AssertionTally>);

impl Assertions {
    pub(crate) fn record(&mut self, assertion: Assertion) {
        let tally = self.0.entry(assertion.invariant).or_default();
        tally.examined += 1;
        if let Some(violation) = assertion.violation {
            tally.violations_total += 1;
            if tally.violations.len() < VIOLATIONS_KEPT_MAX {
                tally.violations.push(violation);
            }
        }
    }

    /// The invariants in alphabetical order, with their tallies.
    pub(crate) fn tallies(&self) -> impl Iterator<Item = (&'static str, &AssertionTally)> {
        self.0.iter().map(|(invariant, tally)| (*invariant, tally))
    }
}

impl Extend<Assertion> for Assertions {
    fn extend<I: IntoIterator<Item = Assertion>>(&mut self, assertions: I) {
        assertions.into_iter().for_each(|assertion| self.record(assertion));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_check_is_counted_and_only_the_first_violations_are_kept() {
        let mut assertions = Assertions::default();
        assertions
            .extend((0..100).map(|number| Assertion { invariant: "a", violation: (number >= 50).then(|| number.to_string()) }));
        let (_, tally) = assertions.tallies().next().unwrap();
        assert_eq!((tally.examined, tally.violations_total, tally.violations.len()), (100, 50, VIOLATIONS_KEPT_MAX));
        assert_eq!(tally.violations[0], "50");
    }
}
