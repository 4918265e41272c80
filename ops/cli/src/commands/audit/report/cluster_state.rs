//! The parts of a report that describe the cluster's state: checks, users and copies in external stores. An export cannot confirm
//! them.

use std::collections::{BTreeMap, BTreeSet};

use proto_client::v1;
use serde_json::{Map, Value, json};

use super::identities::{self, build_check};
use crate::{
    commands::audit::access,
    exit::{Exit, Failure},
    output::{coverage, time},
    settings::Session,
};

/// Maximum number of identities listed, to keep `report.json` well below the verifier's size limit. The checks examine all of
/// them.
const LISTED_MAX: usize = 20_000;

/// The display names of people who log in through an identity provider, by principal.
pub(super) type Names = BTreeMap<String, String>;

/// Fetches the report fields that describe the cluster's state. `at_ms` is the end of the period, or 0 for now. Adds the
/// identities' display names to `names`.
pub(super) async fn fetch(
    session: &Session,
    summary: &v1::SummarizeResponse,
    at_ms: u64,
    names: &mut Names,
) -> Result<Value, Failure> {
    // No filter, so that identity kinds from a later release are noticed.
    let (mut identities, mut omissions) =
        match access::fetch(session, v1::ListAccessRequest { at_ms, with_activity: true, ..Default::default() }).await {
            Ok((identities, summary)) => (identities, gaps(summary.coverage.as_ref())),
            // A cluster that is not fully upgraded has no inventory.
            Err(failure) if failure.exit == Exit::Conflict => {
                (Vec::new(), vec!["The cluster cannot list its users until all nodes are upgraded.".to_owned()])
            }
            Err(failure) => return Err(failure),
        };
    for entry in identities.iter().filter(|entry| !entry.display_name.is_empty()) {
        names.entry(entry.name.clone()).or_insert_with(|| entry.display_name.clone());
    }
    let mut checks = [summary.checks.clone(), identities::run_checks(&identities, &omissions)].concat();
    checks.extend(summary.coverage.as_ref().map(|coverage| build_check("complete-log", 1, gaps(Some(coverage)), &[])));
    identities.retain(identities::is_listed);
    if identities.len() > LISTED_MAX {
        omissions.push(format!(
            "Only {LISTED_MAX} of {} identities are listed: `holdfast audit inventory` has all.",
            identities.len()
        ));
        identities.truncate(LISTED_MAX);
    }
    let checks = checks.iter().map(|entry| (entry.name.clone(), check_json(entry)));
    let copies = summary.copies.iter().map(|entry| {
        json!({ "environment": entry.environment, "store": entry.store, "route": entry.route, "state": entry.state, "count": entry.count })
    });
    Ok(json!({
        "coverage": coverage::to_json(summary.coverage.as_ref()),
        "checks": checks.collect::<Map<_, _>>(),
        "identities": identities.iter().map(identity_json).collect::<Vec<_>>(),
        "identities_not_covered": omissions.join(" "),
        "permissions": permissions(&identities),
        "copies": copies.collect::<Vec<_>>(),
    }))
}

pub(super) fn check_json(check: &v1::ControlCheck) -> Value {
    let mut document = json!({ "examined": check.examined, "failed": check.failed, "failures": check.failures, "not_covered": check.not_covered });
    if !check.caveat.is_empty() {
        document["caveat"] = check.caveat.as_str().into();
    }
    document
}

/// Returns the entries of `names` for the principals that appear in the report.
pub(super) fn referenced_names(report: &Value, names: &Names) -> Value {
    let members = |name: &str| report[name].as_object().into_iter().flat_map(Map::values);
    let counted = members("questions").flat_map(|question| question["actors"].as_array().into_iter().flatten());
    let actors = members("evidence").chain(counted).map(|entry| &entry["actor"]);
    let creators = report["identities"].as_array().into_iter().flatten().map(|entry| &entry["created_by"]);
    let leavers = report[super::notices::FIELD].as_array().into_iter().flatten().map(|entry| &entry["login"]);
    let referenced = actors.chain(creators).chain(leavers).filter_map(|principal| names.get_key_value(principal.as_str()?));
    referenced.map(|(principal, name)| (principal.clone(), Value::from(name.as_str()))).collect::<Map<_, _>>().into()
}

fn gaps(coverage: Option<&v1::Coverage>) -> Vec<String> {
    coverage.iter().flat_map(|coverage| &coverage.gaps).map(|gap| format!("Incomplete: {}.", gap.text)).collect()
}

fn identity_json(entry: &v1::AccessEntry) -> Value {
    json!({
        "kind": entry.kind,
        "name": entry.name,
        "status": if entry.blocked.is_empty() { "enabled" } else { entry.blocked.as_str() },
        "second_factor": entry.second_factor,
        "administrator": entry.administrator || entry.root,
        "policies": entry.policies,
        "roles": entry.roles,
        "groups": entry.groups,
        "conditions": entry.conditions,
        "created": time::utc(entry.created_at_ms),
        "created_by": entry.created_by,
        "display_name": entry.display_name,
        "email": entry.email,
        "accessor": entry.accessor,
        "expires": match (entry.accessor.is_empty(), entry.expires_at_ms) {
            (false, 0) => Some("never".to_owned()),
            (_, expires_at_ms) => time::utc(expires_at_ms),
        },
        "last_activity": time::utc(entry.last_active_at_ms),
    })
}

/// The rules of each policy that one of the identities has.
fn permissions(identities: &[v1::AccessEntry]) -> Vec<Value> {
    let mut policies = BTreeMap::<&str, BTreeSet<&str>>::new();
    for rule in identities.iter().flat_map(|entry| &entry.rules) {
        policies.entry(&rule.policy).or_default().insert(&rule.text);
    }
    policies.into_iter().map(|(policy, rules)| json!({ "policy": policy, "rules": rules })).collect()
}
