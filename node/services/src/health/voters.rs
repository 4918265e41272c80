//! Indicators about the other voters. They only warn, so that a probe of a working node passes.

use super::Indicator;
use super::indicators::warn;
use node_core::members::presence::Presence;

pub(super) fn indicators(presence: &Presence, voters: &[u64]) -> Vec<Indicator> {
    let mut indicators = Vec::new();
    let down = presence.down(voters);
    if !down.is_empty() {
        let message = format!("no answer from {} ({} of {} voters)", names(&down), down.len(), voters.len());
        indicators.push(warn("voters", message).with_value(down.len() as f64, "voters down"));
    }
    let shared = presence.shared_machines(voters);
    if !shared.is_empty() {
        let groups: Vec<String> = shared.iter().map(|(machine, voters)| format!("{} run on {machine}", names(voters))).collect();
        let message = "several voters share a Kubernetes node, and fail together with it".to_owned();
        indicators.push(warn("placement", message).with_details(groups.join("; ")));
    }
    indicators
}

fn names(ids: &[u64]) -> String {
    ids.iter().map(|id| format!("node {id}")).collect::<Vec<_>>().join(" and ")
}
