//! Converts between Holdfast's login grants and the token parameters of Vault's roles and users.

use super::ROOT;
use super::lifetimes::Lifetimes;
use crate::vault::call::Call;
use crate::vault::reply::{Refusal, Reply};
use node_domain::identity::Grants;
use node_services::api::identity;
use proto::v1;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Parses the policies and networks in a request. Omitted values are taken from `before`.
pub(super) fn parse_grants(call: &Call, before: Option<&Grants>) -> Result<v1::Grants, Refusal> {
    let before = before.map(identity::grants_to_proto).unwrap_or_default();
    Ok(v1::Grants {
        policies: parse_policies(call, &["token_policies", "policies"])?.unwrap_or(before.policies),
        networks: parse_networks(call)?.unwrap_or(before.networks),
        ..before
    })
}

/// Returns the grants, including lifetimes, of a role whose complete settings are in `role`.
pub(super) fn role_grants(role: &Call) -> Result<v1::Grants, Refusal> {
    let mut grants = parse_grants(role, None)?;
    Lifetimes::default().merge(role)?.apply(&mut grants, period_ms(role)?.unwrap_or(0));
    Ok(grants)
}

/// Returns the token settings in `role` for a read, as they were written.
pub(super) fn token_fields(role: &Call) -> Result<Value, Refusal> {
    let mut data = grants_to_json(&parse_grants(role, None)?);
    Lifetimes::default().merge(role)?.add_to(&mut data);
    data["token_period"] = (period_ms(role)?.unwrap_or(0) / 1000).into();
    data["token_num_uses"] = role.number("token_num_uses")?.unwrap_or(0).into();
    Ok(data)
}

/// Parses the policies in the first of these parameters that is set. `root` replaces all others.
pub(super) fn parse_policies(call: &Call, names: &[&str]) -> Result<Option<Vec<String>>, Refusal> {
    for name in names {
        if let Some(mut policies) = call.texts(name)? {
            if policies.iter().any(|policy| policy == ROOT) {
                policies = vec![ROOT.to_owned()];
            }
            return Ok(Some(policies));
        }
    }
    Ok(None)
}

/// Parses the bound CIDRs of a role or user, or returns `None` if the request leaves them unchanged. An empty token list clears
/// them; an empty secret id list is ignored.
pub(super) fn parse_networks(call: &Call) -> Result<Option<Vec<String>>, Refusal> {
    // The second name of each pair is deprecated.
    let parameter = |names: [&str; 2]| Ok::<_, Refusal>(call.texts(names[0])?.or(call.texts(names[1])?));
    let token_cidrs = parameter(["token_bound_cidrs", "bound_cidrs"])?;
    let secret_id_cidrs = parameter(["secret_id_bound_cidrs", "bound_cidr_list"])?.filter(|networks| !networks.is_empty());
    match (token_cidrs, secret_id_cidrs) {
        (Some(first), Some(second)) if !first.is_empty() && first != second => {
            Err(Refusal::invalid("token_bound_cidrs and secret_id_bound_cidrs are the same in Holdfast: name them once"))
        }
        (token_cidrs, secret_id_cidrs) => Ok(secret_id_cidrs.or(token_cidrs)),
    }
}

/// Parses the renewal period of periodic tokens. 0 means no period.
pub(super) fn period_ms(call: &Call) -> Result<Option<u64>, Refusal> {
    Ok(call.duration_ms("token_period")?.or(call.duration_ms("period")?))
}

/// Builds the response to a write of a role or user.
pub(super) fn write_reply(call: &Call) -> Result<Reply, Refusal> {
    let has_period = period_ms(call)?.is_some_and(|ms| ms > 0);
    let warning = has_period.then(|| "periodic tokens also expire after 32 days: the client must then log in again".to_owned());
    Ok(Reply::done(warning.into_iter().collect()))
}

/// Whether the requested grants equal the existing ones.
pub(super) fn is_unchanged(existing: &Grants, wanted: &v1::Grants) -> bool {
    let Ok(wanted) = identity::parse_grants(Some(wanted)) else { return false };
    // The order of networks makes no difference.
    let networks = |grants: &Grants| grants.networks.iter().copied().collect::<BTreeSet<_>>();
    networks(existing) == networks(&wanted) && *existing == Grants { networks: existing.networks.clone(), ..wanted }
}

/// Converts grants to Vault's token fields, without their [`Lifetimes`].
pub(super) fn grants_to_json(grants: &v1::Grants) -> Value {
    json!({
        "token_bound_cidrs": grants.networks.iter().map(|network| plain_address(network)).collect::<Vec<_>>(),
        "token_explicit_max_ttl": 0,
        "token_no_default_policy": false,
        "token_num_uses": 0,
        "token_period": 0,
        "token_policies": grants.policies,
        "token_strictly_bind_ip": false,
        "token_type": "default",
    })
}

/// Strips the prefix length from a single address, as Vault does in `token_bound_cidrs`.
fn plain_address(network: &str) -> &str {
    network.strip_suffix(if network.contains(':') { "/128" } else { "/32" }).unwrap_or(network)
}

/// Copies non-empty settings to their deprecated names. `names` has `(deprecated, current)` pairs.
pub(super) fn add_old_names(data: &mut Value, names: impl IntoIterator<Item = (&'static str, &'static str)>) {
    for (old, name) in names {
        let value = data[name].clone();
        if value != 0 && value != json!([]) {
            data[old] = value;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_services::api::convert;

    #[test]
    fn a_single_address_is_shown_without_its_prefix() {
        let shown = ["192.0.2.1/32", "10.0.0.0/8", "::1/128", "2001:db8::/32"].map(plain_address);
        assert_eq!(shown, ["192.0.2.1", "10.0.0.0/8", "::1", "2001:db8::/32"]);
    }

    #[test]
    fn the_same_grants_in_other_words_are_given_already() {
        let texts = |texts: [&str; 2]| texts.map(str::to_owned).to_vec();
        let known = Grants {
            policies: convert::policies(&texts(["app", "other"])).unwrap(),
            networks: convert::networks(&texts(["10.0.0.0/8", "192.0.2.1/32"])).unwrap(),
            ..Default::default()
        };
        let policies = texts(["other", "app"]);
        let networks = texts(["192.0.2.1", "10.0.0.0/8"]);
        let wanted = v1::Grants { policies, networks, ..Default::default() };
        assert!(is_unchanged(&known, &wanted));
        assert!(!is_unchanged(&known, &v1::Grants { networks: Vec::new(), ..wanted.clone() }));
        assert!(!is_unchanged(&known, &v1::Grants { ttl_ms: 1, ..wanted }));
    }
}
