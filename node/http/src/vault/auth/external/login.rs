//! JWT, Kubernetes and certificate logins, and the final step that they share with OIDC and AWS logins.

use super::{MOUNTS, ROLES, alias_names, certificates, role_names};
use crate::vault::auth::entities::link_entity;
use crate::vault::auth::{Mount, auth_reply, login_error};
use crate::vault::call::Call;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::{Vault, client};
use node_domain::auth_type::AuthType;
use node_domain::identity::Issuer;
use node_domain::ids::IdentityName;
use node_domain::token::Login;
use node_services::authn::jwt::{claim, unverified_claims};
use proto::v1;
use serde_json::{Map, Value, json};

/// The error for every rejected JWT. Clients match on parts of this text.
const INVALID_JWT: &str = "login failed: error validating token: error verifying token signature: no known key successfully validated the token \
                            signature, or its claims are not those of the role";

pub(super) async fn log_in(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    let mut login = client!(call.requester(), login_client::LoginClient);
    let role = call.text("role")?.or(call.text("name")?).filter(|role| !role.is_empty());
    let role = role.or_else(|| default_role(vault, mount)).unwrap_or_default();
    let mut claims = Map::new();
    let response = if mount.kind == AuthType::Cert {
        let role = if role.is_empty() { String::new() } else { mount.identity(&mount.stored_name(&role)) };
        login.certificate(v1::LoginCertificateRequest { role }).await
    } else {
        let issuer = resolve_issuer(vault, mount, &role);
        if is_oidc_issuer(vault, &issuer) {
            return Err(Refusal::invalid("role with oidc role_type is not allowed"));
        }
        let missing = if mount.kind == AuthType::Kubernetes { "missing jwt" } else { "missing token" };
        let jwt = call.nonempty_text("jwt")?.ok_or_else(|| Refusal::invalid(missing))?;
        claims = unverified_claims(&jwt);
        login.jwt(v1::LoginJwtRequest { issuer, jwt }).await
    };
    let response = response.map_err(|status| {
        let why = match mount.kind {
            AuthType::Cert => certificates::error_message(status.message()),
            AuthType::Kubernetes => status.message().to_owned(),
            _ => INVALID_JWT.to_owned(),
        };
        login_error(status, &why)
    })?;
    finish_login(vault, call, response.into_inner(), &claims, &role).await
}

fn is_oidc_issuer(vault: &Vault, issuer: &str) -> bool {
    let view = vault.services.view();
    IdentityName::parse(issuer).is_ok_and(|name| view.state.identity().issuer(&name).is_some_and(Issuer::is_oidc_only))
}

/// Returns the role for logins that name none.
pub(super) fn default_role(vault: &Vault, mount: &Mount<'_>) -> Option<String> {
    vault.entry(MOUNTS, mount.path)?.remove("default_role")
}

/// Links a successful login to its entity, and builds the response. `claims` is empty for a certificate login.
pub(super) async fn finish_login(
    vault: &Vault,
    call: &Call,
    response: v1::LoginResponse,
    claims: &Map<String, Value>,
    role: &str,
) -> Result<Reply, Refusal> {
    let token = response.details.unwrap_or_default();
    let mounts = vault.token_auth_mounts(&token);
    let view = vault.services.view();
    let issuer = alias_names::token_issuer(&view.state, &token);
    // `holdfast issuer` can replace a role's issuer with another one, whose user names must not become aliases at this mount.
    let role_entry = |role: &str| {
        let (path, _) = role.rsplit_once('/')?;
        let mount = Mount::new(path, mounts.get(path)?)?;
        let belongs_to_mount =
            mount.kind == AuthType::Cert || issuer.is_some_and(|issuer| view.state.is_issuer_of(&mount.accessor(), issuer));
        vault.entry(ROLES, role).filter(|_| belongs_to_mount)
    };
    let (mount, name) = alias_names::login_alias(role_entry, &mounts, &token, claims);
    link_entity(vault, &mount, &token, &name).await?;
    let mut metadata = mapped_claims(vault, call, issuer, claims).await.unwrap_or_default();
    if mount.kind == AuthType::Kubernetes {
        for (key, path) in [("name", "serviceaccount/name"), ("namespace", "namespace"), ("uid", "serviceaccount/uid")] {
            let value = claim(claims, &format!("/kubernetes.io/{path}")).cloned();
            metadata.extend(value.map(|value| (format!("service_account_{key}"), value)));
        }
    }
    if mount.kind == AuthType::Aws {
        metadata.extend(claims.clone());
    }
    metadata.insert("role".to_owned(), json!(role));
    Ok(auth_reply(vault, &response.token, &token, metadata.into(), call.now))
}

/// The claims that the role's `claim_mappings` names, under their metadata keys.
async fn mapped_claims(
    vault: &Vault,
    call: &Call,
    issuer: Option<&Issuer>,
    claims: &Map<String, Value>,
) -> Option<Map<String, Value>> {
    let view = vault.services.view();
    let mount = view.state.auth_mount(Login::Jwt, issuer.filter(|_| !claims.is_empty())?.name.as_str())?;
    let role = call.with_body(vault.services.read_config(&view, &mount.role_entry).await.ok()??);
    let mapped = role.text_map("claim_mappings").ok()?.into_iter().filter_map(|(name, key)| {
        let value = claim(claims, &name)?;
        Some((key, value.as_str().map_or_else(|| value.to_string(), str::to_owned).into()))
    });
    Some(mapped.collect())
}

/// Returns the issuer for a role. Falls back to an issuer named like the role or the mount's type, and then to the only JWT
/// issuer, if there is exactly one.
fn resolve_issuer(vault: &Vault, mount: &Mount<'_>, role: &str) -> String {
    let view = vault.services.view();
    let identity = view.state.identity();
    let role_issuer = mount.identity(&role_names::stored_name(vault, mount, role));
    let named = [role_issuer.as_str(), role, mount.kind.word()]
        .into_iter()
        .find(|name| IdentityName::parse(name).is_ok_and(|name| identity.issuer(&name).is_some()));
    let mut all = identity.issuers().filter(|issuer| !issuer.is_interactive() && !issuer.is_aws_iam());
    let only = || all.next().filter(|_| all.next().is_none()).map(|issuer| issuer.name.to_string());
    named.map(str::to_owned).or_else(only).unwrap_or(role_issuer)
}
