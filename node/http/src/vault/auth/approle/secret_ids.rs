//! AppRole secret ids, which machines present at each login.

use super::Role;
use crate::vault::auth::network_spelling;
use crate::vault::client;
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::settings_store::{number, set_field};
use crate::vault::times::{rfc3339_ms, seconds_between};
use axum::http::StatusCode;
use proto::v1;
use serde_json::json;
use tonic::Code;

/// Holdfast has one list of networks for `cidr_list` and `token_bound_cidrs`. This key in the metadata of a secret id names the fields that
/// were written, unless that was `cidr_list` alone. Vault clients are not shown it.
pub(super) const NETWORK_FIELDS: &str = "holdfast.network_fields";
/// Another hidden key, with the [spellings](network_spelling) of the networks.
pub(super) const NETWORK_SPELLING: &str = "holdfast.network_spelling";
const FIELDS: [&str; 2] = ["cidr_list", "token_bound_cidrs"];

/// Issues a secret id with the given text, or a random one if that is empty.
pub(super) async fn issue(role: &Role<'_>, preset: String) -> Result<Reply, Refusal> {
    let networks = [role.call.texts("cidr_list")?, role.call.texts("token_bound_cidrs")?];
    let mut lists = networks.into_iter().flatten().filter(|networks| !networks.is_empty());
    let networks = lists.next().unwrap_or_default();
    if lists.any(|other| other != networks) {
        return Err(Refusal::invalid("cidr_list and token_bound_cidrs are the same in Holdfast: name them once"));
    }
    let mut metadata = role.call.text_map("metadata")?;
    metadata.remove(NETWORK_FIELDS);
    set_field(&mut metadata, NETWORK_SPELLING, Some(network_spelling::encode(&networks)));
    if role.call.is_set(FIELDS[1]) {
        let written: Vec<&str> = FIELDS.into_iter().filter(|name| role.call.is_set(name)).collect();
        metadata.insert(NETWORK_FIELDS.to_owned(), written.join(","));
    }
    role.check_exists().await?;
    let settings = role.settings();
    let stricter = |requested: Option<u64>, preset: u64| match requested.filter(|requested| *requested > 0) {
        Some(requested) if preset > 0 => requested.min(preset),
        Some(requested) => requested,
        None => preset,
    };
    let ttl_ms = stricter(role.call.duration_ms("ttl")?, number(&settings, "ttl_ms"));
    let uses = stricter(role.call.number("num_uses")?, number(&settings, "uses"));
    let request = v1::IssueSecretIdRequest {
        name: role.machine.clone(),
        ttl_ms,
        uses: u32::try_from(uses).unwrap_or(u32::MAX),
        wrap_ttl_ms: 0,
        networks,
        metadata,
        secret_id: preset,
    };
    let issued = client!(role.call.requester(), machines_client::MachinesClient).issue_secret_id(request).await?.into_inner();
    let details = issued.details.unwrap_or_default();
    Ok(Reply::data(json!({
        "secret_id": issued.secret_id,
        "secret_id_accessor": details.accessor,
        "secret_id_num_uses": details.uses_left,
        "secret_id_ttl": ttl_seconds(&details),
    })))
}

/// Returns a secret id's total lifetime, or 0 if it never expires.
fn ttl_seconds(secret: &v1::SecretId) -> u64 {
    seconds_between(secret.created_at_ms, secret.expires_at_ms)
}

pub(super) async fn list_secret_ids(role: &Role<'_>) -> Result<Vec<v1::SecretId>, Refusal> {
    let request = v1::MachineRequest { name: role.machine.clone() };
    let listed = client!(role.call.requester(), machines_client::MachinesClient).list_secret_ids(request).await?;
    Ok(listed.into_inner().secret_ids)
}

/// Returns the accessor of the secret id that a request names, either directly or by its accessor.
fn requested_accessor(role: &Role<'_>, part: &str) -> Result<String, Refusal> {
    if part == "secret-id-accessor" {
        return Ok(role.call.text("secret_id_accessor")?.unwrap_or_default());
    }
    Ok(role.accessor(&role.call.text("secret_id")?.unwrap_or_default()).to_string())
}

pub(super) async fn lookup(role: &Role<'_>, part: &str) -> Result<Reply, Refusal> {
    let accessor = requested_accessor(role, part)?;
    let found = list_secret_ids(role).await?.into_iter().find(|secret| secret.accessor == accessor);
    let Some(mut found) = found else {
        let why = "failed to find accessor entry for secret_id_accessor".into();
        return if part == "secret-id" {
            Ok(Reply::NoContent)
        } else {
            Err(Refusal::new(StatusCode::NOT_FOUND, vec![why]).recorded())
        };
    };
    let written = found.metadata.remove(NETWORK_FIELDS).unwrap_or_else(|| FIELDS[0].to_owned());
    let mut networks = json!(found.networks);
    network_spelling::restore(&mut networks, found.metadata.remove(NETWORK_SPELLING).as_ref());
    let [login_cidrs, token_cidrs] = FIELDS.map(|name| if written.contains(name) { networks.clone() } else { json!([]) });
    Ok(Reply::data(json!({
        "cidr_list": login_cidrs,
        "creation_time": rfc3339_ms(found.created_at_ms),
        "expiration_time": if found.expires_at_ms == 0 { "0001-01-01T00:00:00Z".into() } else { rfc3339_ms(found.expires_at_ms) },
        "last_updated_time": rfc3339_ms(found.created_at_ms),
        "metadata": found.metadata,
        "secret_id_accessor": found.accessor,
        "secret_id_num_uses": found.uses_left,
        "secret_id_ttl": ttl_seconds(&found),
        "token_bound_cidrs": token_cidrs,
    })))
}

pub(super) async fn destroy(role: &Role<'_>, part: &str) -> Result<Reply, Refusal> {
    let request = v1::RevokeSecretIdRequest { name: role.machine.clone(), accessor: requested_accessor(role, part)? };
    ignore_code(client!(role.call.requester(), machines_client::MachinesClient).revoke_secret_id(request).await, Code::NotFound)?;
    Ok(Reply::NoContent)
}
