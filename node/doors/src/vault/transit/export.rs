//! Exports and backups.

use super::Desk;
use crate::vault::reply::{Answer, Refusal, fault, found};
use node_services::transit::Backup;
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::{Code, Status};

pub(super) async fn export(desk: &Desk<'_>, part: &str, name: &str, version: &str) -> Result<Answer, Refusal> {
    let version = match version {
        "" => 0,
        "latest" => found(desk.service().get(desk.key(name)).await)?.newest_version,
        number => {
            let number = number.strip_prefix('v').unwrap_or(number).parse::<u32>().ok().filter(|number| *number > 0);
            number.ok_or_else(|| Refusal::bad("invalid key version"))?
        }
    };
    let asked = v1::ExportTransitKeyRequest {
        environment: desk.environment.clone(),
        name: desk.at(name),
        part: part.to_owned(),
        format: desk.call.text("format")?.unwrap_or_default(),
        version,
    };
    let exported = found(desk.service().export(asked).await)?;
    let keys: Map<String, Value> = exported.keys.into_iter().map(|key| (key.version.to_string(), key.key.into())).collect();
    Ok(Answer::data(json!({ "name": name, "type": exported.r#type, "keys": keys })))
}

/// Vault calls it a fault of the server when a key cannot be backed up or restored.
fn failed(name: &str) -> impl FnOnce(Status) -> Refusal {
    let name = name.to_owned();
    move |status| match status.code() {
        Code::NotFound => fault(&format!("key {name:?} not found")).recorded(),
        Code::AlreadyExists => fault(&format!("key {name:?} already exists")).recorded(),
        Code::InvalidArgument => fault(status.message()).recorded(),
        _ => status.into(),
    }
}

pub(super) async fn backup(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let taken = desk.service().backup(desk.key(name)).await.map_err(failed(name))?;
    Ok(Answer::data(json!({ "backup": taken.into_inner().backup })))
}

pub(super) async fn restore(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let backup = desk.call.nonempty_text("backup")?.ok_or_else(|| Refusal::bad("'backup' must be supplied"))?;
    let name = match name {
        "" => crate::vault::paths::to_vault(&Backup::parse(&backup).map_err(|why| fault(&why))?.name),
        name => name.to_owned(),
    };
    let asked = v1::RestoreTransitKeyRequest {
        environment: desk.environment.clone(),
        name: desk.at(&name),
        backup,
        force: desk.call.is_on("force")?,
    };
    desk.service().restore(asked).await.map_err(failed(&name))?;
    Ok(Answer::Nothing)
}
