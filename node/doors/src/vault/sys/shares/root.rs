//! `sys/generate-root`: a new root token. It comes encoded, for whoever has the one-time password that the attempt was begun with.

use super::{Gathered, needed, shown};
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Answer, Refusal};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use node_core::engine::barrier::{TOKEN_PREFIX, new_token};
use node_domain::ids::TokenHash;
use proto::v1;
use serde_json::{Value, json};
use storage_crypto::entropy::{Entropy, random};
use storage_crypto::hex;
use zeroize::Zeroizing;

/// Length of a token's text, and of the password that hides it, where nobody chose another.
const LENGTH: usize = TOKEN_PREFIX.len() + 64;
/// The shortest password that a client may choose: its token is as long, and has 92 random bits.
const LENGTH_MIN: usize = TOKEN_PREFIX.len() + 23;

const _: () = assert!(LENGTH_MIN <= LENGTH);

/// A root token that somebody asks for.
pub(super) struct Attempt {
    gathered: Gathered,
    password: Zeroizing<String>,
    /// The token that was shown, where one was.
    begun_by: Option<TokenHash>,
}

pub(super) async fn answer(vault: &Vault, call: &Call, operation: &str) -> Result<Answer, Refusal> {
    vault.attempts.root.lock().take_if(|attempt| attempt.gathered.is_over());
    match (operation, call.verb) {
        ("attempt", Verb::Read) => {
            let needed = needed(call).await?;
            Ok(Answer::open(status(vault.attempts.root.lock().as_ref(), needed)))
        }
        ("attempt", Verb::Write) => begin(vault, call).await,
        ("attempt", Verb::Delete) => cancel(vault, call).await,
        ("update", Verb::Write) => add(vault, call).await,
        _ => Err(Refusal::unsupported_path().recorded()),
    }
}

fn status(attempt: Option<&Attempt>, needed: usize) -> Value {
    json!({
        "nonce": attempt.map_or("", |attempt| &attempt.gathered.nonce),
        "started": attempt.is_some(),
        "progress": attempt.map_or(0, |attempt| attempt.gathered.given.len()),
        "required": needed,
        "complete": false,
        "encoded_token": "",
        "encoded_root_token": "",
        "pgp_fingerprint": "",
        "otp": "",
        "otp_length": attempt.map_or(LENGTH, |attempt| attempt.password.len()),
    })
}

async fn begin(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    if call.nonempty_text("pgp_key")?.is_some() {
        return Err(Refusal::bad("pgp_key is not supported by Holdfast: give a one-time password (otp)").recorded());
    }
    let chosen = call.nonempty_text("otp")?.map(Zeroizing::new);
    if chosen.as_ref().is_some_and(|password| !(LENGTH_MIN..=LENGTH).contains(&password.len())) {
        return Err(Refusal::bad(format!("otp string is wrong length: use {LENGTH_MIN} to {LENGTH} characters")).recorded());
    }
    let needed = needed(call).await?;
    let drawn = chosen.is_none();
    let password = chosen.unwrap_or_else(|| digits(vault.door.sealing.entropy(), LENGTH));
    let (begun_by, _) = call.introduction();
    let mut attempt = vault.attempts.root.lock();
    if attempt.is_some() {
        return Err(Refusal::bad("root generation already in progress").recorded());
    }
    let begun = attempt.insert(Attempt { gathered: Gathered::new(needed), password, begun_by });
    let mut status = status(Some(begun), needed);
    if drawn {
        status["otp"] = begun.password.as_str().into();
    }
    Ok(Answer::open(status))
}

/// Ends an attempt, for whoever has begun it or may change the seal: others would hold up people who bring their shares.
async fn cancel(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    let (own, _) = call.introduction();
    let known = vault.attempts.root.lock().as_ref().map(|attempt| (attempt.gathered.nonce.clone(), attempt.begun_by));
    let Some((nonce, begun_by)) = known else { return Ok(Answer::Nothing) };
    if begun_by != own {
        vault.check_may(call, "keys", "", "seal").await?;
    }
    vault.attempts.root.lock().take_if(|attempt| attempt.gathered.nonce == nonce);
    Ok(Answer::Nothing)
}

/// Random hexadecimal digits.
fn digits(entropy: &dyn Entropy, count: usize) -> Zeroizing<String> {
    let mut text = Zeroizing::new(String::with_capacity(count + 64));
    while text.len() < count {
        text.push_str(&Zeroizing::new(hex::encode(&random::<32>(entropy))));
    }
    text.truncate(count);
    text
}

async fn add(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    let (key, nonce) = shown(call)?;
    let (current, password) = {
        let mut attempt = vault.attempts.root.lock();
        let begun = attempt.as_mut().ok_or_else(|| Refusal::bad("no root generation in progress").recorded())?;
        match begun.gathered.add(key, &nonce)? {
            None => return Ok(Answer::open(status(Some(begun), begun.gathered.needed))),
            Some(current) => (current, begun.password.clone()),
        }
    };
    let entropy = vault.door.sealing.entropy();
    let text = match password.len() {
        LENGTH => new_token(entropy),
        // A shorter token has no room for the scanners' mark and the checksum.
        length => Zeroizing::new(format!("{TOKEN_PREFIX}{}", *digits(entropy, length - TOKEN_PREFIX.len()))),
    };
    let needed = current.len();
    let asked = vault.asked_by(call, "", v1::RootTokenRequest { current, ttl_ms: 0 });
    vault.seal.mint_root(&vault.door, asked, text.clone()).await?;
    vault.attempts.root.lock().take_if(|attempt| attempt.gathered.nonce == nonce);
    let mut done = status(None, needed);
    for (name, value) in [
        ("nonce", json!(nonce)),
        ("started", json!(true)),
        ("complete", json!(true)),
        ("progress", json!(needed)),
        ("encoded_token", json!(hidden(&text, &password))),
        ("encoded_root_token", json!(hidden(&text, &password))),
    ] {
        done[name] = value;
    }
    Ok(Answer::open(done))
}

/// The token, for whoever has the password: as Vault's command line decodes it.
fn hidden(text: &str, password: &str) -> String {
    let bytes: Vec<u8> = text.bytes().zip(password.bytes()).map(|(one, other)| one ^ other).collect();
    STANDARD_NO_PAD.encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::SeededEntropy;

    #[test]
    fn a_token_is_read_back_with_its_password_alone() {
        let (token, password) = ("hf_0123456789abcdef0123456", "ygs0vL8GIxu0AjRVEmJ5jLCVq8");
        assert_eq!((token.len(), password.len()), (LENGTH_MIN, LENGTH_MIN));
        let bytes = STANDARD_NO_PAD.decode(hidden(token, password)).unwrap();
        let read: Vec<u8> = bytes.iter().zip(password.bytes()).map(|(one, other)| one ^ other).collect();
        assert_eq!(read, token.as_bytes());
        let entropy = SeededEntropy::new(1);
        assert!(digits(&entropy, LENGTH).len() == LENGTH && digits(&entropy, 9) != digits(&entropy, 9));
        assert_eq!(new_token(&entropy).len(), LENGTH);
    }
}
