//! Logging in by a signed token or a client certificate, and what everybody is answered whom others vouch for.

use super::{MOUNTS, ROLES, alias_names, certificates, role_names};
use crate::vault::auth::entities::meet;
use crate::vault::auth::{AWS, Mount, granted, not_logged_in};
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::{Vault, client};
use node_domain::identity::Issuer;
use node_domain::ids::IdentityName;
use node_domain::token::Login;
use node_services::authn::jwt::{claim, said};
use proto::v1;
use serde_json::{Map, Value, json};

/// What everybody is told whose token does not let him in. Clients look for some of these words.
const NOT_BY_TOKEN: &str = "login failed: error validating token: error verifying token signature: no known key successfully validated the token \
                            signature, or its claims are not those of the role";

pub(super) async fn log_in(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Answer, Refusal> {
    let mut login = client!(call.asker(), login_client::LoginClient);
    let role = call.text("role")?.or(call.text("name")?).filter(|role| !role.is_empty());
    let role = role.or_else(|| usual_role(vault, mount)).unwrap_or_default();
    let mut claims = Map::new();
    let made = if mount.kind == "cert" {
        let role = if role.is_empty() { String::new() } else { mount.identity(&mount.stored_name(&role)) };
        login.certificate(v1::LoginCertificateRequest { role }).await
    } else {
        let issuer = issuer(vault, mount, &role);
        if is_of_browser(vault, &issuer) {
            return Err(Refusal::bad("role with oidc role_type is not allowed"));
        }
        let missing = if mount.kind == "kubernetes" { "missing jwt" } else { "missing token" };
        let jwt = call.nonempty_text("jwt")?.ok_or_else(|| Refusal::bad(missing))?;
        claims = said(&jwt);
        login.jwt(v1::LoginJwtRequest { issuer, jwt }).await
    };
    let made = made.map_err(|status| {
        let why = match mount.kind {
            "cert" => certificates::refused(status.message()),
            "kubernetes" => status.message().to_owned(),
            _ => NOT_BY_TOKEN.to_owned(),
        };
        not_logged_in(status, &why)
    })?;
    let_in(vault, call, made.into_inner(), &claims, &role).await
}

fn is_of_browser(vault: &Vault, issuer: &str) -> bool {
    let view = vault.door.view();
    IdentityName::parse(issuer).is_ok_and(|name| view.state.identity().issuer(&name).is_some_and(Issuer::is_of_browser))
}

/// The role of logins that name none.
pub(super) fn usual_role(vault: &Vault, mount: &Mount<'_>) -> Option<String> {
    vault.shelved(MOUNTS, mount.path)?.remove("default_role")
}

/// The answer to somebody who has logged in by this role. `claims` are what his issuer says of him; there are none where a certificate does.
pub(super) async fn let_in(
    vault: &Vault,
    call: &Call,
    made: v1::LoginResponse,
    claims: &Map<String, Value>,
    role: &str,
) -> Result<Answer, Refusal> {
    let token = made.details.unwrap_or_default();
    let (logins, view) = (vault.logins_of(&token), vault.door.view());
    let issuer = alias_names::issuer_of(&view.state, &token);
    // `holdfast issuer` can put another issuer under the name of a role. What that one calls its people is no name at the mount.
    let kept = |role: &str| {
        let (path, _) = role.rsplit_once('/')?;
        let own = Mount::new(path, logins.get(path)?);
        let is_own = own.kind == "cert" || issuer.is_some_and(|issuer| view.state.is_issuer_of(&own.accessor(), issuer));
        vault.shelved(ROLES, role).filter(|_| is_own)
    };
    let (own, name) = alias_names::known_as(kept, &logins, &token, claims);
    meet(vault, &own, &token, &name).await?;
    let mut metadata = mapped_claims(vault, call, issuer, claims).await.unwrap_or_default();
    if own.kind == "kubernetes" {
        for (key, path) in [("name", "serviceaccount/name"), ("namespace", "namespace"), ("uid", "serviceaccount/uid")] {
            let value = claim(claims, &format!("/kubernetes.io/{path}")).cloned();
            metadata.extend(value.map(|value| (format!("service_account_{key}"), value)));
        }
    }
    if own.kind == AWS {
        metadata.extend(claims.clone());
    }
    metadata.insert("role".to_owned(), json!(role));
    Ok(granted(vault, &made.token, &token, metadata.into(), call.now))
}

/// The claims that the role's `claim_mappings` names, under their metadata keys.
async fn mapped_claims(
    vault: &Vault,
    call: &Call,
    issuer: Option<&Issuer>,
    claims: &Map<String, Value>,
) -> Option<Map<String, Value>> {
    let view = vault.door.view();
    let mount = view.state.auth_mount(Login::Jwt, issuer.filter(|_| !claims.is_empty())?.name.as_str())?;
    let role = call.with_body(vault.door.opened_words(&view, &mount.role_entry).await.ok()??);
    let mapped = role.named_texts("claim_mappings").ok()?.into_iter().filter_map(|(name, key)| {
        let value = claim(claims, &name)?;
        Some((key, value.as_str().map_or_else(|| value.to_string(), str::to_owned).into()))
    });
    Some(mapped.collect())
}

/// The issuer that is the role; where clients were never told of roles, that of the mount's name, or the only one there is.
fn issuer(vault: &Vault, mount: &Mount<'_>, role: &str) -> String {
    let view = vault.door.view();
    let identity = view.state.identity();
    let own = mount.identity(&role_names::stored(vault, mount, role));
    let named = [own.as_str(), role, mount.kind]
        .into_iter()
        .find(|name| IdentityName::parse(name).is_ok_and(|name| identity.issuer(&name).is_some()));
    let mut all = identity.issuers().filter(|issuer| !issuer.is_interactive() && !issuer.is_aws_iam());
    let only = || all.next().filter(|_| all.next().is_none()).map(|issuer| issuer.name.to_string());
    named.map(str::to_owned).or_else(only).unwrap_or(own)
}
