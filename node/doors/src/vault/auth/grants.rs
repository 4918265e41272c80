//! What a login gives: how clients of Vault write it in roles and users, and how they are shown it.

use super::ROOT;
use crate::vault::answer::{Answer, Refusal};
use crate::vault::call::Call;
use crate::vault::mounts::LEASE_SECONDS;
use node_domain::identity::Grants;
use node_services::api::identity;
use proto::v1;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// What a login gives, as a client says it. What the client leaves out stays as it was `before`.
pub(super) fn grants(call: &Call, before: Option<&Grants>) -> Result<v1::Grants, Refusal> {
    let before = before.map(identity::show_grants).unwrap_or_default();
    let networks = named_networks(call)?;
    let longest_ms = LEASE_SECONDS * 1000;
    let span = |names: [&str; 2], before_ms: u64| {
        let said = call.span_ms(names[0])?.or(call.span_ms(names[1])?);
        Ok::<_, Refusal>(match said.unwrap_or(before_ms) {
            0 => longest_ms,
            ms => ms.min(longest_ms),
        })
    };
    let ttl_ms_max = span(["token_max_ttl", "max_ttl"], before.ttl_ms_max)?;
    let explicit_ms = call.span_ms("token_explicit_max_ttl")?.filter(|ms| *ms > 0);
    let is_max_said = call.field("token_max_ttl").is_some() || call.field("max_ttl").is_some();
    if !is_max_said && explicit_ms.is_some_and(|ms| ms.min(longest_ms) > ttl_ms_max) {
        return Err(Refusal::bad("token_explicit_max_ttl and token_max_ttl are the same in Holdfast: name token_max_ttl, too"));
    }
    let ttl_ms_max = explicit_ms.map_or(ttl_ms_max, |ms| ms.min(ttl_ms_max));
    let ttl_ms = span(["token_ttl", "ttl"], before.ttl_ms)?.min(ttl_ms_max);
    Ok(v1::Grants {
        policies: named_policies(call, &["token_policies", "policies"])?.unwrap_or(before.policies),
        ttl_ms,
        ttl_ms_max,
        networks: networks.unwrap_or(before.networks),
        ..before
    })
}

/// The policies that a client names.
pub(super) fn named_policies(call: &Call, names: &[&str]) -> Result<Option<Vec<String>>, Refusal> {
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

/// The networks that a client names for a role or user, where it does. None at all are meant where those of tokens are empty: an empty list for
/// secret ids says nothing of tokens.
pub(super) fn named_networks(call: &Call) -> Result<Option<Vec<String>>, Refusal> {
    // The second of each are what older clients call them.
    let said = |names: [&str; 2]| Ok::<_, Refusal>(call.texts(names[0])?.or(call.texts(names[1])?));
    let of_tokens = said(["token_bound_cidrs", "bound_cidrs"])?;
    let of_secret_ids = said(["secret_id_bound_cidrs", "bound_cidr_list"])?.filter(|networks| !networks.is_empty());
    match (of_tokens, of_secret_ids) {
        (Some(one), Some(other)) if !one.is_empty() && one != other => {
            Err(Refusal::bad("token_bound_cidrs and secret_id_bound_cidrs are the same in Holdfast: name them once"))
        }
        (of_tokens, of_secret_ids) => Ok(of_secret_ids.or(of_tokens)),
    }
}

/// Refuses a maximum number of requests for each token. Only tokens of machines and users can have one.
pub(super) fn check_uncounted(call: &Call) -> Result<(), Refusal> {
    if call.number("token_num_uses")?.is_some_and(|uses| uses > 0) {
        return Err(Refusal::bad("token_num_uses is supported only for AppRole and userpass: use a short token_max_ttl instead"));
    }
    Ok(())
}

/// The period in which tokens of a login have to be renewed, where the request has one. 0 stands for no period.
pub(super) fn period_ms(call: &Call) -> Result<Option<u64>, Refusal> {
    Ok(call.span_ms("token_period")?.or(call.span_ms("period")?))
}

/// Lets tokens of a login last for the maximum time, if they are renewed in each period. A period of 0 changes nothing.
pub(super) fn renewed_each(grants: &mut v1::Grants, period_ms: u64) {
    let longest_ms = LEASE_SECONDS * 1000;
    if period_ms > 0 {
        (grants.ttl_ms, grants.ttl_ms_max) = (period_ms.min(longest_ms), longest_ms);
    }
}

/// The answer to whoever has written a role or user.
pub(super) fn written(call: &Call) -> Result<Answer, Refusal> {
    let has_period = period_ms(call)?.is_some_and(|ms| ms > 0);
    let warning = has_period.then(|| "periodic tokens also expire after 32 days: the client must then log in again".to_owned());
    Ok(Answer::done(warning.into_iter().collect()))
}

/// Whether a login gives exactly this already. To set it again would end the tokens of all who are logged in.
pub(super) fn is_given(known: &Grants, wanted: &v1::Grants) -> bool {
    let Ok(wanted) = identity::grants(Some(wanted)) else { return false };
    // The order of networks makes no difference.
    let networks = |grants: &Grants| grants.networks.iter().copied().collect::<BTreeSet<_>>();
    networks(known) == networks(&wanted) && *known == Grants { networks: known.networks.clone(), ..wanted }
}

/// What a login gives, as Vault shows it.
pub(super) fn show_grants(grants: &v1::Grants) -> Value {
    let seconds = |ms: u64| if ms == LEASE_SECONDS * 1000 { 0 } else { ms / 1000 };
    json!({
        "token_bound_cidrs": grants.networks.iter().map(|network| plain_address(network)).collect::<Vec<_>>(),
        "token_explicit_max_ttl": 0,
        "token_max_ttl": seconds(grants.ttl_ms_max),
        "token_no_default_policy": false,
        "token_num_uses": 0,
        "token_period": 0,
        "token_policies": grants.policies,
        "token_strictly_bind_ip": false,
        "token_ttl": seconds(grants.ttl_ms),
        "token_type": "default",
    })
}

/// A network without its prefix where that is a single address, as Vault shows those of tokens.
fn plain_address(network: &str) -> &str {
    network.strip_suffix(if network.contains(':') { "/128" } else { "/32" }).unwrap_or(network)
}

/// Adds settings under older names. `names` has pairs of an older name and the current one.
pub(super) fn show_as_older(shown: &mut Value, names: impl IntoIterator<Item = (&'static str, &'static str)>) {
    for (old, name) in names {
        let value = shown[name].clone();
        if value != 0 && value != json!([]) {
            shown[old] = value;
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
        let (policies, networks) = (texts(["other", "app"]), texts(["192.0.2.1", "10.0.0.0/8"]));
        let wanted = v1::Grants { policies, networks, ..Default::default() };
        assert!(is_given(&known, &wanted));
        assert!(!is_given(&known, &v1::Grants { networks: Vec::new(), ..wanted.clone() }));
        assert!(!is_given(&known, &v1::Grants { ttl_ms: 1, ..wanted }));
    }
}
