//! `transit/keys/NAME/import`: imports keys that clients have wrapped with the mount's wrapping key (BYOK).

use super::TransitContext;
use super::keys::create_request;
use crate::vault::reply::{Refusal, Reply, ignore_code, invalid_if_missing};
use node_services::api::transit::{KeyImport, TransitService};
use node_services::transit::{KeyMaterial, from_base64, pem};
use proto::v1;
use serde_json::json;
use tonic::Code;

/// The name of a mount's wrapping key. Clients cannot reach it as one of their keys: no name is encoded like this.
const WRAPPING_KEY: &str = "~7Ewrapping";

impl TransitContext<'_> {
    pub(super) fn wrapping_key_path(&self) -> String {
        format!("{}{WRAPPING_KEY}", self.folder)
    }

    fn local_service(&self) -> TransitService {
        TransitService(self.vault.services.clone())
    }
}

/// Returns the public half of the wrapping key. The first request generates the key.
pub(super) async fn wrapping_key(ctx: &TransitContext<'_>) -> Result<Reply, Refusal> {
    ctx.vault.authenticate(ctx.call).await?;
    if let Some(public) = public_key(ctx) {
        return Ok(public);
    }
    let request = v1::CreateTransitKeyRequest {
        environment: ctx.environment.clone(),
        name: ctx.wrapping_key_path(),
        r#type: "rsa-4096".to_owned(),
        ..v1::CreateTransitKeyRequest::default()
    };
    ignore_code(ctx.service().create(request).await, Code::AlreadyExists)?;
    public_key(ctx).ok_or_else(Refusal::not_found)
}

fn public_key(ctx: &TransitContext<'_>) -> Option<Reply> {
    let key = ctx.local_key(&ctx.wrapping_key_path())?;
    let (_, newest) = key.versions.get_max()?;
    Some(Reply::data(json!({ "public_key": *pem("PUBLIC KEY", &newest.public) })))
}

fn parse_import(ctx: &TransitContext<'_>) -> Result<KeyImport, Refusal> {
    let call = ctx.call;
    let material = match (call.nonempty_text("ciphertext")?, call.nonempty_text("public_key")?) {
        (Some(_), Some(_)) => {
            return Err(Refusal::invalid("only one of the following fields, ciphertext and public_key, can be set"));
        }
        (None, None) => return Err(Refusal::invalid("ciphertext or public_key must be set")),
        (None, Some(text)) => KeyMaterial::Public(text),
        (Some(text), None) => KeyMaterial::Wrapped {
            bytes: from_base64(&text).map_err(|_| Refusal::invalid("ciphertext is not valid base64"))?,
            hash: call.nonempty_text("hash_function")?.unwrap_or_default(),
        },
    };
    Ok(KeyImport { wrapping_key: ctx.wrapping_key_path(), material, may_rotate: call.is_on("allow_rotation")? })
}

pub(super) async fn import(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let request = create_request(ctx, name)?;
    let key_import = parse_import(ctx)?;
    if request.rotate_every_ms > 0 && !key_import.may_rotate {
        return Err(Refusal::invalid("allow_rotation must be set to true if auto-rotation is enabled"));
    }
    let request = ctx.vault.direct_call(ctx.call, &ctx.call.token, request);
    ctx.local_service().import(request, key_import).await?;
    Ok(Reply::NoContent)
}

pub(super) async fn import_version(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let key_import = parse_import(ctx)?;
    let version = ctx.call.number_u32("version")?.unwrap_or(0);
    let request = ctx.vault.direct_call(ctx.call, &ctx.call.token, ctx.key_request(name));
    let result = ctx.local_service().import_version(request, key_import, version).await;
    let missing = invalid_if_missing(format!("no key found with name {name}; to import a new key, use the import/ endpoint"));
    result.map_err(|refused| missing(refused.into()))?;
    Ok(Reply::NoContent)
}
