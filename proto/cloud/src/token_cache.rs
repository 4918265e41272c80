//! Keeps the result of a login until half of its lifetime has passed. Concurrent calls share one login.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OnceCell;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::{Reply, StoreError};

const LIFETIME_S_MIN: u64 = 2;
const LIFETIME_S_MAX: u64 = 24 * 60 * 60;

/// A bearer token, or AWS credentials.
pub struct Token {
    /// The token, or the secret access key.
    pub secret: Zeroizing<String>,
    /// AWS only.
    pub access_key_id: String,
    /// AWS only; empty for long-term keys.
    pub session_token: Zeroizing<String>,
    /// Google only: the project that is billed for requests.
    pub quota_project: Option<String>,
    refresh_at: Instant,
}

impl Token {
    /// `lifetime_s` is `None` if the token does not expire.
    pub fn new(secret: &str, lifetime_s: Option<u64>) -> Token {
        let lifetime = Duration::from_secs(lifetime_s.unwrap_or(LIFETIME_S_MAX).clamp(LIFETIME_S_MIN, LIFETIME_S_MAX));
        let secret = Zeroizing::new(secret.to_owned());
        let refresh_at = Instant::now() + lifetime / 2;
        Token { secret, access_key_id: String::new(), session_token: Zeroizing::default(), quota_project: None, refresh_at }
    }
}

type Slot = OnceCell<Result<Arc<Token>, StoreError>>;

#[derive(Default)]
pub struct TokenCache(Mutex<Arc<Slot>>);

impl TokenCache {
    /// The cached token, or else the result of `login`. A failure is shared only with the calls that waited for it.
    pub async fn token<'a>(&self, login: &(dyn Fn() -> Reply<'a, Token> + Sync)) -> Result<Arc<Token>, StoreError> {
        let slot = {
            let mut slot = self.0.lock();
            if slot.get().is_some_and(|result| !result.as_ref().is_ok_and(|token| Instant::now() < token.refresh_at)) {
                *slot = Arc::default();
            }
            Arc::clone(&slot)
        };
        slot.get_or_init(|| async { login().await.map(Arc::new) }).await.clone()
    }

    /// Forgets a token that the store has refused, unless another call has replaced it already.
    pub fn discard(&self, refused: &Arc<Token>) {
        let mut slot = self.0.lock();
        if matches!(slot.get(), Some(Ok(token)) if Arc::ptr_eq(token, refused)) {
            *slot = Arc::default();
        }
    }
}
