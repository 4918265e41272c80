//! `identity/oidc/role/`: the audience, signing key, TTL and claims template of identity tokens.

use super::settings::{self, authorize};
use super::{keys, template};
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{OIDC_ROLES, entry};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use uuid::Uuid;

pub(super) async fn list(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    authorize(vault, call).await?;
    Reply::keys(settings::roles(vault).map(|(name, _)| name).collect())
}

pub(super) async fn read(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    let template = vault.entry_text(call, OIDC_ROLES, name).await?.ok_or_else(Refusal::not_found)?;
    let role = settings::role(vault, name).ok_or_else(Refusal::not_found)?;
    Ok(Reply::data(json!({
        "key": role.key,
        "client_id": role.client_id,
        "ttl": role.ttl_seconds,
        "template": template,
    })))
}

pub(super) async fn delete(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    vault.delete_entry(call, OIDC_ROLES, name).await.map(|()| Reply::NoContent)
}

pub(super) async fn write(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    let text = |name: &str| call.nonempty_text(name);
    let key = text("key")?;
    let client_id = text("client_id")?;
    let ttl_ms = call.duration_ms("ttl")?;
    let template = call.text("template")?;
    authorize(vault, call).await?;
    let before = settings::role(vault, name);
    let bad = |why: String| Refusal::invalid(why).recorded();
    let key = key.or(before.as_ref().map(|role| role.key.clone()));
    let key = key.ok_or_else(|| bad("the key parameter is required".to_owned()))?;
    let template = match template {
        // Some clients send it in Base64.
        Some(sent) => STANDARD.decode(&sent).ok().and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or(sent),
        None => vault.entry_text(call, OIDC_ROLES, name).await?.unwrap_or_default(),
    };
    template::check(&template).map_err(bad)?;
    let settings = match settings::key_settings(vault, &key) {
        None if key == settings::DEFAULT => keys::create_default(vault, call).await?,
        existing => existing.ok_or_else(|| bad(format!("cannot find key {key:?}")))?,
    };
    let ttl_seconds = ttl_ms.map(|ms| ms / 1000).or(before.as_ref().map(|role| role.ttl_seconds)).unwrap_or(24 * 60 * 60);
    if ttl_seconds > settings.verification_seconds {
        return Err(bad("a role's token ttl cannot be longer than the verification_ttl of the key it references".to_owned()));
    }
    let client_id = client_id.or(before.map(|role| role.client_id)).unwrap_or_else(|| Uuid::new_v4().simple().to_string());
    let role = entry([("key", key), ("client_id", client_id), ("ttl_seconds", ttl_seconds.to_string())]);
    vault.put_entry(call, OIDC_ROLES, name, role, &template).await.map(|()| Reply::NoContent)
}
