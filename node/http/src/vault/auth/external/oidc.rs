//! OpenID Connect browser login: the `auth_url` and `callback` endpoints.

use super::config_validation::CLIENT_SECRET;
use super::{MOUNTS, ROLES, alias_names, credentials, login, role_names};
use crate::vault::Vault;
use crate::vault::auth::{Mount, login_error};
use crate::vault::call::{Call, Verb};
use crate::vault::paths::to_holdfast;
use crate::vault::pending_credential::PendingCredential;
use crate::vault::reply::{Refusal, Reply};
use node_core::status::Refused;
use node_domain::auth_type::AuthType;
use node_domain::identity::Issuer;
use node_domain::ids::IdentityName;
use node_domain::limits::QUOTE_BYTES_MAX;
use node_domain::operation::Operation;
use node_services::api::identity::{LoginService, OidcLogin};
use node_services::authn::oidc::{AuthorizationCode, ENDPOINTS_KEY, PendingLogin, client_nonce_hash, is_allowed_redirect, nonce};
use proto::v1;
use serde_json::{Value, json};
use tonic::Status;
use zeroize::Zeroizing;

/// Prefix of callback errors. Clients match on this text.
const LOGIN_FAILED: &str = "OpenBao login failed.";
/// Prefix of the error for a rejected authorization code.
const EXCHANGE_FAILED: &str = "OpenBao login failed. Error exchanging oidc code, or its claims are not those of the role.";
/// Error codes of an authorization response (RFC 6749).
const OAUTH_ERRORS: [&str; 7] = [
    "access_denied",
    "invalid_request",
    "invalid_scope",
    "server_error",
    "temporarily_unavailable",
    "unauthorized_client",
    "unsupported_response_type",
];

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount<'_>, part: &str) -> Result<Reply, Refusal> {
    match (part, call.verb) {
        ("auth_url", Verb::Write) => auth_url(vault, call, mount).await,
        ("callback", Verb::Read) => callback(vault, call, mount).await,
        ("auth_url" | "callback", _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Stores the OIDC client secret, or deletes the stored one if the request has none.
pub(super) async fn store_client_secret(
    vault: &Vault,
    call: &Call,
    mount: &Mount<'_>,
) -> Result<Option<PendingCredential>, Refusal> {
    let secret = Zeroizing::new(call.text(CLIENT_SECRET)?.unwrap_or_default());
    if secret.is_empty() && !credentials::exists(vault, mount) {
        return Ok(None);
    }
    vault.ensure_settings_env(call).await?;
    credentials::store(vault, call, mount, &call.text("oidc_client_id")?.unwrap_or_default(), &secret).await
}

/// Whether the role that clients call `name` allows browser logins at the `oidc` mount with this path.
pub(in crate::vault) fn is_browser_role_active(vault: &Vault, path: &str, name: &str) -> bool {
    let mount = Mount { kind: AuthType::Oidc, path };
    is_active(vault, &mount, &role_names::stored_name(vault, &mount, name))
}

fn is_active(vault: &Vault, mount: &Mount<'_>, stored: &str) -> bool {
    IdentityName::parse(&mount.identity(stored))
        .is_ok_and(|name| vault.services.view().state.identity().issuer(&name).is_some_and(Issuer::is_oidc_only))
}

/// Loads the settings of the mount or a role without a permission check, because the caller has not logged in yet.
async fn load_unchecked(vault: &Vault, call: &Call, kind: &str, name: &str) -> Result<Option<Call>, Refusal> {
    let settings = vault.services.read_config(&vault.services.view(), &format!("{kind}/{}", to_holdfast(name))).await;
    Ok(settings.map_err(Refused::from)?.map(|settings| call.with_body(settings)))
}

/// Returns the provider's authorization URL. It is empty if the role is not an active OIDC role or does not allow the redirect
/// URI; the unauthenticated client does not learn which.
async fn auth_url(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    let request = vault.direct_call(call, "", v1::LoginJwtRequest::default());
    vault.services.receive_login(request, Operation::LoginJwt).0.check_admitted().map_err(Refused::from)?;
    let config =
        load_unchecked(vault, call, MOUNTS, mount.path).await?.ok_or_else(|| Refusal::invalid("could not load configuration"))?;
    let Some(Value::Object(endpoints)) = config.body.get(ENDPOINTS_KEY) else {
        return Err(Refusal::invalid("OIDC login is not configured for this mount"));
    };
    let role = call.nonempty_text("role")?.or_else(|| login::default_role(vault, mount));
    let role = role.ok_or_else(|| Refusal::invalid("missing role"))?;
    let stored = role_names::stored_name(vault, mount, &role);
    let settings = load_unchecked(vault, call, ROLES, &format!("{}/{stored}", mount.path)).await?;
    let settings = settings.ok_or_else(|| Refusal::invalid(format!("role {role:?} could not be found")))?;
    let redirect = call.nonempty_text("redirect_uri")?.ok_or_else(|| Refusal::invalid("missing redirect_uri"))?;
    let is_allowed = is_allowed_redirect(&redirect, &settings.texts("allowed_redirect_uris")?.unwrap_or_default());
    let is_in_force = is_active(vault, mount, &stored);
    if !is_allowed || !is_in_force {
        let to = truncate(&redirect);
        tracing::warn!(mount = mount.path, ?role, ?to, is_allowed, is_in_force, "an OIDC browser login could not be started");
        return Ok(Reply::data(json!({ "auth_url": "" })));
    }
    let hash = |text: &str| vault.services.barrier.token_hash(text);
    let pending = PendingLogin {
        mount: mount.path.to_owned(),
        role,
        redirect,
        client: client_nonce_hash(&call.text("client_nonce")?.unwrap_or_default(), &hash),
        at: call.clock.as_ms() / 1000,
        id: uuid::Uuid::new_v4(),
    };
    let client_id = config.text("oidc_client_id")?.unwrap_or_default();
    let scopes = settings.texts("oidc_scopes")?.unwrap_or_default();
    let url = pending.auth_url(endpoints, &client_id, &scopes, seconds(&settings, "max_age")?, &hash);
    Ok(Reply::data(json!({ "auth_url": url })))
}

/// Truncates unauthenticated input for the log.
fn truncate(text: &str) -> &str {
    &text[..text.floor_char_boundary(QUOTE_BYTES_MAX)]
}

fn seconds(role: &Call, name: &str) -> Result<u64, Refusal> {
    Ok(role.duration_ms(name)?.unwrap_or(0) / 1000)
}

/// Completes a login by exchanging the provider's authorization code.
async fn callback(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    let failed = |why: &str| Refusal::invalid(format!("{LOGIN_FAILED} {why}"));
    let hash = |text: &str| vault.services.barrier.token_hash(text);
    let state = call.text("state")?.unwrap_or_default();
    let pending = PendingLogin::from_state(&state, call.clock, &hash).filter(|pending| pending.mount == mount.path);
    let pending = pending.ok_or_else(|| failed("Expired or missing OAuth state."))?;
    let stored = role_names::stored_name(vault, mount, &pending.role);
    let role_key = format!("{}/{stored}", mount.path);
    let role = load_unchecked(vault, call, ROLES, &role_key).await?.ok_or_else(|| failed("Role could not be found"))?;
    if let Some(error) = call.nonempty_text("error")? {
        let more = call.text("error_description")?.unwrap_or_default();
        let role = &pending.role;
        let why = truncate(&error);
        let more = truncate(&more);
        tracing::warn!(mount = mount.path, ?role, ?why, ?more, "the identity provider rejected an OIDC browser login");
        let known = OAUTH_ERRORS.into_iter().find(|known| error.trim().eq_ignore_ascii_case(known));
        return Err(failed(
            known.unwrap_or("An unknown error occurred during OIDC authentication. Check server logs for details"),
        ));
    }
    // The client nonce makes a leaked callback URL useless. It also prevents login CSRF, in which a page sends the browser to the
    // client with an attacker's code, so that the user is logged in as the attacker.
    if client_nonce_hash(&call.text("client_nonce")?.unwrap_or_default(), &hash) != pending.client {
        return Err(Refusal::invalid("invalid client_nonce"));
    }
    let code = call.nonempty_text("code")?.ok_or_else(|| failed("No code or id_token received."))?;
    let wrong_name = |_| failed("Role could not be found");
    let max_age = seconds(&role, "max_age")?;
    let request = OidcLogin {
        role: IdentityName::parse(&mount.identity(&stored)).map_err(wrong_name)?,
        settings: format!("{MOUNTS}/{}", to_holdfast(mount.path)),
        secret: credentials::secret_path(mount),
        code: AuthorizationCode::new(code, pending.redirect, &state, &hash),
        nonce: nonce(&state, &hash),
        user_claim: vault
            .entry(ROLES, &role_key)
            .and_then(|mut entry| entry.remove(alias_names::ALIAS_SOURCE))
            .unwrap_or_default(),
        auth_time_min: (max_age > 0).then(|| pending.at.saturating_sub(max_age)),
    };
    let result = LoginService(vault.services.clone()).oidc(vault.direct_call(call, "", request)).await;
    let result = result.map_err(|refused| {
        let status = Status::from(refused);
        let message = format!("{EXCHANGE_FAILED} Cause: {}.", status.message());
        login_error(status, &message)
    })?;
    call.requester().mark_logged_in();
    login::finish_login(vault, call, result.login, &result.claims, &pending.role).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_redirect_uri_is_truncated_for_the_log() {
        assert_eq!(truncate("http://localhost/oidc"), "http://localhost/oidc");
        assert_eq!(truncate(&"ü".repeat(30_000)).len(), QUOTE_BYTES_MAX);
    }
}
