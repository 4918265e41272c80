//! Findings about capacity limits (caps) that are nearly reached, and the gauges of all caps.
//!
//! A holder is the object that a cap applies to, such as one machine, group or key.

use super::access::begin_section;
use super::{Finding, Inputs, Kind, Survey};
use node_domain::capacity::{self, Usage};
use node_domain::guard::Severity;
use node_domain::policy::Capability;
use proto_text::shell_word;
use storage_crypto::root_keyring::ROOTS_MAX;

/// This cap is in the node's keyring, not in the state.
const ROOT_KEYS: &str = "root-key-versions";

pub(super) fn check(inputs: &Inputs<'_>, root_versions: usize, survey: &mut Survey) {
    let viewer = inputs.viewer;
    if !(begin_section(inputs, &[Kind::Capacity], "capacity", Capability::Cluster, survey)
        && viewer.may_see(Capability::Cluster, ""))
    {
        return;
    }
    let set_gauges = |name: &'static str, used: usize, max: usize| {
        if viewer.is_cluster() {
            ::metrics::gauge!("holdfast_capacity_used", "cap" => name).set(used as f64);
            ::metrics::gauge!("holdfast_capacity_limit", "cap" => name).set(max as f64);
        }
    };
    // Capacity alerts already name these machines, groups and keys, so a viewer who may read alerts may see the names here too.
    let sees_names = viewer.may_see(Capability::Alerts, "");
    for cap in capacity::caps() {
        let holders = capacity::usage(cap, viewer.state(), viewer.now);
        set_gauges(cap.name, holders.first().map_or(0, |fullest| fullest.used), cap.max);
        for usage in &holders {
            let Some(severity) = usage.severity() else { continue };
            if sees_names || (usage.holder.is_empty() && usage.environment.is_none()) {
                survey.findings.push(finding(usage, severity));
            } else {
                survey.skip(format!("who is near the limit on {}: needs the capability alerts", cap.name));
            }
        }
    }
    set_gauges(ROOT_KEYS, root_versions, ROOTS_MAX);
    if capacity::is_near(root_versions, ROOTS_MAX) {
        let detail = format!("{root_versions} of {ROOTS_MAX} are in use");
        let fix = "holdfast operator rotate --drop-old".to_owned();
        let found = Finding::new(Kind::Capacity, Severity::Warning, ROOT_KEYS, detail, fix);
        survey.findings.push(found.needs("pruning the snapshots of the old versions, and a new copy of the seal"));
    }
}

fn finding(usage: &Usage, severity: Severity) -> Finding {
    let Usage { cap, environment, holder, used } = usage;
    let subject = if holder.is_empty() { cap.name.to_owned() } else { format!("{} of {holder}", cap.name) };
    let detail = format!("{used} of {} are in use; {}", cap.max, cap.remedy);
    let flag = environment.as_ref().map(|name| format!(" -e {name}")).unwrap_or_default();
    let fix = format!("holdfast {}{flag}", cap.command.replace("HOLDER", &shell_word(holder)));
    let found = Finding::new(Kind::Capacity, severity, &subject, detail, fix).needs("a choice of what to remove");
    Finding { environment: environment.clone(), ..found }
}
