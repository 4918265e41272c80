//! One lock for each wrapping that a call on this node is unwrapping.

use node_domain::ids::TokenHash;
use parking_lot::Mutex;
use std::collections::HashSet;
use std::time::Duration;

/// How often a waiting call checks whether the lock is free.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Serializes calls for the same wrapping. Callers choose their request ids, so two concurrent calls could both take one record for their own.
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
