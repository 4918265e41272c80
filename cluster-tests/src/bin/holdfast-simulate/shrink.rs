//! `--shrink`: minimizes a failing seed to fewer steps and fewer kinds of steps.

use crate::subprocess::{self, Bug, Report};
use crate::{Options, print_line};
use cluster_tests::simulation::ExcludedSteps;

/// The search stops when it can save no more than this many steps.
const SEARCH_TOLERANCE_STEPS: u64 = 5;

/// Prints the smallest failing run that it finds. Returns whether the seed fails.
pub(crate) fn run(seed: u64, options: &Options) -> bool {
    let first = subprocess::run_seed(seed, options, Bug::None);
    if first.violations.is_empty() {
        print_line(&format!("seed {seed}: passed, so there is nothing to shrink"));
        return false;
    }
    let mut shrinker = Shrinker { seed, options: truncated(options, &first), report: first, runs: 1 };
    shrinker.reduce_steps();
    shrinker.exclude_step_kinds();
    shrinker.reduce_steps();
    let Shrinker { options, report, runs, .. } = &shrinker;
    let violations = report.violations.join("\n  ");
    print_line(&format!(
        "seed {seed}, after {runs} runs:\n  {violations}\n  reproduce: {} --trace",
        subprocess::reproduce_command(seed, options)
    ));
    true
}

/// Limits the steps to those that the run took before it failed.
fn truncated(options: &Options, report: &Report) -> Options {
    let steps_run = report.counts.get("steps").copied().unwrap_or(options.steps);
    Options { steps: steps_run.min(options.steps), ..options.clone() }
}

/// The smallest failing run so far.
struct Shrinker {
    seed: u64,
    options: Options,
    report: Report,
    runs: u64,
}

impl Shrinker {
    /// Runs a candidate, and keeps it if it fails. Any violation will do, because one bug can have several symptoms.
    fn try_candidate(&mut self, options: Options) -> bool {
        self.runs += 1;
        let report = subprocess::run_seed(self.seed, &options, Bug::None);
        let fails = !report.violations.is_empty();
        if fails {
            self.options = truncated(&options, &report);
            self.report = report;
        }
        fails
    }

    /// Binary search for the fewest steps that still fail.
    fn reduce_steps(&mut self) {
        let mut passing_steps = 0;
        while self.options.steps > passing_steps + SEARCH_TOLERANCE_STEPS {
            let steps = passing_steps + (self.options.steps - passing_steps) / 2;
            if !self.try_candidate(Options { steps, ..self.options.clone() }) {
                passing_steps = steps;
            }
        }
    }

    fn exclude_step_kinds(&mut self) {
        for name in ExcludedSteps::names() {
            if self.report.counts.contains_key(&name)
                && let Some(excluded) = self.options.excluded.with(&name)
            {
                self.try_candidate(Options { excluded, ..self.options.clone() });
            }
        }
    }
}
