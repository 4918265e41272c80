//! Health, leader, init and seal endpoints. As in Vault, most need no authentication.

use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Refusal, Reply};
use crate::vault::{BOOTSTRAP_TIMEOUT, Vault, client};
use axum::http::StatusCode;
use node_domain::Reason;
use proto::v1;
use serde_json::{Value, json};
use std::time::Duration;
use storage_crypto::SealKind;
use tokio::time::Instant;

/// The Vault version that this API reports. Some clients refuse to work with a lower one.
const VERSION: &str = "1.15.0+holdfast";

/// How long to wait for a seal state change, and how often to poll.
const TRANSITION_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Routes a request on a node that is not unsealed.
pub(in crate::vault) async fn route_sealed(call: &Call) -> Result<Reply, Refusal> {
    match call.path.strip_prefix("sys/") {
        Some("health") => health(call, &seal_status(call).await?, None),
        Some(area @ ("seal-status" | "init" | "unseal")) => route(call, area).await,
        Some("leader") => Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec!["Vault is sealed".into()])),
        // Already sealed.
        Some("seal") if call.verb == Verb::Write => Ok(Reply::NoContent),
        _ => Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec!["Vault is sealed".into()])),
    }
}

pub(in crate::vault) async fn route(call: &Call, area: &str) -> Result<Reply, Refusal> {
    match (area, call.verb) {
        ("seal-status", Verb::Read) => Ok(Reply::Json(StatusCode::OK, to_response(&seal_status(call).await?))),
        ("init", Verb::Read) => {
            let is_initialized = seal_status(call).await?.phase() != Some(v1::SealPhase::Uninitialized);
            Ok(Reply::Json(StatusCode::OK, json!({ "initialized": is_initialized })))
        }
        ("init", Verb::Write) => init(call).await,
        ("unseal", Verb::Write) => unseal(call).await,
        ("leader", Verb::Read) => leader(call).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Seals this node and waits for that to take effect. Clients continue immediately, and their next request must reach a sealed
/// node on a new connection.
pub(super) async fn seal(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    client!(call.requester(), seal_client::SealClient).seal(v1::SealRequest {}).await?;
    // After a timeout, the next request is delayed instead.
    let _ = tokio::time::timeout(TRANSITION_TIMEOUT, vault.services.gate.clone().closed()).await;
    Ok(Reply::NoContent)
}

async fn seal_status(call: &Call) -> Result<v1::SealStatusResponse, Refusal> {
    let status = client!(call.requester(), seal_client::SealClient).status(v1::SealStatusRequest {}).await;
    Ok(status?.into_inner())
}

/// Polls until the node leaves `phase` or the timeout passes, and returns its seal status.
async fn wait_while(call: &Call, phase: &str) -> Result<v1::SealStatusResponse, Refusal> {
    let deadline = Instant::now() + TRANSITION_TIMEOUT;
    loop {
        let status = seal_status(call).await?;
        if status.phase != phase || Instant::now() > deadline {
            return Ok(status);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn to_response(status: &v1::SealStatusResponse) -> Value {
    let is_sealed = status.phase() != Some(v1::SealPhase::Unsealed);
    // A passphrase or a key file opens the seal by itself, as a single share does in Vault.
    let is_single_key = matches!(SealKind::parse(&status.kind), Some(SealKind::Passphrase | SealKind::KeyFile));
    let (threshold, shares) = if is_single_key { (1, 1) } else { (status.threshold, status.shares) };
    let mut body = json!({
        "type": if status.kind.is_empty() { "shamir" } else { &status.kind },
        "initialized": status.phase() != Some(v1::SealPhase::Uninitialized),
        "sealed": is_sealed,
        "t": threshold,
        "n": shares,
        "progress": status.progress,
        "nonce": status.set_id,
        "version": VERSION,
        "build_date": "",
        "migration": false,
        "recovery_seal": false,
        "storage_type": "raft",
    });
    if !is_sealed {
        body["cluster_id"] = storage_crypto::hex::encode(&status.cluster_id).into();
        body["cluster_name"] = "holdfast".into();
    }
    body
}

/// `sys/health` on an unsealed node. Clients call it right after unsealing, so it briefly waits for a newly unsealed node to
/// become ready.
pub(super) async fn unsealed_health(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    loop {
        let health = client!(call.requester(), cluster_client::ClusterClient).health(v1::HealthRequest {}).await?.into_inner();
        if health.ready || vault.unsealed_at.elapsed() > BOOTSTRAP_TIMEOUT {
            return self::health(call, &seal_status(call).await?, Some(health.ready));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Reports the node's state as an HTTP status code for load balancers, which can override each code. Every node serves every
/// request, so every ready node is active in Vault's terms. Vault's standbys serve requests too, so a check that accepts them
/// must still fail for a node that is not ready.
fn health(call: &Call, seal: &v1::SealStatusResponse, is_ready: Option<bool>) -> Result<Reply, Refusal> {
    let accepts_standbys =
        call.is_on("standbyok")? || call.is_on("perfstandbyok")? || call.number("standbycode")?.is_some_and(|code| code < 400);
    let (name, default) = match (seal.phase(), is_ready) {
        (Some(v1::SealPhase::Uninitialized), _) => ("uninitcode", 501),
        (Some(v1::SealPhase::Unsealed), Some(true)) => ("activecode", 200),
        (Some(v1::SealPhase::Unsealed), _) if !accepts_standbys => ("standbycode", 429),
        _ => ("sealedcode", 503),
    };
    let code = call.number(name)?.and_then(|code| u16::try_from(code).ok()).unwrap_or(default);
    let code = StatusCode::from_u16(code)
        .map_err(|_| Refusal::invalid(format!("bad request: {name} is not a valid HTTP status code")))?;
    let mut body = to_response(seal);
    for (name, value) in [
        ("standby", json!(is_ready != Some(true))),
        ("performance_standby", json!(false)),
        ("server_time_utc", json!(call.clock.as_ms() / 1000)),
        ("replication_performance_mode", json!("disabled")),
        ("replication_dr_mode", json!("disabled")),
    ] {
        body[name] = value;
    }
    Ok(Reply::Json(code, body))
}

/// Reports whether this node is the leader. The leader's addresses are included only for callers whose token may read the cluster
/// status.
async fn leader(call: &Call) -> Result<Reply, Refusal> {
    let mut cluster = client!(call.requester(), cluster_client::ClusterClient);
    let is_self = cluster.health(v1::HealthRequest {}).await?.into_inner().role() == Some(v1::NodeRole::Leader);
    let mut body = json!({
        "ha_enabled": true,
        "is_self": is_self,
        "leader_address": "",
        "leader_cluster_address": "",
        "performance_standby": false,
        "performance_standby_last_remote_wal": 0,
    });
    if !call.token.is_empty()
        && let Ok(status) = cluster.status(v1::StatusRequest {}).await
    {
        let status = status.into_inner();
        let leader = status.members.iter().find(|member| member.leader);
        body["leader_address"] = leader.map(|leader| format!("https://{}", leader.client_address)).into();
        body["leader_cluster_address"] = leader.map(|leader| format!("https://{}", leader.peer_address)).into();
        body["raft_committed_index"] = status.committed_index.into();
        body["raft_applied_index"] = status.applied_index.into();
    }
    Ok(Reply::Json(StatusCode::OK, body))
}

async fn init(call: &Call) -> Result<Reply, Refusal> {
    if seal_status(call).await?.phase() != Some(v1::SealPhase::Uninitialized) {
        return Err(Refusal::invalid("Vault is already initialized").recorded());
    }
    let advice = "Shares and the root token are returned unencrypted: initialize without PGP keys";
    call.refuse_any(&["pgp_keys", "recovery_pgp_keys", "root_token_pgp_key"], advice)?;
    let request = v1::InitRequest {
        shares: call.number_u32("secret_shares")?.unwrap_or(0),
        threshold: call.number_u32("secret_threshold")?.unwrap_or(0),
        setup_code: call.text("setup_code")?.unwrap_or_default(),
        ..Default::default()
    };
    let created = client!(call.requester(), seal_client::SealClient).init(request).await?.into_inner();
    Ok(Reply::Json(
        StatusCode::OK,
        json!({ "keys": created.shares, "keys_base64": created.shares, "root_token": created.root_token }),
    ))
}

async fn unseal(call: &Call) -> Result<Reply, Refusal> {
    let key = call.text("key")?.unwrap_or_default();
    let reset = call.is_on("reset")?;
    if key.is_empty() && !reset {
        return Err(Refusal::invalid("'key' must be specified in request body as JSON, or 'reset' set to true"));
    }
    let status = wait_while(call, "sealing").await?;
    if status.phase() == Some(v1::SealPhase::Unsealed) {
        return Ok(Reply::Json(StatusCode::OK, to_response(&status)));
    }
    let mut request = v1::UnsealRequest { reset, ..Default::default() };
    match SealKind::parse(&status.kind) {
        Some(SealKind::Passphrase) => request.passphrase = key,
        Some(SealKind::KeyFile) => request.key_file = key,
        _ => request.share = key,
    }
    match client!(call.requester(), seal_client::SealClient).unseal(request).await {
        // Vault accepts a repeated share without an error. It still uses up an unseal attempt.
        Err(refusal) if !matches!(node_core::status::reason_of(&refusal), Some(Reason::RepeatedShare { .. })) => {
            return Err(refusal.into());
        }
        _ => {}
    }
    // Clients continue as soon as they get the response, so wait for unsealing to finish.
    let status = wait_while(call, "unsealing").await?;
    Ok(Reply::Json(StatusCode::OK, to_response(&status)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seal_that_one_key_opens_is_one_share_to_clients() {
        for (kind, shares, expected) in [("key-file", 0, 1), ("passphrase", 0, 1), ("shamir", 5, 5), ("aws-kms", 0, 0)] {
            let status = v1::SealStatusResponse { kind: kind.into(), shares, ..Default::default() };
            assert_eq!(to_response(&status)["n"], expected, "{kind}");
        }
    }
}
