//! Token settings that only Vault clients write, and that Holdfast's machines and users lack. They are stored in one entry per
//! machine or user, which the domain reads at each login: see `node_domain::policy::vault_settings`.

use super::grants::period_ms;
use super::lifetimes::{USER_PERIOD, WRITTEN_LIFETIMES};
use super::{NAME, network_spelling};
use crate::vault::call::Call;
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::reply::Refusal;
use crate::vault::settings_store::{Entry, encode_flag, encode_number, entry, number, set_field};
use node_domain::limits::CUSTOM_VALUE_BYTES_MAX;
use node_domain::policy::vault_settings::{NO_DEFAULT_POLICY, TOKEN_USES};
use node_domain::state::AuthMount;
use proto::v1;
use serde_json::{Value, json};

/// Set if the client named no policies. A Holdfast login needs at least one and gets `default`, which reads then omit.
const NO_POLICIES: &str = "no_policies";

/// `token_policies` in the order in which they were written, which grants do not keep. Clients compare the lists.
const POLICY_ORDER: &str = "policy_order";

/// The [spellings](network_spelling) of `token_bound_cidrs`.
const NETWORK_SPELLING: &str = "network_spelling";

/// Applies a request to the settings. `wanted` has the requested policies, or else the existing ones.
pub(super) fn update(call: &Call, wanted: &v1::Grants, settings: &mut Entry) -> Result<(), Refusal> {
    update_limits(call, settings)?;
    let is_empty = wanted.policies.is_empty();
    let sets_policies = ["token_policies", "policies"].iter().any(|name| call.field(name).is_some());
    set_field(settings, NO_POLICIES, (sets_policies || is_empty).then(|| encode_flag(is_empty)));
    let order = wanted.policies.join(",");
    let has_order =
        call.field("token_policies").is_some() && !wanted.policies.is_sorted() && order.len() <= CUSTOM_VALUE_BYTES_MAX;
    set_field(settings, POLICY_ORDER, sets_policies.then(|| if has_order { order } else { String::new() }));
    set_field(settings, NETWORK_SPELLING, call.texts("token_bound_cidrs")?.map(|written| network_spelling::encode(&written)));
    Ok(())
}

/// Changes the settings that the roles of every auth method have.
pub(super) fn update_limits(call: &Call, settings: &mut Entry) -> Result<(), Refusal> {
    set_field(settings, TOKEN_USES, call.number("token_num_uses")?.map(|uses| encode_number(uses.min(u32::MAX.into()))));
    set_field(settings, NO_DEFAULT_POLICY, call.flag("token_no_default_policy")?.map(encode_flag));
    set_field(settings, AuthMount::BIND_IP, call.flag("token_strictly_bind_ip")?.map(encode_flag));
    set_field(settings, AuthMount::EXPLICIT_MAX_MS, call.duration_ms("token_explicit_max_ttl")?.map(encode_number));
    let token_type = match call.text("token_type")?.as_deref() {
        None => None,
        Some("" | "default" | "default-service") => Some(String::new()),
        Some(known @ ("service" | "batch")) => Some(known.to_owned()),
        Some(_) => return Err(Refusal::invalid("invalid token_type. Use default, service or batch")),
    };
    set_field(settings, AuthMount::TOKEN_TYPE, token_type);
    Ok(())
}

/// Builds the token settings entry for a role of an external auth method. `role` must hold the role's complete settings.
pub(super) fn role_entry(role: &Call) -> Result<Entry, Refusal> {
    let ttl_ms = role.duration_ms("token_ttl")?.or(role.duration_ms("ttl")?).unwrap_or(0);
    let max_ms = role.duration_ms("token_max_ttl")?.or(role.duration_ms("max_ttl")?).unwrap_or(0);
    let mut settings = entry([
        (AuthMount::NO_TTL, encode_flag(ttl_ms == 0)),
        (AuthMount::LONGEST_TTL, encode_flag(ttl_ms.max(max_ms) >= LEASE_SECONDS * 1000)),
        (AuthMount::PERIOD_MS, encode_number(period_ms(role)?.unwrap_or(0))),
    ]);
    update_limits(role, &mut settings)?;
    Ok(settings)
}

/// Warns about durations of a role that its tokens will not get.
pub(super) fn warn_about_ttls(call: &Call, mount: &Entry) {
    let written = |name: &str| call.was_read(name).then(|| call.duration_ms(name).ok()?)?.filter(|ms| *ms > 0);
    let max_seconds =
        Some(number(mount, "max_lease_ttl")).filter(|seconds| (1..LEASE_SECONDS).contains(seconds)).unwrap_or(LEASE_SECONDS);
    for name in ["token_ttl", "ttl", "token_max_ttl", "max_ttl", "token_period", "period"] {
        if written(name).is_some_and(|ms| ms > max_seconds * 1000) {
            call.warn(format!("{name} is longer than the mount allows: tokens get {max_seconds} seconds at most"));
        }
    }
    let ttl_ms = written("token_ttl").or_else(|| written("ttl"));
    if ttl_ms.zip(written("token_max_ttl").or_else(|| written("max_ttl"))).is_some_and(|(ttl_ms, max_ms)| ttl_ms > max_ms) {
        call.warn("token_ttl is longer than token_max_ttl, and was shortened to it");
    }
}

/// Whether an entry has any of these settings.
pub(super) fn has_settings(settings: &Entry) -> bool {
    has_limits(settings)
        || [NO_POLICIES, POLICY_ORDER, NETWORK_SPELLING, NAME, WRITTEN_LIFETIMES, USER_PERIOD, AuthMount::NO_TTL]
            .iter()
            .any(|name| settings.contains_key(*name))
}

/// Whether an entry has a setting that restricts tokens.
pub(super) fn has_limits(settings: &Entry) -> bool {
    [TOKEN_USES, NO_DEFAULT_POLICY, AuthMount::BIND_IP, AuthMount::EXPLICIT_MAX_MS, AuthMount::TOKEN_TYPE]
        .iter()
        .any(|name| settings.contains_key(*name))
}

/// Adds the settings to the response for a machine or user.
pub(super) fn add_to(data: &mut Value, settings: &Entry) {
    data["token_num_uses"] = number(settings, TOKEN_USES).into();
    add_limits(data, settings);
    if let Some(networks) = data.get_mut("token_bound_cidrs") {
        network_spelling::restore(networks, settings.get(NETWORK_SPELLING));
    }
    if settings.contains_key(NO_POLICIES) {
        data["token_policies"] = json!([]);
    }
    if let (Some(order), Some(policies)) = (settings.get(POLICY_ORDER), data["token_policies"].as_array_mut()) {
        policies.sort_by_key(|policy| order.split(',').position(|name| policy == name));
    }
}

/// Adds the settings of [`update_limits`], as they are enforced.
pub(super) fn add_limits(data: &mut Value, settings: &Entry) {
    data["token_no_default_policy"] = settings.contains_key(NO_DEFAULT_POLICY).into();
    data["token_strictly_bind_ip"] = settings.contains_key(AuthMount::BIND_IP).into();
    data["token_explicit_max_ttl"] = (number(settings, AuthMount::EXPLICIT_MAX_MS) / 1000).into();
    data["token_type"] = settings.get(AuthMount::TOKEN_TYPE).map_or("default", String::as_str).into();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn no_policies_are_shown_until_some_are_set() {
        let grants = |policies: &[&str]| v1::Grants {
            policies: policies.iter().map(|name| (*name).to_owned()).collect(),
            ..v1::Grants::default()
        };
        let mut settings = Entry::new();
        let mut actual = Vec::new();
        for (body, policies) in [
            (json!({ "token_num_uses": 3 }), &[][..]),
            (json!({ "token_no_default_policy": true }), &["default"]),
            (json!({ "token_policies": "default", "token_num_uses": 0 }), &["default"]),
        ] {
            update(&Call::test_write(body).await, &grants(policies), &mut settings).unwrap();
            let mut shown = json!({ "token_policies": ["default"] });
            add_to(&mut shown, &settings);
            actual.push((
                shown["token_policies"].clone(),
                shown["token_num_uses"].clone(),
                shown["token_no_default_policy"].clone(),
            ));
        }
        let expected = [
            (json!([]), json!(3), json!(false)),
            (json!([]), json!(3), json!(true)),
            (json!(["default"]), json!(0), json!(true)),
        ];
        assert_eq!(actual, expected);
    }
}
