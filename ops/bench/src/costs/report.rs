//! The metrics of a run, with their goals.

use std::io::{self, Write};

use serde::Serialize;

use crate::results::report::write_table;

#[derive(Serialize)]
pub(super) struct Report {
    pub(super) percent: u64,
    pub(super) metrics: Vec<Metric>,
}

#[derive(Serialize)]
pub(super) struct Metric {
    name: String,
    value: f64,
    /// Empty for a ratio.
    unit: &'static str,
    goal_min: Option<f64>,
    goal_max: Option<f64>,
}

impl Metric {
    pub(super) fn new(name: impl Into<String>, value: f64, unit: &'static str) -> Metric {
        Metric { name: name.into(), value, unit, goal_min: None, goal_max: None }
    }

    pub(super) fn at_least(self, goal: f64) -> Metric {
        Metric { goal_min: Some(goal), ..self }
    }

    pub(super) fn at_most(self, goal: f64) -> Metric {
        Metric { goal_max: Some(goal), ..self }
    }
}

impl Report {
    pub(super) fn has_passed(&self) -> bool {
        self.metrics.iter().all(|metric| self.goal(metric).is_none_or(|(_, is_reached)| is_reached))
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let cells = |metric: &Metric| {
            let Metric { name, value, unit, .. } = metric;
            let shown = if unit.is_empty() { format!("{value:.2}") } else { format!("{value:.1} {unit}") };
            let with_verdict = |(goal, is_reached): (String, bool)| (goal, if is_reached { "reached" } else { "not reached" });
            let (goal, verdict) = self.goal(metric).map(with_verdict).unwrap_or_default();
            vec![name.clone(), shown, goal, verdict.to_owned()]
        };
        write_table(out, &["METRIC", "VALUE", "GOAL", ""], self.metrics.iter().map(cells))
    }

    /// The goal, and whether it is reached. Goals apply to the full workload.
    fn goal(&self, metric: &Metric) -> Option<(String, bool)> {
        let at_least = metric.goal_min.map(|goal| (format!("≥ {goal}"), metric.value >= goal));
        let at_most = metric.goal_max.map(|goal| (format!("≤ {goal}"), metric.value <= goal));
        at_least.or(at_most).filter(|_| self.percent == 100)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_run_fails_if_a_metric_misses_its_goal_or_is_not_a_number() {
        let has_passed =
            |percent, value| Report { percent, metrics: vec![Metric::new("a", value, "").at_most(1.2)] }.has_passed();
        assert!(has_passed(100, 1.2) && has_passed(10, 1.3));
        assert!(!has_passed(100, 1.3) && !has_passed(100, f64::NAN));
        let is_enough = |value| Report { percent: 100, metrics: vec![Metric::new("a", value, "").at_least(1.5)] }.has_passed();
        assert!(is_enough(1.5) && !is_enough(1.4) && !is_enough(f64::NAN));
    }
}
