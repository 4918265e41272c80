//! `identity/oidc/key/`: signing keys, their rotation and their verification TTL.

use super::settings::{DEFAULT, KEYS, Settings, authorize, key_path, key_settings, roles_of_key, transit_key};
use crate::vault::call::Call;
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::settings_store::VAULT_ENV;
use crate::vault::{Vault, client};
use node_domain::limits::TRANSIT_PERIOD_MS_MIN;
use proto::v1;
use serde_json::json;
use tonic::Code;

pub(super) async fn list(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    authorize(vault, call).await?;
    Reply::keys(vault.entries(KEYS).into_iter().map(|(name, _)| name).collect())
}

pub(super) async fn read(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    authorize(vault, call).await?;
    let current = key_settings(vault, name).ok_or_else(Refusal::not_found)?;
    Ok(Reply::data(json!({
        "algorithm": current.algorithm,
        "rotation_period": current.rotation_seconds,
        "verification_ttl": current.verification_seconds,
        "allowed_client_ids": current.clients,
    })))
}

pub(super) async fn write(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    let seconds = |name: &str| Ok::<_, Refusal>(call.duration_ms(name)?.map(|ms| ms / 1000));
    let rotation = seconds("rotation_period")?;
    let verification = seconds("verification_ttl")?;
    let algorithm = call.nonempty_text("algorithm")?;
    let clients = call.texts("allowed_client_ids")?;
    authorize(vault, call).await?;
    let before = key_settings(vault, name);
    let current = before.clone().unwrap_or_else(Settings::new);
    // Each algorithm has a separate transit key, whose version numbers restart at 1.
    let is_same_key = algorithm.as_ref().is_none_or(|algorithm| *algorithm == current.algorithm);
    let rescheduled =
        transit_key(vault, name, &current).filter(|_| rotation.is_some_and(|seconds| seconds != current.rotation_seconds));
    let pinned = rescheduled.and_then(|key| current.start_times(&key).pop()).or(current.pinned_start);
    let after = Settings {
        algorithm: algorithm.unwrap_or(current.algorithm),
        rotation_seconds: rotation.unwrap_or(current.rotation_seconds),
        verification_seconds: verification.unwrap_or(current.verification_seconds),
        clients: clients.unwrap_or(current.clients),
        ttl_override: current.ttl_override.filter(|_| is_same_key),
        pinned_start: pinned.filter(|_| is_same_key),
    };
    check_settings(vault, name, &after).map_err(|why| Refusal::invalid(why).recorded())?;
    save(vault, call, name, &after).await?;
    // The key for the previous algorithm no longer signs, and need not be trusted.
    match before.filter(|before| before.algorithm != after.algorithm) {
        Some(before) => remove(call, name, &before).await.map(|()| Reply::NoContent),
        None => Ok(Reply::NoContent),
    }
}

fn check_settings(vault: &Vault, name: &str, after: &Settings) -> Result<(), String> {
    if after.kind().is_none() {
        return Err(format!("unknown signing algorithm {:?}", after.algorithm));
    }
    if after.rotation_seconds * 1000 < TRANSIT_PERIOD_MS_MIN {
        return Err("rotation_period must be at least one hour".to_owned());
    }
    if after.verification_seconds > 10 * after.rotation_seconds {
        return Err("verification_ttl cannot be longer than 10x rotation_period".to_owned());
    }
    let longest = roles_of_key(vault, name).map(|(_, role)| role.ttl_seconds).max().unwrap_or(0);
    if longest > after.verification_seconds {
        let max_seconds = after.verification_seconds;
        return Err(format!(
            "unable to update key {name:?} because it is currently referenced by one or more roles with a token ttl greater than {max_seconds} \
             seconds"
        ));
    }
    Ok(())
}

/// Creates or reconfigures the transit key, then stores its settings. This order ensures that settings never exist without a key.
async fn save(vault: &Vault, call: &Call, name: &str, settings: &Settings) -> Result<(), Refusal> {
    vault.ensure_settings_env(call).await?;
    let mut transit = client!(call.requester(), transit_client::TransitClient);
    let environment = VAULT_ENV.to_owned();
    let path = key_path(name, &settings.algorithm);
    let rotate_every_ms = settings.rotation_seconds * 1000;
    let kind = settings.kind().map(|(kind, _)| kind.word().to_owned()).unwrap_or_default();
    let request = v1::CreateTransitKeyRequest {
        environment: environment.clone(),
        name: path.clone(),
        r#type: kind,
        rotate_every_ms,
        ..v1::CreateTransitKeyRequest::default()
    };
    match transit.create(request).await {
        Err(status) if status.code() == Code::AlreadyExists => {
            let rotate_every_ms = Some(rotate_every_ms);
            let request = v1::ConfigureTransitKeyRequest { environment, name: path, rotate_every_ms, ..Default::default() };
            transit.configure(request).await?;
        }
        result => drop(result?),
    }
    vault.put_entry(call, KEYS, name, settings.to_entry(), "").await
}

/// Creates the [`DEFAULT`] key when a role references it before it exists. Every role may use it.
pub(super) async fn create_default(vault: &Vault, call: &Call) -> Result<Settings, Refusal> {
    let settings = Settings { clients: vec!["*".to_owned()], ..Settings::new() };
    save(vault, call, DEFAULT, &settings).await.map(|()| settings)
}

async fn remove(call: &Call, name: &str, settings: &Settings) -> Result<(), Refusal> {
    let name = key_path(name, &settings.algorithm);
    let request = v1::DeleteTransitKeyRequest { environment: VAULT_ENV.to_owned(), name, even_so: true };
    ignore_code(client!(call.requester(), transit_client::TransitClient).delete(request).await, Code::NotFound)
}

pub(super) async fn delete(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    if name == DEFAULT {
        return Err(Refusal::invalid(format!("deletion of key {DEFAULT:?} not allowed")));
    }
    authorize(vault, call).await?;
    let Some(current) = key_settings(vault, name) else { return Ok(Reply::NoContent) };
    let roles: Vec<String> = roles_of_key(vault, name).map(|(role, _)| role).collect();
    if !roles.is_empty() {
        let roles = roles.join(", ");
        let why = format!("unable to delete key {name:?} because it is currently referenced by these roles: {roles}");
        return Err(Refusal::invalid(why).recorded());
    }
    remove(call, name, &current).await?;
    vault.delete_entry(call, KEYS, name).await.map(|()| Reply::NoContent)
}

pub(super) async fn rotate(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    let ttl_override = call.duration_ms("verification_ttl")?.map(|ms| ms / 1000);
    authorize(vault, call).await?;
    let current = key_settings(vault, name);
    let mut current = current.ok_or_else(|| Refusal::invalid(format!("no named key found at {name:?}")).recorded())?;
    let request = v1::TransitKeyRequest { environment: VAULT_ENV.to_owned(), name: key_path(name, &current.algorithm) };
    let rotated = client!(call.requester(), transit_client::TransitClient).rotate(request).await?.into_inner();
    if let Some(seconds) = ttl_override {
        current.ttl_override = Some((rotated.newest_version.saturating_sub(1), seconds));
        vault.put_entry(call, KEYS, name, current.to_entry(), "").await?;
    }
    Ok(Reply::NoContent)
}
