//! `transit/keys/NAME/import`: keys that clients bring, wrapped with the wrapping key of the mount.

use super::Desk;
use super::keys::new_key;
use crate::vault::reply::{Answer, Refusal, done_or, missing_is};
use node_services::api::transit::{Bringing, TransitService};
use node_services::transit::{Material, from_base64, pem};
use proto::v1;
use serde_json::json;
use tonic::Code;

/// The name of a mount's wrapping key. Clients cannot reach it as one of their keys: no name is encoded like this.
const WRAPPING: &str = "~7Ewrapping";

impl Desk<'_> {
    pub(super) fn wrapping(&self) -> String {
        format!("{}{WRAPPING}", self.folder)
    }

    fn service_of_node(&self) -> TransitService {
        TransitService(self.vault.door.clone())
    }
}

/// The public half of the wrapping key, which is no secret. The first request for it makes the key.
pub(super) async fn wrapping_key(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    desk.vault.recognize(desk.call).await?;
    if let Some(public) = public_key(desk) {
        return Ok(public);
    }
    let asked = v1::CreateTransitKeyRequest {
        environment: desk.environment.clone(),
        name: desk.wrapping(),
        r#type: "rsa-4096".to_owned(),
        ..v1::CreateTransitKeyRequest::default()
    };
    done_or(desk.service().create(asked).await, Code::AlreadyExists)?;
    public_key(desk).ok_or_else(Refusal::missing)
}

fn public_key(desk: &Desk<'_>) -> Option<Answer> {
    let key = desk.known(&desk.wrapping())?;
    let (_, newest) = key.versions.get_max()?;
    Some(Answer::data(json!({ "public_key": *pem("PUBLIC KEY", &newest.public) })))
}

fn bringing(desk: &Desk<'_>) -> Result<Bringing, Refusal> {
    let call = desk.call;
    let material = match (call.nonempty_text("ciphertext")?, call.nonempty_text("public_key")?) {
        (Some(_), Some(_)) => {
            return Err(Refusal::bad("only one of the following fields, ciphertext and public_key, can be set"));
        }
        (None, None) => return Err(Refusal::bad("ciphertext or public_key must be set")),
        (None, Some(text)) => Material::Public(text),
        (Some(text), None) => Material::Wrapped {
            bytes: from_base64(&text).map_err(|_| Refusal::bad("ciphertext is not valid base64"))?,
            hash: call.nonempty_text("hash_function")?.unwrap_or_default(),
        },
    };
    Ok(Bringing { wrapping: desk.wrapping(), material, may_rotate: call.is_on("allow_rotation")? })
}

pub(super) async fn import(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let (asked, bringing) = (new_key(desk, name)?, bringing(desk)?);
    if asked.rotate_every_ms > 0 && !bringing.may_rotate {
        return Err(Refusal::bad("allow_rotation must be set to true if auto-rotation is enabled"));
    }
    desk.vault.check_entities("keys can be imported")?;
    let asked = desk.vault.asked_by(desk.call, &desk.call.token, asked);
    desk.service_of_node().import(asked, bringing).await?;
    Ok(Answer::Nothing)
}

pub(super) async fn import_version(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let (bringing, version) = (bringing(desk)?, desk.call.number_u32("version")?.unwrap_or(0));
    desk.vault.check_entities("keys can be imported")?;
    let asked = desk.vault.asked_by(desk.call, &desk.call.token, desk.key(name));
    let brought = desk.service_of_node().import_version(asked, bringing, version).await;
    let missing = missing_is(format!("no key found with name {name}; to import a new key, use the import/ endpoint"));
    brought.map_err(|refused| missing(refused.into()))?;
    Ok(Answer::Nothing)
}
