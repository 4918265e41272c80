//! Exports, backs up and restores transit keys.

use super::TransitContext;
use crate::vault::reply::{Refusal, Reply, internal_error, or_not_found};
use node_services::transit::Backup;
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::{Code, Status};

pub(super) async fn export(ctx: &TransitContext<'_>, part: &str, name: &str, version: &str) -> Result<Reply, Refusal> {
    let version = match version {
        "" => 0,
        "latest" => or_not_found(ctx.service().get(ctx.key_request(name)).await)?.newest_version,
        number => {
            let number = number.strip_prefix('v').unwrap_or(number).parse::<u32>().ok().filter(|number| *number > 0);
            number.ok_or_else(|| Refusal::invalid("invalid key version"))?
        }
    };
    let request = v1::ExportTransitKeyRequest {
        environment: ctx.environment.clone(),
        name: ctx.key_path(name),
        part: part.to_owned(),
        format: ctx.call.text("format")?.unwrap_or_default(),
        version,
    };
    let exported = or_not_found(ctx.service().export(request).await)?;
    let keys: Map<String, Value> = exported.keys.into_iter().map(|key| (key.version.to_string(), key.key.into())).collect();
    Ok(Reply::data(json!({ "name": name, "type": exported.r#type, "keys": keys })))
}

/// Vault reports a failed backup or restore as a server error.
fn backup_error(name: &str) -> impl FnOnce(Status) -> Refusal {
    let name = name.to_owned();
    move |status| match status.code() {
        Code::NotFound => internal_error(&format!("key {name:?} not found")).recorded(),
        Code::AlreadyExists => internal_error(&format!("key {name:?} already exists")).recorded(),
        Code::InvalidArgument => internal_error(status.message()).recorded(),
        _ => status.into(),
    }
}

pub(super) async fn backup(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let response = ctx.service().backup(ctx.key_request(name)).await.map_err(backup_error(name))?;
    Ok(Reply::data(json!({ "backup": response.into_inner().backup })))
}

pub(super) async fn restore(ctx: &TransitContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let backup = ctx.call.nonempty_text("backup")?.ok_or_else(|| Refusal::invalid("'backup' must be supplied"))?;
    let name = match name {
        "" => crate::vault::paths::to_vault(&Backup::parse(&backup).map_err(|why| internal_error(&why))?.name),
        name => name.to_owned(),
    };
    let request = v1::RestoreTransitKeyRequest {
        environment: ctx.environment.clone(),
        name: ctx.key_path(&name),
        backup,
        force: ctx.call.is_on("force")?,
    };
    ctx.service().restore(request).await.map_err(backup_error(&name))?;
    Ok(Reply::NoContent)
}
