//! `sys/rekey`: replaces the seal's shares. With `require_verification`, the old seal stays valid until the new shares have been
//! submitted.

use super::{ShareCollector, parse_share, seal_threshold};
use crate::in_process::Requester;
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Envelope, Refusal, Reply};
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

/// TTL of the root token that is generated for an unauthenticated rekey.
const ROOT_TOKEN_TTL_MS: u64 = 60_000;

/// A rekey in progress.
pub(super) struct Attempt {
    pub(super) progress: ShareCollector,
    shares: u32,
    threshold: u32,
    must_verify: bool,
    /// The id of the new seal, while it awaits verification.
    staged: Option<String>,
}

pub(super) async fn route(vault: &Vault, call: &Call, operation: &str, has_token: bool) -> Result<Reply, Refusal> {
    if operation == "backup" {
        return match call.verb {
            Verb::Delete => Ok(Reply::NoContent),
            _ => Err(Refusal::invalid("no backed-up keys found").recorded()),
        };
    }
    if has_token {
        vault.authorize(call, "keys", "", "seal").await?;
    }
    check_leader(call).await?;
    match (operation, call.verb) {
        ("init", Verb::Read) => {
            let needed = seal_threshold(call).await?;
            Ok(Reply::flattened(status(vault.attempts.rekey.lock().as_ref(), needed)))
        }
        ("init", Verb::Write) => begin(vault, call).await,
        ("init", Verb::Delete) => {
            *vault.attempts.rekey.lock() = None;
            Ok(Reply::NoContent)
        }
        ("update", Verb::Write) => submit_share(vault, call, has_token).await,
        ("verify", Verb::Read) => verification_status(vault, false),
        ("verify", Verb::Delete) => verification_status(vault, true),
        ("verify", Verb::Write) => verify(vault, call, has_token).await,
        _ => Err(Refusal::unsupported_path().recorded()),
    }
}

/// Only the leader can rekey, so shares submitted to another node would be wasted.
async fn check_leader(call: &Call) -> Result<(), Refusal> {
    let health = client!(call.requester(), cluster_client::ClusterClient).health(v1::HealthRequest {}).await?.into_inner();
    if health.role() == Some(v1::NodeRole::Leader) {
        return Ok(());
    }
    let why = "this node is not the leader: send the request to the leader, which `sys/storage/raft/configuration` shows";
    Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec![why.to_owned()]).recorded())
}

fn status(attempt: Option<&Attempt>, needed: usize) -> Value {
    json!({
        "nonce": attempt.map_or("", |attempt| &attempt.progress.nonce),
        "started": attempt.is_some(),
        "t": attempt.map_or(0, |attempt| attempt.threshold),
        "n": attempt.map_or(0, |attempt| attempt.shares),
        "progress": attempt.filter(|attempt| attempt.staged.is_none()).map_or(0, |attempt| attempt.progress.shares.len()),
        "required": needed,
        "pgp_fingerprints": null,
        "backup": false,
        "verification_required": attempt.is_some_and(|attempt| attempt.must_verify),
        "verification_nonce": attempt.filter(|attempt| attempt.staged.is_some()).map_or("", |attempt| &attempt.progress.nonce),
    })
}

async fn begin(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    if call.field("pgp_keys").is_some() || call.is_on("backup")? {
        return Err(Refusal::invalid("pgp_keys and backup are not supported by Holdfast: use require_verification").recorded());
    }
    let shares = call.number_u32("secret_shares")?.unwrap_or(0);
    let threshold = call.number_u32("secret_threshold")?.unwrap_or(0);
    if threshold > shares {
        return Err(Refusal::invalid("secret_threshold cannot be larger than secret_shares").recorded());
    }
    let needed = seal_threshold(call).await?;
    let mut attempt = vault.attempts.rekey.lock();
    if attempt.is_some() {
        return Err(Refusal::invalid("rekey already in progress").recorded());
    }
    let must_verify = call.is_on("require_verification")?;
    let active = Attempt { progress: ShareCollector::new(needed, &vault.attempts), shares, threshold, must_verify, staged: None };
    Ok(Reply::flattened(status(Some(attempt.insert(active)), needed)))
}

/// Returns who performs the rekey: the authenticated caller, or else a root token generated from the `current` shares.
async fn rekey_requester(call: &Call, current: &[String], has_token: bool) -> Result<Requester, Refusal> {
    if has_token {
        return Ok(call.requester());
    }
    let request = v1::RootTokenRequest { current: current.to_vec(), ttl_ms: ROOT_TOKEN_TTL_MS };
    let response = client!(call.requester(), seal_client::SealClient).root_token(request).await?.into_inner();
    Ok(call.requester().with_token(&response.token)?.with_request_id(uuid::Uuid::new_v4()))
}

async fn submit_share(vault: &Vault, call: &Call, has_token: bool) -> Result<Reply, Refusal> {
    let (key, nonce) = parse_share(call)?;
    let (current, settings) = {
        let mut attempt = vault.attempts.rekey.lock();
        let active = attempt.as_mut().filter(|attempt| attempt.staged.is_none());
        let active = active.ok_or_else(|| Refusal::invalid("no rekey in progress").recorded())?;
        match active.progress.add(key, &nonce)? {
            None => return Ok(Reply::flattened(status(Some(active), active.progress.threshold))),
            Some(current) => (current, (active.shares, active.threshold, active.must_verify)),
        }
    };
    let (shares, threshold, must_verify) = settings;
    let requester = rekey_requester(call, &current, has_token).await?;
    // Vault clients are unaware of additional seals, so a rekey through this API must keep them.
    let seal = client!(call.requester(), seal_client::SealClient).status(v1::SealStatusRequest {}).await?.into_inner();
    let keep_others = !seal.additional_kinds.is_empty();
    let request = v1::RekeyRequest { current, shares, threshold, keep_others, ..Default::default() };
    let response = client!(requester, keys_client::KeysClient).rekey(request).await?.into_inner();
    let verification = ShareCollector::new(usize::try_from(threshold).unwrap_or(usize::MAX), &vault.attempts);
    let mut data = json!({
        "complete": true,
        "keys": response.shares,
        "keys_base64": response.shares,
        "nonce": nonce,
        "backup": false,
        "pgp_fingerprints": null,
        "verification_required": must_verify,
        "verification_nonce": "",
    });
    if must_verify {
        data["verification_nonce"] = verification.nonce.as_str().into();
        let staged = Some(response.id);
        *vault.attempts.rekey.lock() = Some(Attempt { progress: verification, shares, threshold, must_verify, staged });
        return Ok(Reply::flattened(data));
    }
    let requester = requester.clone().with_request_id(uuid::Uuid::new_v4());
    let warnings = confirm(&requester, response.id, response.shares.into_iter().take(verification.threshold).collect()).await?;
    *vault.attempts.rekey.lock() = None;
    Ok(Envelope { data, is_flattened: true, warnings, ..Envelope::default() }.into())
}

/// Activates the new shares and returns warnings about unfinished steps. Once they are active the caller must receive them,
/// whatever fails later.
async fn confirm(requester: &Requester, id: String, proof: Vec<String>) -> Result<Vec<String>, Refusal> {
    let request = v1::ConfirmRekeyRequest { id, proof, without_proof: false };
    match client!(requester, keys_client::KeysClient).confirm_rekey(request).await {
        Err(status) if status.code() == Code::Aborted => Ok(vec![status.message().to_owned()]),
        Err(status) => Err(status.into()),
        Ok(_) => Ok(Vec::new()),
    }
}

/// Returns the verification progress. With `restart`, the shares submitted so far are discarded first.
fn verification_status(vault: &Vault, restart: bool) -> Result<Reply, Refusal> {
    let mut attempt = vault.attempts.rekey.lock();
    let staged = attempt.as_mut().filter(|attempt| attempt.staged.is_some());
    let staged = staged.ok_or_else(|| Refusal::invalid("no rekey verification in progress").recorded())?;
    if restart {
        staged.progress.restart();
    }
    Ok(Reply::flattened(json!({
        "nonce": staged.progress.nonce,
        "started": true,
        "t": staged.threshold,
        "n": staged.shares,
        "progress": staged.progress.shares.len(),
    })))
}

async fn verify(vault: &Vault, call: &Call, has_token: bool) -> Result<Reply, Refusal> {
    let (key, nonce) = parse_share(call)?;
    let (proof, id) = {
        let mut attempt = vault.attempts.rekey.lock();
        let found = attempt.as_mut().and_then(|attempt| Some((attempt.staged.clone()?, attempt)));
        let (id, staged) = found.ok_or_else(|| Refusal::invalid("no rekey verification in progress").recorded())?;
        match staged.progress.add(key, &nonce)? {
            None => {
                drop(attempt);
                return verification_status(vault, false);
            }
            Some(proof) => (proof, id),
        }
    };
    if !has_token {
        let why = "the new shares are not active yet: verify them with a token, or omit require_verification";
        return Err(Refusal::new(StatusCode::FORBIDDEN, vec![why.to_owned()]).recorded());
    }
    let warnings = confirm(&call.requester(), id, proof).await?;
    *vault.attempts.rekey.lock() = None;
    Ok(Envelope { data: json!({ "nonce": nonce, "complete": true }), is_flattened: true, warnings, ..Envelope::default() }.into())
}
