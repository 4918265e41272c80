//! Per-token locks for the wrapping tokens that this node is unwrapping.

use node_domain::ids::TokenHash;
use parking_lot::Mutex;
use std::collections::HashSet;
use std::time::Duration;

/// How often a waiting call checks whether the lock is free.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Serializes unwraps of the same token. Callers choose their request ids, so two concurrent calls with the same id could
/// otherwise both treat one unwrap record as their own success.
#[derive(Default)]
pub struct UnwrapLocks(Mutex<HashSet<TokenHash>>);

/// Holds the lock until it is dropped.
pub(crate) struct UnwrapGuard<'a>(&'a UnwrapLocks, TokenHash);

impl UnwrapLocks {
    pub(crate) async fn lock(&self, hash: TokenHash) -> UnwrapGuard<'_> {
        while !self.0.lock().insert(hash) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        UnwrapGuard(self, hash)
    }
}

impl Drop for UnwrapGuard<'_> {
    fn drop(&mut self) {
        self.0.0.lock().remove(&self.1);
    }
}
