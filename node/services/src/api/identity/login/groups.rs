//! Reads a user's groups from their claims. Below feature level `PEOPLE_LEVEL`, this module also syncs their external groups,
//! with a separate command after the login.

use crate::authn::jwt::{JwtError, claim};
use crate::request::ServiceContext;
use node_core::status::Refused;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::entities::{EntitiesSystemCommand, EntityId, GroupSync};
use node_domain::command::SystemCommand;
use node_domain::identity::{Issuer, LoginFailure, ProviderAssertion};
use node_domain::ids::{Accessor, PrincipalName};
use node_domain::limits::{ENTITY_NAME_BYTES_MAX, LOGIN_GROUPS_MAX};
use node_domain::operation::ACL_LEVEL;
use node_domain::{Command, Rejection, State};
use proto::v1;
use serde_json::{Map, Value};
use std::time::Duration;
use uuid::Uuid;

/// How long the cluster may take to record the new memberships.
const TIMEOUT: Duration = Duration::from_secs(10);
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

impl ServiceContext {
    /// Updates the external groups after a login whose command could not carry the provider's statement.
    pub(super) async fn apply_pending(
        &self,
        login: &v1::LoginResponse,
        pending: Option<ProviderAssertion>,
    ) -> Result<(), Refused> {
        let (Some(token), Some(statement)) = (&login.details, pending) else { return Ok(()) };
        self.sync_groups(token, statement.alias_name, statement.attributes.groups).await
    }

    /// Makes the user of a new token a member of exactly those external groups of their provider whose aliases are in `groups`.
    ///
    /// # Errors
    /// If that cannot be recorded. The token must not be returned then, because it may have the policies of a group that the user has left.
    pub async fn sync_groups(
        &self,
        token: &v1::Token,
        alias_name: Option<String>,
        mut groups: Option<Vec<String>>,
    ) -> Result<(), Refused> {
        let view = self.view();
        if view.state.members().level() < ACL_LEVEL || !view.state.areas().entities.has_group_aliases() {
            return Ok(());
        }
        if let Some(groups) = &mut groups {
            // No alias has a longer name.
            groups.retain(|name| name.len() <= ENTITY_NAME_BYTES_MAX);
            if groups.len() > LOGIN_GROUPS_MAX {
                return Err(Rejection::Limit(format!("this user is in more than {LOGIN_GROUPS_MAX} groups")).into());
            }
        }
        let sync = GroupSync {
            principal: PrincipalName::parse(&token.principal).map_err(Rejection::from)?,
            token: Accessor::parse(&token.accessor).map_err(Rejection::from)?,
            alias_name,
            groups,
            ids: [(); 2].map(|()| EntityId(Uuid::new_v4().into_bytes())),
        };
        if view.state.plan_group_sync(&sync).is_ok_and(|changes| changes.is_empty()) {
            return Ok(());
        }
        let command =
            Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Entities(EntitiesSystemCommand::SyncGroups(sync)))));
        let (decided, _) = self.submit_system("login", command, TIMEOUT).await?;
        Ok(decided.answer.map(drop)?)
    }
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
