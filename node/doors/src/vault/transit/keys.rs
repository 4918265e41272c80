//! `transit/keys/`.

use super::Desk;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::Mount;
use crate::vault::reply::{Answer, Envelope, Refusal, done_or, fault, found, missing_is};
use crate::vault::times::moment_ms;
use node_domain::areas::transit::KeyKind;
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::Code;

pub(super) async fn list(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let (names, wrapping) = (all(desk).await?, desk.wrapping());
    Answer::keys(names.iter().filter(|at| **at != wrapping).map(|at| desk.name_of(at)).collect())
}

async fn all(desk: &Desk<'_>) -> Result<Vec<String>, Refusal> {
    let asked = v1::ListTransitKeysRequest { environment: desk.environment.clone(), prefix: desk.folder.clone() };
    Ok(desk.service().list(asked).await?.into_inner().names)
}

pub(super) async fn read(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let key = found(desk.service().get(desk.key(name)).await)?;
    Ok(Answer::data(shown(desk, &key)))
}

pub(super) async fn create(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let asked = v1::CreateTransitKeyRequest {
        convergent: desk.call.is_on("convergent_encryption")?,
        key_size: desk.call.number_u32("key_size")?.unwrap_or(0),
        ..new_key(desk, name)?
    };
    match desk.service().create(asked).await {
        // It stays as it is.
        Err(status) if status.code() == Code::AlreadyExists => {
            if ["type", "derived", "exportable", "allow_plaintext_backup", "auto_rotate_period"]
                .iter()
                .any(|field| desk.call.asks_for(field))
            {
                desk.call.warn(format!("key {name} already existed, and its settings were not changed"));
            }
            read(desk, name).await
        }
        made => Ok(Answer::data(shown(desk, &made?.into_inner()))),
    }
}

/// What clients can say of every new key, whether the node makes it or they import it.
pub(super) fn new_key(desk: &Desk<'_>, name: &str) -> Result<v1::CreateTransitKeyRequest, Refusal> {
    let call = desk.call;
    call.refuse_any(&["external_key_ref", "managed_key_name", "managed_key_id"], "Keys are always stored in the cluster")?;
    Ok(v1::CreateTransitKeyRequest {
        environment: desk.environment.clone(),
        name: desk.at(name),
        r#type: kind(call)?.word().to_owned(),
        derived: call.is_on("derived")?,
        exportable: call.is_on("exportable")?,
        plaintext_backup: call.is_on("allow_plaintext_backup")?,
        rotate_every_ms: call.span_ms("auto_rotate_period")?.unwrap_or(0),
        ..v1::CreateTransitKeyRequest::default()
    })
}

/// The type of key that the client names, or else the usual one.
fn kind(call: &Call) -> Result<KeyKind, Refusal> {
    match call.nonempty_text("type")? {
        Some(word) => KeyKind::parse(&word).map_err(|_| Refusal::bad(format!("unknown key type {word}"))),
        None => Ok(KeyKind::default()),
    }
}

pub(super) async fn delete(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    match remove(desk, desk.at(name), false).await {
        Err(status) if status.code() == Code::NotFound => {
            Err(Refusal::bad(format!("error deleting policy {name}: could not delete key; not found")).recorded())
        }
        Err(status) if status.code() == Code::InvalidArgument => {
            Err(Refusal::bad(format!("error deleting policy {name}: {}", status.message())).recorded())
        }
        removed => Ok(removed.map(|()| Answer::Nothing)?),
    }
}

async fn remove(desk: &Desk<'_>, name: String, even_so: bool) -> Result<(), tonic::Status> {
    let asked = v1::DeleteTransitKeyRequest { environment: desk.environment.clone(), name, even_so };
    desk.service().delete(asked).await.map(drop)
}

/// All keys of a mount that goes: whatever was encrypted by them is lost, as in Vault.
pub(in crate::vault) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount) -> Result<(), Refusal> {
    let desk = Desk::new(vault, call, mount);
    for at in all(&desk).await? {
        done_or(remove(&desk, at, true).await, Code::NotFound)?;
    }
    Ok(())
}

pub(super) async fn configure(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let call = desk.call;
    let oldest = call.number_u32("min_decryption_version")?;
    let asked = v1::ConfigureTransitKeyRequest {
        environment: desk.environment.clone(),
        name: desk.at(name),
        min_decryption_version: oldest,
        min_encryption_version: call.number_u32("min_encryption_version")?,
        deletion_allowed: call.flag("deletion_allowed")?,
        exportable: call.is_on("exportable")?,
        plaintext_backup: call.is_on("allow_plaintext_backup")?,
        rotate_every_ms: call.span_ms("auto_rotate_period")?,
    };
    let configured = desk.service().configure(asked).await;
    let key = configured.map_err(missing_is(format!("no existing key named {name} could be found")))?.into_inner();
    for (field, is_on) in [("exportable", key.exportable), ("allow_plaintext_backup", key.plaintext_backup)] {
        if is_on && call.flag(field)? == Some(false) {
            call.warn(format!("{field} is still true: once enabled, it cannot be disabled"));
        }
    }
    let forced = "since Vault 0.3 (prior to the OpenBao fork), transit key numbering starts at 1; forcing minimum to 1";
    let warnings = if oldest == Some(0) { vec![forced.to_owned()] } else { Vec::new() };
    Ok(Envelope { data: shown(desk, &key), warnings, ..Envelope::default() }.into())
}

pub(super) async fn rotate(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let rotated = desk.service().rotate(desk.key(name)).await.map_err(missing_is("key not found"))?;
    Ok(Answer::data(shown(desk, &rotated.into_inner())))
}

pub(super) async fn trim(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let oldest = desk.call.number_u32("min_available_version")?;
    let min_available_version = oldest.ok_or_else(|| Refusal::bad("missing min_available_version"))?;
    let asked = v1::TrimTransitKeyRequest { environment: desk.environment.clone(), name: desk.at(name), min_available_version };
    let trimmed = desk.service().trim(asked).await.map_err(missing_is("invalid key name"))?;
    Ok(Answer::data(shown(desk, &trimmed.into_inner())))
}

/// A key as Vault tells it.
fn shown(desk: &Desk<'_>, key: &v1::TransitKey) -> Value {
    let kind = KeyKind::parse(&key.r#type).unwrap_or_default();
    let brought = desk.known(&key.name).and_then(|known| known.brought.clone());
    let mut shown = json!({
        "name": desk.name_of(&key.name),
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
        "imported_key": brought.is_some(),
        "soft_deleted": false,
    });
    if let Some(brought) = brought {
        shown["imported_key_allow_rotation"] = brought.may_rotate.into();
    }
    if key.key_size > 0 {
        shown["key_size"] = key.key_size.into();
    }
    if key.derived {
        shown["kdf"] = "hkdf_sha256".into();
        shown["convergent_encryption"] = key.convergent.into();
        if key.convergent {
            // With -1 Vault says that each version of the key has its own.
            shown["convergent_encryption_version"] = (-1).into();
        }
    }
    if kind != KeyKind::Hmac {
        let versions = key.versions.iter().map(|version| (version.version.to_string(), version_shown(key, kind, version)));
        shown["keys"] = versions.collect::<Map<_, _>>().into();
    }
    shown
}

fn version_shown(key: &v1::TransitKey, kind: KeyKind, version: &v1::TransitKeyVersion) -> Value {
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
        "creation_time": moment_ms(version.created_at_ms),
    })
}

/// The refusal of a `batch_input` that cannot be read.
pub(super) fn unread(why: &str) -> Refusal {
    fault(&format!("failed to parse batch input: {why}"))
}

/// Makes a key that a client encrypts with before anybody has made it, as Vault does.
pub(super) async fn create_needed(desk: &Desk<'_>, name: &str, derived: bool) -> Result<(), Refusal> {
    let convergent = desk.call.is_on("convergent_encryption")?;
    if convergent && !derived {
        let why = "convergent encryption requires derivation to be enabled, so context is required";
        return Err(Refusal::bad(why).recorded());
    }
    let kind = kind(desk.call)?;
    if !kind.is_symmetric() {
        return Err(Refusal::bad(format!("key type {} not supported for this operation", kind.word())).recorded());
    }
    let asked = v1::CreateTransitKeyRequest {
        environment: desk.environment.clone(),
        name: desk.at(name),
        r#type: kind.word().to_owned(),
        derived,
        convergent,
        needed: true,
        ..v1::CreateTransitKeyRequest::default()
    };
    done_or(desk.service().create(asked).await, Code::AlreadyExists)
}
