//! Converts administrative requests from and to their messages.

use crate::api::{convert, deny_rules, people, policy_rules};
use crate::request::{Caller, ServiceContext};
use node_domain::areas::administration::{AccessGrant, AdminRequest, Grantee, PolicyEdit, PolicyGrant, PolicyRemoval, Workload};
use node_domain::command::Expectation;
use node_domain::ids::{IdentityName, PolicyName};
use node_domain::{ObjectKind, Rejection, State};
use proto::v1::{self, admin_request::Kind};

/// Parses a grant.
///
/// # Errors
/// When a name is invalid.
pub fn parse_grant(message: &v1::GrantPoliciesRequest) -> Result<PolicyGrant, Rejection> {
    let policies = message.policies.iter().map(|name| PolicyName::parse(name)).collect::<Result<_, _>>()?;
    Ok(PolicyGrant { to: Grantee::parse(&message.grantee)?, policies, ttl_ms: message.ttl_ms })
}

/// Resolves `text` to a grantee in the form `KIND/NAME` if it is an alternative name of a person whom the caller may look up.
/// Otherwise returns `text` unchanged.
///
/// # Errors
/// If the name is ambiguous, or if users can choose it themselves.
pub async fn resolve_grantee(services: &ServiceContext, caller: &Caller, text: &str) -> Result<String, Rejection> {
    if let Some(group) = node_domain::areas::entities::group_name(text) {
        return Ok(Grantee::Group(group.to_owned()).to_string());
    }
    let name = match Grantee::parse(text) {
        Ok(Grantee::Entity(name)) if services.view().state.areas().entities.find(false, &name).is_none() => name,
        Err(_) if !text.is_empty() => text.strip_prefix("user/").unwrap_or(text).to_owned(),
        _ => return Ok(text.to_owned()),
    };
    let found = people::resolve(services, caller, |state| grantee_of_person(state, &name)).await;
    let view = services.view();
    let may_look_up =
        caller.token(&view).is_ok_and(|token| people::may_look_up(&view.state, &caller.access(&view, token), &name));
    if may_look_up && !matches!(found, Err(Rejection::NotFound { .. })) { found } else { Ok(text.to_owned()) }
}

/// The person's entity, which covers all their logins, or else their user.
fn grantee_of_person(state: &State, name: &str) -> Result<String, Rejection> {
    let person = state.person_to_trust(name)?;
    let entities = &state.areas().entities;
    if entities.find(true, name).is_some() {
        return Err(Rejection::invalid(format!("{name} names both a person and a group: write the grantee as KIND/NAME")));
    }
    let entity = person.entity.and_then(|id| entities.entry(id)).map(|entry| format!("entity/{}", entry.name()));
    let user = person.principals.iter().find(|login| !login.as_str().contains('/')).map(|login| format!("user/{login}"));
    entity.or(user).ok_or_else(|| Rejection::missing(ObjectKind::Entity, name))
}

/// Checks the deny rules of a proposed policy, and resolves the grantee of a proposal.
pub(super) async fn prepare(
    services: &ServiceContext,
    caller: &Caller,
    message: &v1::AdminRequest,
) -> Result<v1::AdminRequest, Rejection> {
    if let Some(Kind::PutPolicy(policy)) = &message.kind {
        let rules = policy_rules::parse(&policy.rules)?;
        deny_rules::check(services, caller, &PolicyName::parse(&policy.name)?, &rules).await?;
    }
    // A leader of the previous release could not decode the command.
    if matches!(message.kind, Some(Kind::Access(_))) {
        services.view().state.check_access_requests_supported()?;
    }
    let mut message = message.clone();
    // A delegation may name an entity that is yet to be created.
    if let Some(
        Kind::Grant(v1::GrantPoliciesRequest { grantee, .. })
        | Kind::RemovePolicies(v1::ProposedRemoval { grantee, .. })
        | Kind::Access(v1::ProposedAccess { grantee, .. }),
    ) = &mut message.kind
    {
        *grantee = resolve_grantee(services, caller, grantee).await?;
    }
    Ok(message)
}

/// Parses a request. An empty grantee in a grant or a request for access means `caller`.
pub(super) fn parse(message: &v1::AdminRequest, caller: Option<&Grantee>) -> Result<AdminRequest, Rejection> {
    match &message.kind {
        Some(Kind::Grant(message)) if message.grantee.is_empty() => {
            let grantee = caller.map(ToString::to_string).unwrap_or_default();
            parse_grant(&v1::GrantPoliciesRequest { grantee, ..message.clone() }).map(AdminRequest::Grant)
        }
        Some(Kind::Grant(message)) => parse_grant(message).map(AdminRequest::Grant),
        Some(Kind::Delegate(message)) => parse_grant(message).map(AdminRequest::Delegate),
        Some(Kind::Confirm(subject)) if subject.name.contains('/') => {
            Ok(AdminRequest::Admit { workload: Workload::parse(&subject.name)?, description: String::new() })
        }
        Some(Kind::Confirm(user)) => Ok(AdminRequest::Confirm(IdentityName::parse(&user.name)?)),
        Some(Kind::ConfirmIssuer(name)) => {
            let role = match name.strip_prefix("cert-role/") {
                Some(name) => Grantee::CertRole(IdentityName::parse(name)?),
                None => Grantee::Issuer(IdentityName::parse(name.strip_prefix("issuer/").unwrap_or(name))?),
            };
            Ok(AdminRequest::ConfirmProvider { role, description: String::new() })
        }
        Some(Kind::PutPolicy(policy)) => Ok(AdminRequest::Edit(PolicyEdit {
            name: PolicyName::parse(&policy.name)?,
            rules: Some(policy_rules::parse(&policy.rules)?),
            if_version: convert::expectation(policy.expect.as_ref())?.map(|expected| match expected {
                Expectation::Absent => 0,
                Expectation::Version(version) => version,
            }),
        })),
        Some(Kind::DeletePolicy(policy)) => {
            Ok(AdminRequest::Edit(PolicyEdit { name: PolicyName::parse(&policy.name)?, rules: None, if_version: None }))
        }
        Some(Kind::RemovePolicies(removal)) => Ok(AdminRequest::Remove(PolicyRemoval {
            from: Grantee::parse(&removal.grantee)?,
            policies: removal.policies.iter().map(|name| PolicyName::parse(name)).collect::<Result<_, _>>()?,
        })),
        Some(Kind::Access(access)) => {
            let to = match caller.filter(|_| access.grantee.is_empty()) {
                Some(own) => own.clone(),
                None => Grantee::parse(&access.grantee)?,
            };
            let environment = convert::environment(&access.environment)?;
            Ok(AdminRequest::Access(AccessGrant::new(to, environment, access.path.clone(), access.ttl_ms)))
        }
        None => Err(Rejection::invalid("admin needs one kind of request, such as grant or put_policy")),
    }
}

pub(super) fn to_proto(request: &AdminRequest) -> v1::AdminRequest {
    let convert_grant = |grant: &PolicyGrant| v1::GrantPoliciesRequest {
        grantee: grant.to.to_string(),
        policies: grant.policies.iter().map(ToString::to_string).collect(),
        ttl_ms: grant.ttl_ms,
    };
    let kind = match request {
        AdminRequest::Grant(grant) => Kind::Grant(convert_grant(grant)),
        AdminRequest::Delegate(grant) => Kind::Delegate(convert_grant(grant)),
        AdminRequest::Confirm(user) => Kind::Confirm(v1::ConfirmUserRequest { name: user.to_string() }),
        AdminRequest::Edit(PolicyEdit { name, rules: Some(rules), if_version }) => Kind::PutPolicy(v1::ProposedPolicy {
            name: name.to_string(),
            rules: rules.iter().map(policy_rules::rule_to_proto).collect(),
            expect: if_version.map(|version| v1::Expectation { kind: Some(v1::expectation::Kind::Version(version)) }),
        }),
        AdminRequest::Edit(edit) => Kind::DeletePolicy(v1::DeletePolicyRequest { name: edit.name.to_string() }),
        AdminRequest::Remove(removal) => Kind::RemovePolicies(v1::ProposedRemoval {
            grantee: removal.from.to_string(),
            policies: removal.policies.iter().map(ToString::to_string).collect(),
        }),
        AdminRequest::ConfirmProvider { role, .. } => Kind::ConfirmIssuer(role.to_string()),
        AdminRequest::Admit { workload, .. } => Kind::Confirm(v1::ConfirmUserRequest { name: workload.to_string() }),
        AdminRequest::Access(access) => Kind::Access(v1::ProposedAccess {
            grantee: access.grant.to.to_string(),
            environment: access.environment.to_string(),
            path: access.path.clone(),
            ttl_ms: access.grant.ttl_ms,
        }),
    };
    v1::AdminRequest { kind: Some(kind) }
}

/// What to append to a summary. The entity of a single sign-on user has a generated name, which tells an approver nothing.
pub(super) fn logins_of_entity(state: &State, request: &AdminRequest) -> String {
    let Some(Grantee::Entity(name)) = request.target() else { return String::new() };
    let entities = &state.areas().entities;
    let aliases = entities.find(false, &name).into_iter().flat_map(|entry| entities.aliases_of(entry.id));
    let logins: Vec<String> = aliases.flat_map(|(_, alias)| &alias.principals).map(|login| state.label(login)).collect();
    if logins.is_empty() { String::new() } else { format!("; that entity is {}", logins.join(", ")) }
}
