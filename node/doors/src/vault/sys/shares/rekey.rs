//! `sys/rekey`: another seal. Where the client asks for it, the old one goes on counting until the new shares have been given back.

use super::{Gathered, needed, shown};
use crate::in_process::Asker;
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Answer, Envelope, Refusal};
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

/// How long the root token lasts that strangers change the seal with.
const ROOT_MS: u64 = 60_000;

/// Another seal that somebody asks for.
pub(super) struct Attempt {
    gathered: Gathered,
    shares: u32,
    threshold: u32,
    is_to_be_verified: bool,
    /// The new seal, which waits for its shares.
    staged: Option<String>,
}

pub(super) async fn answer(vault: &Vault, call: &Call, operation: &str, is_known: bool) -> Result<Answer, Refusal> {
    vault.attempts.rekey.lock().take_if(|attempt| attempt.gathered.is_over());
    if operation == "backup" {
        return match call.verb {
            Verb::Delete => Ok(Answer::Nothing),
            _ => Err(Refusal::bad("no backed-up keys found").recorded()),
        };
    }
    if is_known {
        vault.check_may(call, "keys", "", "seal").await?;
    }
    check_leading(call).await?;
    match (operation, call.verb) {
        ("init", Verb::Read) => {
            let needed = needed(call).await?;
            Ok(Answer::open(status(vault.attempts.rekey.lock().as_ref(), needed)))
        }
        ("init", Verb::Write) => begin(vault, call).await,
        ("init", Verb::Delete) => {
            *vault.attempts.rekey.lock() = None;
            Ok(Answer::Nothing)
        }
        ("update", Verb::Write) => add(vault, call, is_known).await,
        ("verify", Verb::Read) => verification(vault, false),
        ("verify", Verb::Delete) => verification(vault, true),
        ("verify", Verb::Write) => verify(vault, call, is_known).await,
        _ => Err(Refusal::unsupported_path().recorded()),
    }
}

/// The node that leads changes the seal: shares that are gathered elsewhere would be given in vain.
async fn check_leading(call: &Call) -> Result<(), Refusal> {
    let health = client!(call.asker(), cluster_client::ClusterClient).health(v1::HealthRequest {}).await?.into_inner();
    if health.role == "leader" {
        return Ok(());
    }
    let why = "this node is not the leader: send the request to the leader, which `sys/storage/raft/configuration` shows";
    Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec![why.to_owned()]).recorded())
}

fn status(attempt: Option<&Attempt>, needed: usize) -> Value {
    json!({
        "nonce": attempt.map_or("", |attempt| &attempt.gathered.nonce),
        "started": attempt.is_some(),
        "t": attempt.map_or(0, |attempt| attempt.threshold),
        "n": attempt.map_or(0, |attempt| attempt.shares),
        "progress": attempt.filter(|attempt| attempt.staged.is_none()).map_or(0, |attempt| attempt.gathered.given.len()),
        "required": needed,
        "pgp_fingerprints": null,
        "backup": false,
        "verification_required": attempt.is_some_and(|attempt| attempt.is_to_be_verified),
        "verification_nonce": attempt.filter(|attempt| attempt.staged.is_some()).map_or("", |attempt| &attempt.gathered.nonce),
    })
}

async fn begin(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    if call.field("pgp_keys").is_some() || call.is_on("backup")? {
        return Err(Refusal::bad("pgp_keys and backup are not supported by Holdfast: use require_verification").recorded());
    }
    let shares = call.number_u32("secret_shares")?.unwrap_or(0);
    let threshold = call.number_u32("secret_threshold")?.unwrap_or(0);
    if threshold > shares {
        return Err(Refusal::bad("secret_threshold cannot be larger than secret_shares").recorded());
    }
    let needed = needed(call).await?;
    let mut attempt = vault.attempts.rekey.lock();
    if attempt.is_some() {
        return Err(Refusal::bad("rekey already in progress").recorded());
    }
    let is_to_be_verified = call.is_on("require_verification")?;
    let begun = Attempt { gathered: Gathered::new(needed), shares, threshold, is_to_be_verified, staged: None };
    Ok(Answer::open(status(Some(attempt.insert(begun)), needed)))
}

/// In whose name the seal is changed: the caller's, or that of a root token, which whoever opens the seal can have.
async fn asker(call: &Call, current: &[String], is_known: bool) -> Result<Asker, Refusal> {
    if is_known {
        return Ok(call.asker());
    }
    let asked = v1::RootTokenRequest { current: current.to_vec(), ttl_ms: ROOT_MS };
    let made = client!(call.asker(), seal_client::SealClient).root_token(asked).await?.into_inner();
    Ok(call.asker().with_token(&made.token)?.with_request_id(uuid::Uuid::new_v4()))
}

async fn add(vault: &Vault, call: &Call, is_known: bool) -> Result<Answer, Refusal> {
    let (key, nonce) = shown(call)?;
    let (current, wish) = {
        let mut attempt = vault.attempts.rekey.lock();
        let begun = attempt.as_mut().filter(|attempt| attempt.staged.is_none());
        let begun = begun.ok_or_else(|| Refusal::bad("no rekey in progress").recorded())?;
        match begun.gathered.add(key, &nonce)? {
            None => return Ok(Answer::open(status(Some(begun), begun.gathered.needed))),
            Some(current) => (current, (begun.shares, begun.threshold, begun.is_to_be_verified)),
        }
    };
    let (shares, threshold, is_to_be_verified) = wish;
    let asker = asker(call, &current, is_known).await?;
    // Vault's clients know only the shares, and must not remove the other seals unawares.
    let seal = client!(call.asker(), seal_client::SealClient).status(v1::SealStatusRequest {}).await?.into_inner();
    let keep_others = !seal.additional_kinds.is_empty();
    let asked = v1::RekeyRequest { current, shares, threshold, keep_others, ..Default::default() };
    let made = client!(asker, keys_client::KeysClient).rekey(asked).await?.into_inner();
    let verification = Gathered::new(usize::try_from(threshold).unwrap_or(usize::MAX));
    let mut done = json!({
        "complete": true,
        "keys": made.shares,
        "keys_base64": made.shares,
        "nonce": nonce,
        "backup": false,
        "pgp_fingerprints": null,
        "verification_required": is_to_be_verified,
        "verification_nonce": "",
    });
    if is_to_be_verified {
        done["verification_nonce"] = verification.nonce.as_str().into();
        let staged = Some(made.id);
        *vault.attempts.rekey.lock() = Some(Attempt { gathered: verification, shares, threshold, is_to_be_verified, staged });
        return Ok(Answer::open(done));
    }
    let asker = asker.clone().with_request_id(uuid::Uuid::new_v4());
    let warnings = confirm(&asker, made.id, made.shares.into_iter().take(verification.needed).collect()).await?;
    *vault.attempts.rekey.lock() = None;
    Ok(Envelope { data: done, is_open: true, warnings, ..Envelope::default() }.into())
}

/// Makes the new shares count, with what is still to be done for that. Once they count the caller has to be shown them, whatever fails then.
async fn confirm(asker: &Asker, id: String, proof: Vec<String>) -> Result<Vec<String>, Refusal> {
    let asked = v1::ConfirmRekeyRequest { id, proof, without_proof: false };
    match client!(asker, keys_client::KeysClient).confirm_rekey(asked).await {
        Err(status) if status.code() == Code::Aborted => Ok(vec![status.message().to_owned()]),
        Err(status) => Err(status.into()),
        Ok(_) => Ok(Vec::new()),
    }
}

/// How far the new shares have been given back; anew, where the client wants to begin again.
fn verification(vault: &Vault, is_anew: bool) -> Result<Answer, Refusal> {
    let mut attempt = vault.attempts.rekey.lock();
    let staged = attempt.as_mut().filter(|attempt| attempt.staged.is_some());
    let staged = staged.ok_or_else(|| Refusal::bad("no rekey verification in progress").recorded())?;
    if is_anew {
        staged.gathered = Gathered { since: staged.gathered.since, ..Gathered::new(staged.gathered.needed) };
    }
    Ok(Answer::open(json!({
        "nonce": staged.gathered.nonce,
        "started": true,
        "t": staged.threshold,
        "n": staged.shares,
        "progress": staged.gathered.given.len(),
    })))
}

async fn verify(vault: &Vault, call: &Call, is_known: bool) -> Result<Answer, Refusal> {
    let (key, nonce) = shown(call)?;
    let (proof, id) = {
        let mut attempt = vault.attempts.rekey.lock();
        let found = attempt.as_mut().and_then(|attempt| Some((attempt.staged.clone()?, attempt)));
        let (id, staged) = found.ok_or_else(|| Refusal::bad("no rekey verification in progress").recorded())?;
        match staged.gathered.add(key, &nonce)? {
            None => {
                drop(attempt);
                return verification(vault, false);
            }
            Some(proof) => (proof, id),
        }
    };
    if !is_known {
        let why = "the new shares are not active yet: verify them with a token, or omit require_verification";
        return Err(Refusal::new(StatusCode::FORBIDDEN, vec![why.to_owned()]).recorded());
    }
    let warnings = confirm(&call.asker(), id, proof).await?;
    *vault.attempts.rekey.lock() = None;
    Ok(Envelope { data: json!({ "nonce": nonce, "complete": true }), is_open: true, warnings, ..Envelope::default() }.into())
}
