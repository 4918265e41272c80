//! The indicator and the metrics of the standbys. They never make a node unready.

use super::Indicator;
use super::indicators::{pass, warn};
use node_core::members::standby::{StandbyProgress, is_in_sync};

const NAME: &str = "standby";

/// None in a cluster without standbys.
pub(super) fn indicator(standbys: &[StandbyProgress]) -> Option<Indicator> {
    if standbys.is_empty() {
        return None;
    }
    let problems: Vec<String> = standbys.iter().filter(|standby| !is_in_sync(standby)).map(problem).collect();
    let message = format!("{} of {} standbys are in sync", standbys.len() - problems.len(), standbys.len());
    let indicator = if problems.is_empty() { pass(NAME, message) } else { warn(NAME, message).with_details(problems.join("; ")) };
    Some(match largest_lag_seconds(standbys) {
        Some(lag) => indicator.with_value(lag, "seconds"),
        None => indicator,
    })
}

pub(super) fn export_metrics(standbys: &[StandbyProgress]) {
    metrics::gauge!("holdfast_standbys").set(standbys.len() as f64);
    metrics::gauge!("holdfast_standbys_in_sync").set(standbys.iter().filter(|standby| is_in_sync(standby)).count() as f64);
    metrics::gauge!("holdfast_standby_lag_seconds").set(largest_lag_seconds(standbys).unwrap_or(0.0));
}

fn largest_lag_seconds(standbys: &[StandbyProgress]) -> Option<f64> {
    standbys.iter().filter_map(|standby| standby.lag_ms).max().map(|lag_ms| lag_ms as f64 / 1000.0)
}

fn problem(standby: &StandbyProgress) -> String {
    let node = standby.node_id;
    match (standby.silent_ms, standby.lag_ms) {
        (Some(silent_ms), _) => format!("node {node} has not answered for {} s", silent_ms / 1000),
        (None, Some(lag_ms)) => format!("node {node} is {} s behind", lag_ms / 1000),
        (None, None) => format!("no leader confirms that node {node} has the state and the whole audit log"),
    }
}
