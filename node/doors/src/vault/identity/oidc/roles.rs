//! `identity/oidc/role/`: for whom tokens are signed, by which key, and what they say.

use super::settings::{self, check};
use super::{keys, template};
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::settings_store::{SIGNED_FOR, entry};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use uuid::Uuid;

pub(super) async fn list(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    check(vault, call).await?;
    Answer::keys(settings::roles(vault).map(|(name, _)| name).collect())
}

pub(super) async fn read(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    let template = vault.shelved_text(call, SIGNED_FOR, name).await?.ok_or_else(Refusal::missing)?;
    let role = settings::role(vault, name).ok_or_else(Refusal::missing)?;
    Ok(Answer::data(json!({
        "key": role.key,
        "client_id": role.client_id,
        "ttl": role.ttl_seconds,
        "template": template,
    })))
}

pub(super) async fn delete(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    vault.unshelve(call, SIGNED_FOR, name).await.map(|()| Answer::Nothing)
}

pub(super) async fn write(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    let text = |name: &str| call.nonempty_text(name);
    let (key, client_id) = (text("key")?, text("client_id")?);
    let (ttl_ms, template) = (call.span_ms("ttl")?, call.text("template")?);
    check(vault, call).await?;
    let before = settings::role(vault, name);
    let bad = |why: String| Refusal::bad(why).recorded();
    let key = key.or(before.as_ref().map(|role| role.key.clone()));
    let key = key.ok_or_else(|| bad("the key parameter is required".to_owned()))?;
    let template = match template {
        // Some encode it.
        Some(sent) => STANDARD.decode(&sent).ok().and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or(sent),
        None => vault.shelved_text(call, SIGNED_FOR, name).await?.unwrap_or_default(),
    };
    template::check(&template).map_err(bad)?;
    let settings = match settings::settings(vault, &key) {
        None if key == settings::DEFAULT => keys::make_default(vault, call).await?,
        known => known.ok_or_else(|| bad(format!("cannot find key {key:?}")))?,
    };
    let ttl_seconds = ttl_ms.map(|ms| ms / 1000).or(before.as_ref().map(|role| role.ttl_seconds)).unwrap_or(24 * 60 * 60);
    if ttl_seconds > settings.verification_seconds {
        return Err(bad("a role's token ttl cannot be longer than the verification_ttl of the key it references".to_owned()));
    }
    let client_id = client_id.or(before.map(|role| role.client_id)).unwrap_or_else(|| Uuid::new_v4().simple().to_string());
    let role = entry([("key", key), ("client_id", client_id), ("ttl_seconds", ttl_seconds.to_string())]);
    vault.shelve(call, SIGNED_FOR, name, role, &template).await.map(|()| Answer::Nothing)
}
