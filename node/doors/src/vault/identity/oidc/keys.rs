//! `identity/oidc/key/`: the keys that sign, and how long each version of one is believed.

use super::settings::{DEFAULT, KEYS, Settings, at, check, found, roles_of_key, settings};
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal, done_or};
use crate::vault::settings_store::HOME;
use crate::vault::{Vault, client};
use node_domain::limits::TRANSIT_PERIOD_MS_MIN;
use proto::v1;
use serde_json::json;
use tonic::Code;

pub(super) async fn list(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    check(vault, call).await?;
    Answer::keys(vault.shelf(KEYS).into_iter().map(|(name, _)| name).collect())
}

pub(super) async fn read(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    check(vault, call).await?;
    let known = settings(vault, name).ok_or_else(Refusal::missing)?;
    Ok(Answer::data(json!({
        "algorithm": known.algorithm,
        "rotation_period": known.rotation_seconds,
        "verification_ttl": known.verification_seconds,
        "allowed_client_ids": known.clients,
    })))
}

pub(super) async fn write(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    let seconds = |name: &str| Ok::<_, Refusal>(call.span_ms(name)?.map(|ms| ms / 1000));
    let (rotation, verification) = (seconds("rotation_period")?, seconds("verification_ttl")?);
    let (algorithm, clients) = (call.nonempty_text("algorithm")?, call.texts("allowed_client_ids")?);
    check(vault, call).await?;
    let before = settings(vault, name);
    let known = before.clone().unwrap_or_else(Settings::new);
    // Another algorithm is another key, whose versions begin at 1 again.
    let is_same_key = algorithm.as_ref().is_none_or(|algorithm| *algorithm == known.algorithm);
    let rescheduled = found(vault, name, &known).filter(|_| rotation.is_some_and(|seconds| seconds != known.rotation_seconds));
    let pinned = rescheduled.and_then(|key| known.starts(&key).pop()).or(known.pinned);
    let after = Settings {
        algorithm: algorithm.unwrap_or(known.algorithm),
        rotation_seconds: rotation.unwrap_or(known.rotation_seconds),
        verification_seconds: verification.unwrap_or(known.verification_seconds),
        clients: clients.unwrap_or(known.clients),
        hurried: known.hurried.filter(|_| is_same_key),
        pinned: pinned.filter(|_| is_same_key),
    };
    check_settings(vault, name, &after).map_err(|why| Refusal::bad(why).recorded())?;
    make(vault, call, name, &after).await?;
    // The key of another algorithm signs nothing any more, and nobody has to believe it.
    match before.filter(|before| before.algorithm != after.algorithm) {
        Some(before) => remove(call, name, &before).await.map(|()| Answer::Nothing),
        None => Ok(Answer::Nothing),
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
        let most = after.verification_seconds;
        return Err(format!(
            "unable to update key {name:?} because it is currently referenced by one or more roles with a token ttl greater than {most} \
             seconds"
        ));
    }
    Ok(())
}

/// Makes the key if it does not exist, and then keeps its settings. In this order, there are never settings without a key that signs.
async fn make(vault: &Vault, call: &Call, name: &str, settings: &Settings) -> Result<(), Refusal> {
    vault.make_home(call).await?;
    let mut transit = client!(call.asker(), transit_client::TransitClient);
    let (environment, at) = (HOME.to_owned(), at(name, &settings.algorithm));
    let rotate_every_ms = settings.rotation_seconds * 1000;
    let kind = settings.kind().map(|(kind, _)| kind.word().to_owned()).unwrap_or_default();
    let asked = v1::CreateTransitKeyRequest {
        environment: environment.clone(),
        name: at.clone(),
        r#type: kind,
        rotate_every_ms,
        ..v1::CreateTransitKeyRequest::default()
    };
    match transit.create(asked).await {
        Err(status) if status.code() == Code::AlreadyExists => {
            let rotate_every_ms = Some(rotate_every_ms);
            let asked = v1::ConfigureTransitKeyRequest { environment, name: at, rotate_every_ms, ..Default::default() };
            transit.configure(asked).await?;
        }
        made => drop(made?),
    }
    vault.shelve(call, KEYS, name, settings.written(), "").await
}

/// Makes the key [`DEFAULT`], for a role that names it before anybody has made it. This key signs for every role.
pub(super) async fn make_default(vault: &Vault, call: &Call) -> Result<Settings, Refusal> {
    let settings = Settings { clients: vec!["*".to_owned()], ..Settings::new() };
    make(vault, call, DEFAULT, &settings).await.map(|()| settings)
}

async fn remove(call: &Call, name: &str, settings: &Settings) -> Result<(), Refusal> {
    let name = at(name, &settings.algorithm);
    let asked = v1::DeleteTransitKeyRequest { environment: HOME.to_owned(), name, even_so: true };
    done_or(client!(call.asker(), transit_client::TransitClient).delete(asked).await, Code::NotFound)
}

pub(super) async fn delete(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    if name == DEFAULT {
        return Err(Refusal::bad(format!("deletion of key {DEFAULT:?} not allowed")));
    }
    check(vault, call).await?;
    let Some(known) = settings(vault, name) else { return Ok(Answer::Nothing) };
    let roles: Vec<String> = roles_of_key(vault, name).map(|(role, _)| role).collect();
    if !roles.is_empty() {
        let roles = roles.join(", ");
        let why = format!("unable to delete key {name:?} because it is currently referenced by these roles: {roles}");
        return Err(Refusal::bad(why).recorded());
    }
    remove(call, name, &known).await?;
    vault.unshelve(call, KEYS, name).await.map(|()| Answer::Nothing)
}

pub(super) async fn rotate(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    let hurry = call.span_ms("verification_ttl")?.map(|ms| ms / 1000);
    check(vault, call).await?;
    let known = settings(vault, name);
    let mut known = known.ok_or_else(|| Refusal::bad(format!("no named key found at {name:?}")).recorded())?;
    let asked = v1::TransitKeyRequest { environment: HOME.to_owned(), name: at(name, &known.algorithm) };
    let rotated = client!(call.asker(), transit_client::TransitClient).rotate(asked).await?.into_inner();
    if let Some(seconds) = hurry {
        known.hurried = Some((rotated.newest_version.saturating_sub(1), seconds));
        vault.shelve(call, KEYS, name, known.written(), "").await?;
    }
    Ok(Answer::Nothing)
}
