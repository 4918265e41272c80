//! Converts administrative requests from and to their messages.

use node_domain::areas::administration::{AdminRequest, Grantee, PolicyGrant};
use node_domain::ids::{IdentityName, PolicyName};
use node_domain::{Rejection, State};
use proto::v1::{self, admin_request::Kind};

/// Parses a grant.
///
/// # Errors
/// When a name is invalid.
pub fn grant(message: &v1::GrantPoliciesRequest) -> Result<PolicyGrant, Rejection> {
    let policies = message.policies.iter().map(|name| PolicyName::parse(name)).collect::<Result<_, _>>()?;
    Ok(PolicyGrant { to: Grantee::parse(&message.grantee)?, policies, ttl_ms: message.ttl_ms })
}

/// `own` is the caller, whom an empty grantee means.
pub(super) fn parse(message: &v1::AdminRequest, own: Option<&Grantee>) -> Result<AdminRequest, Rejection> {
    match &message.kind {
        Some(Kind::Grant(message)) if message.grantee.is_empty() => {
            let grantee = own.map(ToString::to_string).unwrap_or_default();
            grant(&v1::GrantPoliciesRequest { grantee, ..message.clone() }).map(AdminRequest::Grant)
        }
        Some(Kind::Grant(message)) => grant(message).map(AdminRequest::Grant),
        Some(Kind::Delegate(message)) => grant(message).map(AdminRequest::Delegate),
        Some(Kind::Confirm(user)) => Ok(AdminRequest::Confirm(IdentityName::parse(&user.name)?)),
        None => Err(Rejection::invalid("admin needs one of grant, delegate and confirm")),
    }
}

pub(super) fn message(request: &AdminRequest) -> v1::AdminRequest {
    let of_grant = |grant: &PolicyGrant| v1::GrantPoliciesRequest {
        grantee: grant.to.to_string(),
        policies: grant.policies.iter().map(ToString::to_string).collect(),
        ttl_ms: grant.ttl_ms,
    };
    let kind = match request {
        AdminRequest::Grant(grant) => Kind::Grant(of_grant(grant)),
        AdminRequest::Delegate(grant) => Kind::Delegate(of_grant(grant)),
        AdminRequest::Confirm(user) => Kind::Confirm(v1::ConfirmUserRequest { name: user.to_string() }),
    };
    v1::AdminRequest { kind: Some(kind) }
}

/// What to append to a summary. The entity of a single sign-on user has a generated name, which tells an approver nothing.
pub(super) fn logins_of_entity(state: &State, request: &AdminRequest) -> String {
    let Some(Grantee::Entity(name)) = request.grant().map(|grant| &grant.to) else { return String::new() };
    let entities = &state.areas().entities;
    let aliases = entities.named(false, name).into_iter().flat_map(|entry| entities.aliases_of(entry.id));
    let logins: Vec<String> = aliases.flat_map(|(_, alias)| &alias.principals).map(|login| state.label(login)).collect();
    if logins.is_empty() { String::new() } else { format!("; that entity is {}", logins.join(", ")) }
}
