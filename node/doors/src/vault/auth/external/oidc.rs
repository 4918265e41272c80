//! Logins in a browser (OpenID Connect): where somebody is to go, and who he is when he comes back.

use super::config_validation::CLIENT_SECRET;
use super::{MOUNTS, ROLES, alias_names, credentials, login, role_names};
use crate::vault::Vault;
use crate::vault::auth::{Mount, not_logged_in};
use crate::vault::call::{Call, Verb};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Answer, Refusal};
use node_core::status::Refused;
use node_domain::identity::Issuer;
use node_domain::ids::IdentityName;
use node_domain::limits::QUOTE_BYTES_MAX;
use node_domain::operation::{DIRECTORIES_LEVEL, Operation};
use node_services::api::identity::{LoginService, ShownCode};
use node_services::authn::oidc::{Begun, Code, FOUND, client, may_return, nonce};
use proto::v1;
use serde_json::{Value, json};
use tonic::Status;
use zeroize::Zeroizing;

/// How the refusal of somebody begins who comes back. Clients look for these words.
const FAILED: &str = "OpenBao login failed.";
/// How the refusal of a code begins.
const NOT_BY_CODE: &str = "OpenBao login failed. Error exchanging oidc code, or its claims are not those of the role.";
/// What issuers say who let nobody in (RFC 6749).
const ERRORS: [&str; 7] = [
    "access_denied",
    "invalid_request",
    "invalid_scope",
    "server_error",
    "temporarily_unavailable",
    "unauthorized_client",
    "unsupported_response_type",
];

pub(super) async fn answer(vault: &Vault, call: &Call, mount: &Mount<'_>, part: &str) -> Result<Answer, Refusal> {
    match (part, call.verb) {
        ("auth_url", Verb::Write) => begin(vault, call, mount).await,
        ("callback", Verb::Read) => end(vault, call, mount).await,
        ("auth_url" | "callback", _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Keeps the secret by which the issuer knows this cluster, or takes away the one of a client that there is no more.
pub(super) async fn keep_secret(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    let secret = Zeroizing::new(call.text(CLIENT_SECRET)?.unwrap_or_default());
    if secret.is_empty() && !credentials::is_there(vault, mount) {
        return Ok(());
    }
    // Nodes of an earlier release show it to whoever may read all secrets.
    vault.check_level(DIRECTORIES_LEVEL, "OIDC browser login is available")?;
    vault.make_home(call).await?;
    credentials::keep(call, mount, &call.text("oidc_client_id")?.unwrap_or_default(), &secret).await
}

/// What was said of the mount or of one of its roles, for somebody who has no rights yet.
async fn said_of(vault: &Vault, call: &Call, kind: &str, name: &str) -> Result<Option<Call>, Refusal> {
    let said = vault.door.opened_words(&vault.door.view(), &format!("{kind}/{}", to_holdfast(name))).await;
    Ok(said.map_err(Refused::from)?.map(|said| call.with_body(said)))
}

/// The address at which somebody logs in. It is empty where the role is for no browser, or not for one that comes back to this place: strangers do
/// not learn which it is.
async fn begin(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Answer, Refusal> {
    let asked = vault.asked_by(call, "", v1::LoginJwtRequest::default());
    vault.door.receive_login(asked, Operation::LoginJwt).0.admitted().map_err(Refused::from)?;
    let about = said_of(vault, call, MOUNTS, mount.path).await?.ok_or_else(|| Refusal::bad("could not load configuration"))?;
    let Some(Value::Object(places)) = about.body.get(FOUND) else {
        return Err(Refusal::bad("OIDC login is not configured for this mount"));
    };
    let role = call.nonempty_text("role")?.or_else(|| login::usual_role(vault, mount));
    let role = role.ok_or_else(|| Refusal::bad("missing role"))?;
    let stored = role_names::stored(vault, mount, &role);
    let said = said_of(vault, call, ROLES, &format!("{}/{stored}", mount.path)).await?;
    let said = said.ok_or_else(|| Refusal::bad(format!("role {role:?} could not be found")))?;
    let redirect = call.nonempty_text("redirect_uri")?.ok_or_else(|| Refusal::bad("missing redirect_uri"))?;
    let is_allowed = may_return(&redirect, &said.texts("allowed_redirect_uris")?.unwrap_or_default());
    let is_in_force = IdentityName::parse(&mount.identity(&stored))
        .is_ok_and(|name| vault.door.view().state.identity().issuer(&name).is_some_and(Issuer::is_of_browser));
    if !is_allowed || !is_in_force {
        let to = quoted(&redirect);
        tracing::warn!(mount = mount.path, ?role, ?to, is_allowed, is_in_force, "an OIDC browser login could not be started");
        return Ok(Answer::data(json!({ "auth_url": "" })));
    }
    let hash = |text: &str| vault.door.sealing.token_hash(text);
    let begun = Begun {
        mount: mount.path.to_owned(),
        role,
        redirect,
        client: client(&call.text("client_nonce")?.unwrap_or_default(), &hash),
        at: call.clock.as_ms() / 1000,
        id: uuid::Uuid::new_v4(),
    };
    let (own_name, scopes) = (about.text("oidc_client_id")?.unwrap_or_default(), said.texts("oidc_scopes")?.unwrap_or_default());
    let url = begun.address(places, &own_name, &scopes, seconds(&said, "max_age")?, &hash);
    Ok(Answer::data(json!({ "auth_url": url })))
}

/// What a stranger sends, as the log has it: he may send a lot.
fn quoted(text: &str) -> &str {
    &text[..text.floor_char_boundary(QUOTE_BYTES_MAX)]
}

fn seconds(role: &Call, name: &str) -> Result<u64, Refusal> {
    Ok(role.span_ms(name)?.unwrap_or(0) / 1000)
}

/// Lets in whoever comes back with a code of his issuer.
async fn end(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Answer, Refusal> {
    let failed = |why: &str| Refusal::bad(format!("{FAILED} {why}"));
    let hash = |text: &str| vault.door.sealing.token_hash(text);
    let state = call.text("state")?.unwrap_or_default();
    let begun = Begun::read(&state, call.clock, &hash).filter(|begun| begun.mount == mount.path);
    let begun = begun.ok_or_else(|| failed("Expired or missing OAuth state."))?;
    let stored = role_names::stored(vault, mount, &begun.role);
    let kept_at = format!("{}/{stored}", mount.path);
    let role = said_of(vault, call, ROLES, &kept_at).await?.ok_or_else(|| failed("Role could not be found"))?;
    if let Some(error) = call.nonempty_text("error")? {
        let more = call.text("error_description")?.unwrap_or_default();
        let (role, why, more) = (&begun.role, quoted(&error), quoted(&more));
        tracing::warn!(mount = mount.path, ?role, ?why, ?more, "the identity provider rejected an OIDC browser login");
        let known = ERRORS.into_iter().find(|known| error.trim().eq_ignore_ascii_case(known));
        return Err(failed(
            known.unwrap_or("An unknown error occurred during OIDC authentication. Check server logs for details"),
        ));
    }
    // Whoever has only seen the address with the code cannot use it. And a program ends no login that others have begun: a page could send a browser
    // to it with their code, and its user would go on as one of them.
    if client(&call.text("client_nonce")?.unwrap_or_default(), &hash) != begun.client {
        return Err(Refusal::bad("invalid client_nonce"));
    }
    let code = call.nonempty_text("code")?.ok_or_else(|| failed("No code or id_token received."))?;
    let wrong_name = |_| failed("Role could not be found");
    let max_age = seconds(&role, "max_age")?;
    let shown = ShownCode {
        role: IdentityName::parse(&mount.identity(&stored)).map_err(wrong_name)?,
        settings: format!("{MOUNTS}/{}", to_holdfast(mount.path)),
        secret: credentials::path_of(mount),
        code: Code::new(code, begun.redirect, &state, &hash),
        nonce: nonce(&state, &hash),
        named_by: vault.shelved(ROLES, &kept_at).and_then(|mut about| about.remove(alias_names::NAMED_BY)).unwrap_or_default(),
        since: (max_age > 0).then(|| begun.at.saturating_sub(max_age)),
    };
    let entered = LoginService(vault.door.clone()).browser(vault.asked_by(call, "", shown)).await;
    let entered = entered.map_err(|refused| {
        let status = Status::from(refused);
        let words = format!("{NOT_BY_CODE} Cause: {}.", status.message());
        not_logged_in(status, &words)
    })?;
    call.asker().mark_logged_in();
    login::let_in(vault, call, entered.login, &entered.claims, &begun.role).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stranger_does_not_fill_the_log_with_where_he_wants_to_come_back_to() {
        assert_eq!(quoted("http://localhost/oidc"), "http://localhost/oidc");
        assert_eq!(quoted(&"ü".repeat(30_000)).len(), QUOTE_BYTES_MAX);
    }
}
