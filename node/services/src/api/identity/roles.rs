//! The gRPC services `CertRoles` and `Issuers`, which define the external identities that may log in.

use super::{ci_issuers, grants_to_proto, identity, parse_grants};
use crate::api::{convert, warnings};
use crate::authn::jwks;
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use node_core::status::Refused;
use node_domain::identity::{
    AWS_IAM_KEYS, CertRole, IdentityCommand, IdentityState, Issuer, IssuerKeys, NameGlob, OWN_KEYS, RoleUpdate,
};
use node_domain::ids::{IdentityName, Stamp};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection, limits};
use proto::v1;
use std::sync::Arc;

pub(crate) struct CertRolesService(pub(crate) Arc<ServiceContext>);

pub(crate) struct IssuersService(pub(crate) Arc<ServiceContext>);

pub(crate) fn role_to_proto(role: &CertRole) -> v1::CertRole {
    v1::CertRole {
        name: role.name.to_string(),
        san_globs: role.names().map(ToString::to_string).collect(),
        common_names: role.common_names.clone(),
        grants: Some(grants_to_proto(&role.grants)),
        updated_at_ms: role.updated.as_ms(),
        warnings: role.warnings(),
    }
}

pub(crate) fn issuer_to_proto(issuer: &Issuer, identity: &IdentityState) -> v1::Issuer {
    let keys = match &issuer.keys {
        IssuerKeys::Inline(json) => v1::issuer::Keys::Jwks(json.clone()),
        IssuerKeys::Url(url) => v1::issuer::Keys::JwksUrl(url.clone()),
    };
    v1::Issuer {
        name: issuer.name.to_string(),
        url: issuer.url.clone(),
        audience: issuer.audience.clone(),
        keys: Some(keys),
        bound_claims: issuer.bound_claims.clone(),
        grants: Some(grants_to_proto(&issuer.grants)),
        updated_at_ms: issuer.updated.as_ms(),
        any_subject: issuer.admits_anyone(),
        warnings: issuer.warnings(),
        groups_claim: identity.groups_claim(&issuer.name).unwrap_or_default().to_owned(),
    }
}

/// Parses the issuer in a request.
///
/// # Errors
/// If a field is invalid, or no bound claim restricts who may log in and `any_subject` is not set.
pub fn parse_issuer(message: &v1::Issuer) -> Result<Issuer, Rejection> {
    let unusable = |cause: String| Rejection::invalid(format!("the key set of the issuer: {cause}"));
    let keys = match message.keys.as_ref().ok_or_else(|| unusable("it is missing".into()))? {
        v1::issuer::Keys::Jwks(json) => {
            check_size(json, limits::KEY_SET_BYTES_MAX)?;
            jwks::parse(json.as_bytes()).map_err(unusable)?;
            IssuerKeys::Inline(json.clone())
        }
        v1::issuer::Keys::JwksUrl(url) => {
            check_size(url, limits::TEXT_BYTES_MAX)?;
            if url != OWN_KEYS && url != AWS_IAM_KEYS {
                jwks::check_address(url).map_err(unusable)?;
            }
            IssuerKeys::Url(url.clone())
        }
    };
    let issuer = Issuer {
        name: IdentityName::parse(&message.name)?,
        url: message.url.clone(),
        audience: message.audience.clone(),
        keys,
        bound_claims: message.bound_claims.clone(),
        grants: parse_grants(message.grants.as_ref())?,
        version: 0,
        updated: Stamp(0),
    };
    if issuer.admits_anyone() && !message.any_subject {
        return Err(Rejection::invalid(
            "no bound claim restricts who may log in, so anyone with a token from the issuer could: bind a claim (--bound-claim \
             repository=org/app, or sub=…), or allow everyone explicitly (--any-subject)",
        ));
    }
    Ok(issuer)
}

/// The change that writes an issuer, with a groups claim unless that is empty.
#[must_use]
pub fn issuer_update(issuer: Issuer, groups_claim: &str) -> RoleUpdate {
    if groups_claim.is_empty() {
        return RoleUpdate::Issuer(issuer);
    }
    RoleUpdate::IssuerWithGroups { issuer, groups_claim: groups_claim.to_owned() }
}

/// Limits the size of a key set or its URL before it is parsed.
fn check_size(keys: &str, max: usize) -> Result<(), Rejection> {
    if keys.len() > max {
        return Err(Rejection::invalid(format!("a key set (JWKS) or its URL must have 1 to {max} bytes")));
    }
    Ok(())
}

served! { cert_roles_server::CertRoles for CertRolesService }

impl CertRolesService {
    async fn put(&self, call: Call<v1::CertRole>) -> Reply<v1::CertRole> {
        let (caller, message) = self.0.receive_change(call, Operation::CertRolePut);
        let parse = || {
            let count = message.san_globs.len() + message.common_names.len();
            convert::check_count("names", count, limits::CERTIFICATE_NAMES_MAX)?;
            Ok::<_, Rejection>(identity(IdentityCommand::PutCertRole {
                name: IdentityName::parse(&message.name)?,
                names: NameGlob::parse_all(&message.san_globs)?,
                common_names: message.common_names.clone(),
                grants: parse_grants(message.grants.as_ref())?,
            }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        warnings::check_grants(&caller, message.grants.as_ref());
        let name = IdentityName::parse(&message.name).ok();
        let role = name.and_then(|name| done.view.state.identity().cert_role(&name).map(role_to_proto));
        role.ok_or_else(|| Refused::not_found("the certificate role was deleted meanwhile"))
    }

    async fn list(&self, call: Call<v1::ListCertRolesRequest>) -> Reply<v1::ListCertRolesResponse> {
        let (caller, message) = self.0.receive(call, Operation::CertRoleList);
        let command = Ok(identity(IdentityCommand::ListCertRoles));
        let done = self.0.submit(&caller, &message, command).await?;
        Ok(v1::ListCertRolesResponse { roles: done.view.state.identity().cert_roles().map(role_to_proto).collect() })
    }

    async fn delete(&self, call: Call<v1::CertRoleRequest>) -> Reply<v1::CertRoleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::CertRoleDelete);
        let parsed = IdentityName::parse(&message.name).map(|name| identity(IdentityCommand::DeleteCertRole { name }));
        let done = self.0.submit(&caller, &message, parsed.map_err(Rejection::from)).await?;
        Ok(v1::CertRoleResponse { index: done.index })
    }
}

served! { issuers_server::Issuers for IssuersService }

impl IssuersService {
    async fn put(&self, call: Call<v1::Issuer>) -> Reply<v1::Issuer> {
        let (caller, message) = self.0.receive_change(call, Operation::IssuerPut);
        let command = self.put_command(&caller, &message);
        let done = self.0.submit(&caller, &message, command).await?;
        for (name, _) in message.bound_claims.iter().filter(|(_, value)| value.contains('*') && !value.starts_with("glob:[")) {
            caller.warn(format!(
                "the * in the claim {name} matches only a *; for a pattern, write glob:[\"PATTERN\"] or give --glob"
            ));
        }
        warnings::check_grants(&caller, message.grants.as_ref());
        let identities = done.view.state.identity();
        let name = IdentityName::parse(&message.name).ok();
        let issuer = name.and_then(|name| identities.issuer(&name).map(|issuer| issuer_to_proto(issuer, identities)));
        issuer.ok_or_else(|| Refused::not_found("the issuer was deleted meanwhile"))
    }

    fn put_command(&self, caller: &Caller, message: &v1::Issuer) -> Result<Command, Rejection> {
        let issuer = parse_issuer(message)?;
        let view = self.0.view();
        let checked = ci_issuers::check_branches(&issuer, view.state.identity().issuer(&issuer.name));
        let command = identity(issuer_update(issuer, &message.groups_claim).into_revoking_command());
        match checked {
            // The refusal depends on the stored issuer, so a caller who may not change that gets only the leader's denial.
            Err(rejection) if self.0.predict_rejection(caller, &command).is_none() => Err(rejection),
            _ => Ok(command),
        }
    }

    async fn list(&self, call: Call<v1::ListIssuersRequest>) -> Reply<v1::ListIssuersResponse> {
        let (caller, message) = self.0.receive(call, Operation::IssuerList);
        let command = Ok(identity(IdentityCommand::ListIssuers));
        let done = self.0.submit(&caller, &message, command).await?;
        let identities = done.view.state.identity();
        Ok(v1::ListIssuersResponse { issuers: identities.issuers().map(|issuer| issuer_to_proto(issuer, identities)).collect() })
    }

    async fn delete(&self, call: Call<v1::IssuerRequest>) -> Reply<v1::IssuerResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::IssuerDelete);
        let parsed = IdentityName::parse(&message.name).map(|name| identity(IdentityCommand::DeleteIssuer { name }));
        let done = self.0.submit(&caller, &message, parsed.map_err(Rejection::from)).await?;
        Ok(v1::IssuerResponse { index: done.index })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_issuer_that_binds_nobody_is_refused_unless_everybody_may_come_in() {
        let asked = |any_subject, claims: &[&str]| {
            let key = r#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;
            let bound_claims = claims.iter().map(|claim| ((*claim).to_owned(), "holdfast".to_owned())).collect();
            parse_issuer(&v1::Issuer {
                name: "github".into(),
                url: "https://issuer".into(),
                audience: "holdfast".into(),
                keys: Some(v1::issuer::Keys::Jwks(key.into())),
                bound_claims,
                grants: Some(v1::Grants { policies: vec!["reader".into()], ttl_ms: 1000, ..Default::default() }),
                any_subject,
                ..Default::default()
            })
        };
        for nobody in [&[][..], &["aud"]] {
            let refused = asked(false, nobody).unwrap_err().to_string();
            assert!(refused.contains("--bound-claim") && refused.contains("--any-subject"), "{refused}");
            assert!(issuer_to_proto(&asked(true, nobody).unwrap(), &IdentityState::default()).any_subject);
        }
        assert!(!issuer_to_proto(&asked(false, &["repository"]).unwrap(), &IdentityState::default()).any_subject);
    }
}
