//! Converts administrative requests from and to their messages.

use node_domain::Rejection;
use node_domain::areas::administration::{AdminRequest, Grantee, PolicyGrant};
use node_domain::ids::{IdentityName, PolicyName};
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
