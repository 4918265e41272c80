//! Collects unseal key shares up to the threshold, to generate a root token (`sys/generate-root`) or to rekey (`sys/rekey`).
//!
//! Shares are held in this node's memory, and an attempt expires after 15 minutes. Callers need a token, unless
//! `vault.unauthenticated_shares` is set.

mod rekey;
mod root;

use crate::vault::call::Call;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use parking_lot::Mutex;
use proto::v1;
use std::sync::Arc;
use std::time::Duration;
use storage_crypto::Share;
use tokio::task::JoinSet;
use tokio::time::Instant;
use uuid::Uuid;
use zeroize::Zeroizing;

/// How long an attempt stays valid.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// The attempts in progress on this node.
#[derive(Default)]
pub(in crate::vault) struct Attempts {
    root: Mutex<Option<root::Attempt>>,
    rekey: Mutex<Option<rekey::Attempt>>,
}

impl Attempts {
    fn drop_expired(&self) {
        self.root.lock().take_if(|attempt| attempt.progress.is_expired());
        self.rekey.lock().take_if(|attempt| attempt.progress.is_expired());
    }
}

/// The shares submitted so far.
struct ShareCollector {
    nonce: String,
    threshold: usize,
    shares: Vec<Zeroizing<String>>,
    expires: Instant,
    /// Erases the attempt when it expires, even if no request follows. Dropping the collector cancels it.
    _timer: JoinSet<()>,
}

impl ShareCollector {
    fn new(threshold: usize, attempts: &Arc<Attempts>) -> ShareCollector {
        let expires = Instant::now() + ATTEMPT_TIMEOUT;
        let attempts = Arc::downgrade(attempts);
        let mut timer = JoinSet::new();
        timer.spawn(async move {
            tokio::time::sleep_until(expires).await;
            if let Some(attempts) = attempts.upgrade() {
                attempts.drop_expired();
            }
        });
        ShareCollector { nonce: Uuid::new_v4().to_string(), threshold, shares: Vec::new(), expires, _timer: timer }
    }

    /// Discards the shares and changes the nonce, without extending the attempt.
    fn restart(&mut self) {
        self.nonce = Uuid::new_v4().to_string();
        self.shares.clear();
    }

    fn is_expired(&self) -> bool {
        Instant::now() >= self.expires
    }

    /// Adds a share, and returns all of them once the threshold is reached. The collector is then emptied, in case they are
    /// wrong.
    fn add(&mut self, key: Zeroizing<String>, nonce: &str) -> Result<Option<Vec<String>>, Refusal> {
        if nonce != self.nonce {
            return Err(
                Refusal::invalid(format!("incorrect nonce supplied; nonce for this operation is {:?}", self.nonce)).recorded()
            );
        }
        // With a threshold of 1 the key may be a passphrase, and is tried immediately.
        if self.threshold > 1 {
            Share::parse(&key).map_err(|error| Refusal::invalid(error.to_string()).recorded())?;
        }
        if self.shares.contains(&key) {
            return Err(Refusal::invalid("given key has already been provided during this operation").recorded());
        }
        self.shares.push(key);
        let is_enough = self.shares.len() >= self.threshold;
        Ok(is_enough.then(|| std::mem::take(&mut self.shares).iter().map(|text| String::clone(text)).collect()))
    }
}

/// Reads the share and the attempt's nonce from a request.
fn parse_share(call: &Call) -> Result<(Zeroizing<String>, String), Refusal> {
    let key = call.nonempty_text("key")?;
    let key = key.ok_or_else(|| Refusal::invalid("'key' must be specified in request body as JSON").recorded())?;
    Ok((Zeroizing::new(key), call.text("nonce")?.unwrap_or_default()))
}

/// How many shares open the seal.
async fn seal_threshold(call: &Call) -> Result<usize, Refusal> {
    let status = client!(call.requester(), seal_client::SealClient).status(v1::SealStatusRequest {}).await?;
    // A passphrase or a key file is treated as one share.
    Ok(usize::try_from(status.into_inner().threshold).unwrap_or(usize::MAX).max(1))
}

/// Whether the caller has a valid token. A caller without one is rejected, unless unauthenticated shares are allowed.
async fn is_authenticated(vault: &Vault, call: &Call) -> Result<bool, Refusal> {
    match vault.authenticate(call).await {
        Ok(_) => Ok(true),
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN && vault.allows_unauthenticated_rekey => Ok(false),
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN => {
            let why = "permission denied: provide a token, or allow unauthenticated clients (setting vault.unauthenticated_shares); \
                 otherwise, generate a root token with `holdfast operator root`";
            Err(Refusal::new(StatusCode::FORBIDDEN, vec![why.to_owned()]).recorded())
        }
        Err(refusal) => Err(refusal),
    }
}

/// `operation` is the rest of the path: `attempt`, `init`, `update`, `verify` or `backup`.
pub(super) async fn route(vault: &Vault, call: &Call, is_rekey: bool, operation: &str) -> Result<Reply, Refusal> {
    let has_token = is_authenticated(vault, call).await?;
    if is_rekey { rekey::route(vault, call, operation, has_token).await } else { root::route(vault, call, operation).await }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::{Key, SeededEntropy, shamir};

    #[tokio::test]
    async fn shares_are_given_once_each_and_for_one_attempt() {
        let (_, shares) = shamir::split(&Key::from_bytes([7; 32]), 2, 3, &SeededEntropy::new(1)).unwrap();
        let share = |at: usize| shares[at].text();
        let mut gathered = ShareCollector::new(2, &Arc::default());
        let nonce = gathered.nonce.clone();
        assert!(gathered.add(share(0), "other").is_err());
        assert!(gathered.add(Zeroizing::new("no share".to_owned()), &nonce).is_err());
        assert_eq!(gathered.add(share(0), &nonce).unwrap(), None);
        assert!(gathered.add(share(0), &nonce).unwrap_err().errors[0].contains("already been provided"));
        assert_eq!(gathered.add(share(1), &nonce).unwrap().unwrap(), [share(0).as_str(), share(1).as_str()]);
        assert!(gathered.shares.is_empty());
    }
}
