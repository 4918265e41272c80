//! Merges the stored settings of a role with those of a request, and with the policies and networks that the role grants.

use crate::vault::auth::DEFAULT;
use crate::vault::auth::grants::parse_networks;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use node_domain::identity::Grants;
use node_domain::ids::PolicyName;
use node_services::api::convert;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Deprecated setting names, each with its current name. A role written with a deprecated name is read back with both.
pub(super) const OLD_NAMES: [(&str, &str); 4] =
    [("max_ttl", "token_max_ttl"), ("period", "token_period"), ("policies", "token_policies"), ("ttl", "token_ttl")];

/// The current name of the setting for policies, and the older one.
const POLICIES: [&str; 2] = ["token_policies", "policies"];

/// The names of the setting for networks, the current one first.
const NETWORKS: [&str; 4] = ["token_bound_cidrs", "bound_cidrs", "secret_id_bound_cidrs", "bound_cidr_list"];

/// Removes the policies that are not in `granted` from the settings. `default` stays, because it is implicit in Vault.
pub(super) fn retain_granted(
    call: &Call,
    mut settings: Map<String, Value>,
    granted: &[PolicyName],
) -> Result<Map<String, Value>, Refusal> {
    let is_granted = |name: &String| name == DEFAULT || granted.iter().any(|policy| policy.as_str() == name);
    for field in POLICIES {
        let named = call.with_body(settings.clone()).texts(field)?.unwrap_or_default();
        if !named.iter().all(is_granted) {
            settings.insert(field.to_owned(), named.into_iter().filter(is_granted).collect::<Vec<_>>().into());
        }
    }
    Ok(settings)
}

/// Replaces the policies and networks in the settings with those that the role really grants.
pub(super) fn align_with_grants(
    call: &Call,
    settings: Map<String, Value>,
    granted: &Grants,
) -> Result<Map<String, Value>, Refusal> {
    let mut settings = retain_granted(call, settings, &granted.policies)?;
    let params = call.with_body(settings.clone());
    let field = POLICIES.into_iter().find(|field| params.field(field).is_some()).unwrap_or(POLICIES[0]);
    let mut named = params.texts(field)?.unwrap_or_default();
    let mut missing: Vec<String> = granted.policies.iter().map(ToString::to_string).collect();
    missing.retain(|policy| !named.contains(policy));
    // A role that names no policy grants `default`.
    let is_default = named.is_empty() && missing.iter().all(|policy| policy == DEFAULT);
    if !missing.is_empty() && !is_default {
        named.extend(missing);
        settings.insert(field.to_owned(), named.into());
    }
    let networks = parse_networks(&params).ok().and_then(|named| convert::networks(&named.unwrap_or_default()).ok());
    let active = granted.networks.iter().copied().collect::<BTreeSet<_>>();
    if networks.is_none_or(|networks| networks.into_iter().collect::<BTreeSet<_>>() != active) {
        settings.retain(|name, _| !NETWORKS.contains(&name.as_str()));
        let networks: Vec<String> = granted.networks.iter().map(ToString::to_string).collect();
        settings.insert(NETWORKS[0].to_owned(), networks.into());
    }
    Ok(settings)
}

/// Merges a request into the settings `before`. A setting in the request replaces the stored one under both its current and its
/// deprecated name.
pub(super) fn merge_settings(call: &Call, before: Option<Map<String, Value>>) -> Map<String, Value> {
    let mut settings = before.unwrap_or_default();
    let is_new = |name: &str| call.body.get(name).is_some_and(|value| !value.is_null());
    for (old, name) in OLD_NAMES.into_iter().chain([("bound_cidrs", "token_bound_cidrs")]) {
        if is_new(old) || is_new(name) {
            settings.retain(|key, _| key != old && key != name);
        }
    }
    let updates = call.body.iter().filter(|(_, value)| !value.is_null());
    settings.extend(updates.map(|(name, value)| (name.clone(), value.clone())));
    settings
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[tokio::test]
    async fn policies_that_a_role_does_not_grant_are_dropped_from_its_stored_settings() {
        let call = Call::test_write(json!({})).await;
        let app = [PolicyName::parse("app").unwrap()];
        for (settings, left) in [
            (json!({ "token_policies": "app,default", "ttl": "1h" }), json!({ "token_policies": "app,default", "ttl": "1h" })),
            (json!({ "token_policies": ["app", "admin"] }), json!({ "token_policies": ["app"] })),
            (json!({ "policies": "root" }), json!({ "policies": [] })),
        ] {
            let settings = settings.as_object().unwrap().clone();
            assert_eq!(Value::Object(retain_granted(&call, settings, &app).unwrap()), left);
        }
    }

    #[tokio::test]
    async fn a_text_takes_no_policy_and_no_network_from_a_role() {
        let call = Call::test_write(json!({})).await;
        let policies = ["staff", "no-payroll"].map(|name| PolicyName::parse(name).unwrap()).to_vec();
        let given = Grants { policies, networks: vec!["10.0.0.0/8".parse().unwrap()], ..Default::default() };
        let whole = json!({ "token_policies": ["staff", "no-payroll"], "token_bound_cidrs": ["10.0.0.0/8"] });
        let older = json!({ "policies": "no-payroll,staff", "bound_cidrs": "10.0.0.0/8" });
        for (settings, left) in [
            (json!({ "token_policies": "staff", "token_bound_cidrs": "" }), whole.clone()),
            (json!({}), whole),
            (older.clone(), older),
        ] {
            let settings = settings.as_object().unwrap().clone();
            assert_eq!(Value::Object(align_with_grants(&call, settings, &given).unwrap()), left);
        }
    }

    #[tokio::test]
    async fn a_setting_is_replaced_by_each_of_its_names() {
        let call = Call::test_write(json!({ "policies": "a", "token_max_ttl": null })).await;
        let before = json!({ "token_policies": "a,b", "max_ttl": "1h" }).as_object().cloned();
        assert_eq!(Value::Object(merge_settings(&call, before)), json!({ "policies": "a", "max_ttl": "1h" }));
    }
}
