//! `transit/keys/`: creates, reads, configures, rotates and deletes keys.

use super::TransitContext;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::Mount;
use crate::vault::reply::{Envelope, Refusal, Reply, ignore_code, internal_error, invalid_if_missing, or_not_found};
use crate::vault::times::rfc3339_ms;
use node_domain::areas::transit::KeyKind;
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::Code;

pub(super) async fn list(ctx: &TransitContext<'_>) -> Result<Reply, Refusal> {
    let names = key_paths(ctx).await?;
    let wrapping = ctx.wrapping_key_path();
    Reply::keys(names.iter().filter(|path| **path != wrapping).map(|path| ctx.key_name(path)).collect())
}

async fn key_paths(ctx: &TransitContext<'_>) -> Result<Vec<String>, Refusal> {
    let request = v1::ListTransitKeysRequest { environment: ctx.environment.clone(), prefix: ctx.folder.clone() };
    Ok(ctx.service().list(request).await?.into_inner().names)
}

pub(super) async fn read(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let key = or_not_found(ctx.service().get(ctx.key_request(name)).await)?;
    Ok(Reply::data(key_json(ctx, &key)))
}

pub(super) async fn create(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let request = v1::CreateTransitKeyRequest {
        convergent: ctx.call.is_on("convergent_encryption")?,
        key_size: ctx.call.number_u32("key_size")?.unwrap_or(0),
        ..create_request(ctx, name)?
    };
    match ctx.service().create(request).await {
        // An existing key is left unchanged.
        Err(status) if status.code() == Code::AlreadyExists => {
            if ["type", "derived", "exportable", "allow_plaintext_backup", "auto_rotate_period"]
                .iter()
                .any(|field| ctx.call.is_set(field))
            {
                ctx.call.warn(format!("key {name} already existed, and its settings were not changed"));
            }
            read(ctx, name).await
        }
        created => Ok(Reply::data(key_json(ctx, &created?.into_inner()))),
    }
}

/// Parses the settings that generated and imported keys share.
pub(super) fn create_request(ctx: &TransitContext<'_>, name: &str) -> Result<v1::CreateTransitKeyRequest, Refusal> {
    let call = ctx.call;
    call.refuse_any(&["external_key_ref", "managed_key_name", "managed_key_id"], "Keys are always stored in the cluster")?;
    Ok(v1::CreateTransitKeyRequest {
        environment: ctx.environment.clone(),
        name: ctx.key_path(name),
        r#type: key_kind(call)?.word().to_owned(),
        derived: call.is_on("derived")?,
        exportable: call.is_on("exportable")?,
        plaintext_backup: call.is_on("allow_plaintext_backup")?,
        rotate_every_ms: call.duration_ms("auto_rotate_period")?.unwrap_or(0),
        ..v1::CreateTransitKeyRequest::default()
    })
}

/// Parses the requested key type, or returns the default.
fn key_kind(call: &Call) -> Result<KeyKind, Refusal> {
    match call.nonempty_text("type")? {
        Some(word) => KeyKind::parse(&word).map_err(|_| Refusal::invalid(format!("unknown key type {word}"))),
        None => Ok(KeyKind::default()),
    }
}

pub(super) async fn delete(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    match remove(ctx, ctx.key_path(name), false).await {
        Err(status) if status.code() == Code::NotFound => {
            Err(Refusal::invalid(format!("error deleting policy {name}: could not delete key; not found")).recorded())
        }
        Err(status) if status.code() == Code::InvalidArgument => {
            Err(Refusal::invalid(format!("error deleting policy {name}: {}", status.message())).recorded())
        }
        removed => Ok(removed.map(|()| Reply::NoContent)?),
    }
}

async fn remove(ctx: &TransitContext<'_>, name: String, force: bool) -> Result<(), tonic::Status> {
    let request = v1::DeleteTransitKeyRequest { environment: ctx.environment.clone(), name, even_so: force };
    ctx.service().delete(request).await.map(drop)
}

/// Deletes all keys of a mount that is being disabled. As in Vault, their ciphertexts can no longer be decrypted.
pub(in crate::vault) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount) -> Result<(), Refusal> {
    let ctx = TransitContext::new(vault, call, mount);
    for path in key_paths(&ctx).await? {
        ignore_code(remove(&ctx, path, true).await, Code::NotFound)?;
    }
    Ok(())
}

pub(super) async fn configure(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let oldest = call.number_u32("min_decryption_version")?;
    let request = v1::ConfigureTransitKeyRequest {
        environment: ctx.environment.clone(),
        name: ctx.key_path(name),
        min_decryption_version: oldest,
        min_encryption_version: call.number_u32("min_encryption_version")?,
        deletion_allowed: call.flag("deletion_allowed")?,
        exportable: call.is_on("exportable")?,
        plaintext_backup: call.is_on("allow_plaintext_backup")?,
        rotate_every_ms: call.duration_ms("auto_rotate_period")?,
    };
    let configured = ctx.service().configure(request).await;
    let key = configured.map_err(invalid_if_missing(format!("no existing key named {name} could be found")))?.into_inner();
    for (field, is_on) in [("exportable", key.exportable), ("allow_plaintext_backup", key.plaintext_backup)] {
        if is_on && call.flag(field)? == Some(false) {
            call.warn(format!("{field} is still true: once enabled, it cannot be disabled"));
        }
    }
    let forced = "since Vault 0.3 (prior to the OpenBao fork), transit key numbering starts at 1; forcing minimum to 1";
    let warnings = if oldest == Some(0) { vec![forced.to_owned()] } else { Vec::new() };
    Ok(Envelope { data: key_json(ctx, &key), warnings, ..Envelope::default() }.into())
}

pub(super) async fn rotate(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let rotated = ctx.service().rotate(ctx.key_request(name)).await.map_err(invalid_if_missing("key not found"))?;
    Ok(Reply::data(key_json(ctx, &rotated.into_inner())))
}

pub(super) async fn trim(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let oldest = ctx.call.number_u32("min_available_version")?;
    let min_available_version = oldest.ok_or_else(|| Refusal::invalid("missing min_available_version"))?;
    let request =
        v1::TrimTransitKeyRequest { environment: ctx.environment.clone(), name: ctx.key_path(name), min_available_version };
    let trimmed = ctx.service().trim(request).await.map_err(invalid_if_missing("invalid key name"))?;
    Ok(Reply::data(key_json(ctx, &trimmed.into_inner())))
}

/// Formats a key as Vault returns it.
fn key_json(ctx: &TransitContext<'_>, key: &v1::TransitKey) -> Value {
    let kind = KeyKind::parse(&key.r#type).unwrap_or_default();
    let imported = ctx.local_key(&key.name).and_then(|stored| stored.import.clone());
    let mut body = json!({
        "name": ctx.key_name(&key.name),
        "type": key.r#type,
        "derived": key.derived,
        "deletion_allowed": key.deletion_allowed,
        "min_available_version": key.min_available_version,
        "min_decryption_version": key.min_decryption_version,
        "min_encryption_version": key.min_encryption_version,
        "latest_version": key.newest_version,
        "exportable": key.exportable,
        "allow_plaintext_backup": key.plaintext_backup,
        "supports_encryption": kind.encrypts(),
        "supports_decryption": kind.encrypts(),
        "supports_signing": kind.signs(),
        "supports_derivation": kind.derives(),
        "auto_rotate_period": key.rotate_every_ms / 1000,
        "imported_key": imported.is_some(),
        "soft_deleted": false,
    });
    if let Some(imported) = imported {
        body["imported_key_allow_rotation"] = imported.may_rotate.into();
    }
    if key.key_size > 0 {
        body["key_size"] = key.key_size.into();
    }
    if key.derived {
        body["kdf"] = "hkdf_sha256".into();
        body["convergent_encryption"] = key.convergent.into();
        if key.convergent {
            // In Vault, -1 means that the convergent encryption version is stored per key version.
            body["convergent_encryption_version"] = (-1).into();
        }
    }
    if kind != KeyKind::Hmac {
        let versions = key.versions.iter().map(|version| (version.version.to_string(), version_json(key, kind, version)));
        body["keys"] = versions.collect::<Map<_, _>>().into();
    }
    body
}

fn version_json(key: &v1::TransitKey, kind: KeyKind, version: &v1::TransitKeyVersion) -> Value {
    let name = match kind {
        _ if kind.is_symmetric() => return (version.created_at_ms / 1000).into(),
        KeyKind::EcdsaP256 => "P-256",
        KeyKind::EcdsaP384 => "P-384",
        KeyKind::EcdsaP521 => "P-521",
        other => other.word(),
    };
    let public = if key.derived { "" } else { version.public_key.as_str() };
    json!({
        "name": name,
        "public_key": public,
        "certificate_chain": "",
        "creation_time": rfc3339_ms(version.created_at_ms),
    })
}

/// The error for a malformed `batch_input`.
pub(super) fn invalid_batch(why: &str) -> Refusal {
    internal_error(&format!("failed to parse batch input: {why}"))
}

/// Creates a missing key on its first use for encryption, as Vault does.
pub(super) async fn create_on_demand(ctx: &TransitContext<'_>, name: &str, derived: bool) -> Result<(), Refusal> {
    let convergent = ctx.call.is_on("convergent_encryption")?;
    if convergent && !derived {
        let why = "convergent encryption requires derivation to be enabled, so context is required";
        return Err(Refusal::invalid(why).recorded());
    }
    let kind = key_kind(ctx.call)?;
    if !kind.is_symmetric() {
        return Err(Refusal::invalid(format!("key type {} not supported for this operation", kind.word())).recorded());
    }
    let request = v1::CreateTransitKeyRequest {
        environment: ctx.environment.clone(),
        name: ctx.key_path(name),
        r#type: kind.word().to_owned(),
        derived,
        convergent,
        needed: true,
        ..v1::CreateTransitKeyRequest::default()
    };
    ignore_code(ctx.service().create(request).await, Code::AlreadyExists)
}
