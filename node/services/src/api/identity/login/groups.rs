//! Reads a user's groups from their claims.

use crate::authn::jwt::{JwtError, claim};
use node_domain::State;
use node_domain::identity::{Issuer, LoginFailure};
use node_domain::limits::{ENTITY_NAME_BYTES_MAX, LOGIN_GROUPS_MAX};
use serde_json::{Map, Value};

const OVERAGE: &str = "was replaced by a link because the user is in too many groups (Entra ID's group overage): have the provider \
                       send only the groups that are assigned to the application";

/// The groups that a verified token lists. `None` if its issuer has no groups claim, or the claim is missing and `may_be_missing`: Keycloak and
/// Entra ID leave it out for a user without groups.
pub(super) fn from_claims(
    state: &State,
    issuer: &Issuer,
    claims: &Map<String, Value>,
    may_be_missing: bool,
) -> Result<Option<Vec<String>>, JwtError> {
    let Some(name) = state.identity().groups_claim(&issuer.name) else { return Ok(None) };
    let is_overage =
        claims.get("_claim_names").is_some_and(|names| names.get(name).is_some()) || claims.contains_key("hasgroups");
    let found = claim(claims, name).filter(|value| !value.is_null());
    if found.is_none() && may_be_missing && !is_overage && state.may_omit_groups(issuer) {
        return Ok(None);
    }
    let explain = |why| (LoginFailure::Claims, format!("the groups claim {name} {}", if is_overage { OVERAGE } else { why }));
    let mut groups = parse(found).map_err(explain)?;
    // No alias has a longer name.
    groups.retain(|name| name.len() <= ENTITY_NAME_BYTES_MAX);
    Ok(Some(groups))
}

/// A missing claim is an error, as in Vault. Providers leave it out for users with very many groups, one of which may deny something.
fn parse(value: Option<&Value>) -> Result<Vec<String>, &'static str> {
    let items = match value {
        None | Some(Value::Null) => return Err("is missing from the token"),
        Some(Value::Array(items)) => items.as_slice(),
        Some(single) => std::slice::from_ref(single),
    };
    if items.len() > LOGIN_GROUPS_MAX {
        return Err("lists too many groups");
    }
    items.iter().map(|item| item.as_str().map(str::to_owned).ok_or("must be a string or a list of strings")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_groups_claim_is_one_string_or_a_list_of_strings() {
        assert_eq!(parse(Some(&json!("ops, dev"))), Ok(vec!["ops, dev".to_owned()]));
        assert_eq!(parse(Some(&json!(["ops", "dev"]))), Ok(vec!["ops".to_owned(), "dev".to_owned()]));
        assert_eq!(parse(Some(&json!([]))), Ok(Vec::new()));
        assert!(parse(None).is_err());
        for wrong in [json!(null), json!(7), json!(["ops", 7]), json!({ "ops": true }), json!(vec!["a"; LOGIN_GROUPS_MAX + 1])] {
            assert!(parse(Some(&wrong)).is_err(), "{wrong}");
        }
    }
}
