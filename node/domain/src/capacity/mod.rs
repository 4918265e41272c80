//! The caps: limits that fill up over time, and at which requests are refused.
//!
//! Posture, and through it health, alerts and metrics, read [`usage`]. A test fails for any limit of this crate that is neither a cap nor
//! listed in `tests/it/capacity/limits.txt`.

mod configuration;
mod workload;

use crate::guard::Severity;
use crate::ids::{EnvironmentName, Stamp};
use crate::state::State;
use std::collections::BTreeMap;

/// One limit, how its use is measured, and how to free capacity.
pub struct Cap {
    /// Its label in metrics.
    pub name: &'static str,
    /// The use at which requests begin to be refused.
    pub max: usize,
    /// The `holdfast` CLI arguments that list what uses up the cap. `HOLDER` is a placeholder for [`Usage::holder`].
    pub command: &'static str,
    /// What an operator can do to free capacity.
    pub remedy: &'static str,
    measure: fn(&State, &mut Meter),
}

/// How much of a cap one holder uses.
pub struct Usage {
    /// The cap.
    pub cap: &'static Cap,
    /// Set if the cap applies within an environment.
    pub environment: Option<EnvironmentName>,
    /// The machine, group, key or principal to which the cap applies. Empty for the whole cluster or environment.
    pub holder: String,
    /// In the unit of [`Cap::max`].
    pub used: usize,
}

/// All caps.
pub fn caps() -> impl Iterator<Item = &'static Cap> {
    workload::CAPS.iter().chain(configuration::CAPS)
}

/// The holders that are near this cap, fullest first, or else only the fullest one. It may look at every token and lease.
#[must_use]
pub fn usage(cap: &'static Cap, state: &State, now: Stamp) -> Vec<Usage> {
    let mut meter = Meter { cap, now, found: vec![Usage { cap, environment: None, holder: String::new(), used: 0 }] };
    (cap.measure)(state, &mut meter);
    meter.found.sort_by_key(|usage| std::cmp::Reverse(usage.used));
    meter.found
}

/// Whether 80 % of a limit are in use.
#[must_use]
pub fn is_near(used: usize, max: usize) -> bool {
    used * 5 >= max * 4
}

impl Usage {
    /// Returns a warning from 80 % usage on. A full cap is critical if it blocks running workloads.
    #[must_use]
    pub fn severity(&self) -> Option<Severity> {
        if self.used >= self.cap.max && workload::CAPS.iter().any(|cap| cap.name == self.cap.name) {
            return Some(Severity::Critical);
        }
        is_near(self.used, self.cap.max).then_some(Severity::Warning)
    }
}

/// Collects the use of one cap.
struct Meter {
    cap: &'static Cap,
    now: Stamp,
    /// Invariant: not empty. Either all are near the cap, or there is only one.
    found: Vec<Usage>,
}

impl Meter {
    fn add(&mut self, environment: Option<&EnvironmentName>, holder: &str, used: usize) {
        let cap = self.cap;
        let first = self.found[0].used;
        if used <= first && !is_near(used, cap.max) {
            return;
        }
        if !is_near(first, cap.max) {
            self.found.clear();
        }
        self.found.push(Usage { cap, environment: environment.cloned(), holder: holder.to_owned(), used });
    }

    fn total(&mut self, used: usize) {
        self.add(None, "", used);
    }

    fn per_environment(&mut self, state: &State, used: impl Fn(&EnvironmentName) -> usize) {
        state.environments.keys().for_each(|name| self.add(Some(name), "", used(name)));
    }

    /// Adds up the amounts of each holder.
    fn per_holder<'a>(&mut self, amounts: impl Iterator<Item = (&'a str, usize)>) {
        let mut sums = BTreeMap::<&str, usize>::new();
        amounts.for_each(|(holder, amount)| *sums.entry(holder).or_default() += amount);
        sums.into_iter().for_each(|(holder, used)| self.add(None, holder, used));
    }
}
