//! `sys/generate-root`: generates a root token, encoded with the attempt's one-time password (OTP).

use super::{ShareCollector, parse_share, seal_threshold};
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Refusal, Reply};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use node_core::engine::barrier::{TOKEN_PREFIX, new_token};
use node_domain::ids::TokenHash;
use proto::v1;
use serde_json::{Value, json};
use storage_crypto::entropy::{Entropy, random};
use storage_crypto::hex;
use zeroize::Zeroizing;

/// Default length of the token, and of the OTP that encodes it.
const LENGTH: usize = TOKEN_PREFIX.len() + 64;
/// Minimum length of a client-supplied OTP. The token has the same length as the OTP, which leaves it 92 random bits.
const LENGTH_MIN: usize = TOKEN_PREFIX.len() + 23;

const _: () = assert!(LENGTH_MIN <= LENGTH);

/// A root token generation in progress.
pub(super) struct Attempt {
    pub(super) progress: ShareCollector,
    password: Zeroizing<String>,
    /// The token of the request that started the attempt, if any.
    begun_by: Option<TokenHash>,
}

pub(super) async fn route(vault: &Vault, call: &Call, operation: &str) -> Result<Reply, Refusal> {
    match (operation, call.verb) {
        ("attempt", Verb::Read) => {
            let needed = seal_threshold(call).await?;
            Ok(Reply::flattened(status(vault.attempts.root.lock().as_ref(), needed)))
        }
        ("attempt", Verb::Write) => begin(vault, call).await,
        ("attempt", Verb::Delete) => cancel(vault, call).await,
        ("update", Verb::Write) => submit_share(vault, call).await,
        _ => Err(Refusal::unsupported_path().recorded()),
    }
}

fn status(attempt: Option<&Attempt>, needed: usize) -> Value {
    json!({
        "nonce": attempt.map_or("", |attempt| &attempt.progress.nonce),
        "started": attempt.is_some(),
        "progress": attempt.map_or(0, |attempt| attempt.progress.shares.len()),
        "required": needed,
        "complete": false,
        "encoded_token": "",
        "encoded_root_token": "",
        "pgp_fingerprint": "",
        "otp": "",
        "otp_length": attempt.map_or(LENGTH, |attempt| attempt.password.len()),
    })
}

async fn begin(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    if call.nonempty_text("pgp_key")?.is_some() {
        return Err(Refusal::invalid("pgp_key is not supported by Holdfast: give a one-time password (otp)").recorded());
    }
    let chosen = call.nonempty_text("otp")?.map(Zeroizing::new);
    if chosen.as_ref().is_some_and(|password| !(LENGTH_MIN..=LENGTH).contains(&password.len())) {
        return Err(Refusal::invalid(format!("otp string is wrong length: use {LENGTH_MIN} to {LENGTH} characters")).recorded());
    }
    let needed = seal_threshold(call).await?;
    let is_generated = chosen.is_none();
    let password = chosen.unwrap_or_else(|| random_hex(vault.services.barrier.entropy(), LENGTH));
    let (begun_by, _) = call.token_and_ip();
    let mut attempt = vault.attempts.root.lock();
    if attempt.is_some() {
        return Err(Refusal::invalid("root generation already in progress").recorded());
    }
    let active = attempt.insert(Attempt { progress: ShareCollector::new(needed, &vault.attempts), password, begun_by });
    let mut status = status(Some(active), needed);
    if is_generated {
        status["otp"] = active.password.as_str().into();
    }
    Ok(Reply::flattened(status))
}

/// Cancels the attempt. Only its initiator or a caller who may rekey can do so, or anyone could obstruct the share holders.
async fn cancel(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    let (caller, _) = call.token_and_ip();
    let current = vault.attempts.root.lock().as_ref().map(|attempt| (attempt.progress.nonce.clone(), attempt.begun_by));
    let Some((nonce, begun_by)) = current else { return Ok(Reply::NoContent) };
    if begun_by != caller {
        vault.authorize(call, "keys", "", "seal").await?;
    }
    vault.attempts.root.lock().take_if(|attempt| attempt.progress.nonce == nonce);
    Ok(Reply::NoContent)
}

fn random_hex(entropy: &dyn Entropy, count: usize) -> Zeroizing<String> {
    let mut text = Zeroizing::new(String::with_capacity(count + 64));
    while text.len() < count {
        text.push_str(&Zeroizing::new(hex::encode(&random::<32>(entropy))));
    }
    text.truncate(count);
    text
}

async fn submit_share(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    let (key, nonce) = parse_share(call)?;
    let (current, password) = {
        let mut attempt = vault.attempts.root.lock();
        let active = attempt.as_mut().ok_or_else(|| Refusal::invalid("no root generation in progress").recorded())?;
        match active.progress.add(key, &nonce)? {
            None => return Ok(Reply::flattened(status(Some(active), active.progress.threshold))),
            Some(current) => (current, active.password.clone()),
        }
    };
    let entropy = vault.services.barrier.entropy();
    let text = match password.len() {
        LENGTH => new_token(entropy),
        // A shorter token has no space for the marker that secret scanners look for, or for the checksum.
        length => Zeroizing::new(format!("{TOKEN_PREFIX}{}", *random_hex(entropy, length - TOKEN_PREFIX.len()))),
    };
    let needed = current.len();
    let request = vault.direct_call(call, "", v1::RootTokenRequest { current, ttl_ms: 0 });
    vault.seal.generate_root(&vault.services, request, text.clone()).await?;
    vault.attempts.root.lock().take_if(|attempt| attempt.progress.nonce == nonce);
    let mut data = status(None, needed);
    for (name, value) in [
        ("nonce", json!(nonce)),
        ("started", json!(true)),
        ("complete", json!(true)),
        ("progress", json!(needed)),
        ("encoded_token", json!(encode_token(&text, &password))),
        ("encoded_root_token", json!(encode_token(&text, &password))),
    ] {
        data[name] = value;
    }
    Ok(Reply::flattened(data))
}

/// Encodes the token as Vault's CLI expects: XOR with the OTP, then base64.
fn encode_token(token: &str, password: &str) -> String {
    let bytes: Vec<u8> = token.bytes().zip(password.bytes()).map(|(byte, mask)| byte ^ mask).collect();
    STANDARD_NO_PAD.encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::SeededEntropy;

    #[test]
    fn a_token_is_read_back_with_its_password_alone() {
        let token = "hf_0123456789abcdef0123456";
        let password = "ygs0vL8GIxu0AjRVEmJ5jLCVq8"; // holdfast:allow
        assert_eq!((token.len(), password.len()), (LENGTH_MIN, LENGTH_MIN));
        let bytes = STANDARD_NO_PAD.decode(encode_token(token, password)).unwrap();
        let read: Vec<u8> = bytes.iter().zip(password.bytes()).map(|(one, other)| one ^ other).collect();
        assert_eq!(read, token.as_bytes());
        let entropy = SeededEntropy::new(1);
        assert!(random_hex(&entropy, LENGTH).len() == LENGTH && random_hex(&entropy, 9) != random_hex(&entropy, 9));
        assert_eq!(new_token(&entropy).len(), LENGTH);
    }

    #[tokio::test(start_paused = true)]
    async fn an_expired_attempt_is_erased_without_a_request() {
        use super::super::{ATTEMPT_TIMEOUT, Attempts};
        let attempts = std::sync::Arc::new(Attempts::default());
        // The second attempt outlives the deadline of the first, which it replaces.
        for _ in 0..2 {
            let progress = ShareCollector::new(2, &attempts);
            *attempts.root.lock() = Some(Attempt { progress, password: Zeroizing::default(), begun_by: None });
            tokio::time::sleep(ATTEMPT_TIMEOUT * 2 / 3).await;
            assert!(attempts.root.lock().is_some());
        }
        tokio::time::sleep(ATTEMPT_TIMEOUT / 2).await;
        assert!(attempts.root.lock().is_none());
    }
}
