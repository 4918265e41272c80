//! Remembers for a limited time that a provider is overloaded or does not answer.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// Beyond this number, further cooldowns are not remembered.
const ENTRIES_MAX: usize = 1024;

/// When each cooldown ends. Only hashes of the keys are stored, because a key may contain a credential.
#[derive(Default)]
pub(super) struct Cooldowns(Mutex<HashMap<blake3::Hash, Instant>>);

impl Cooldowns {
    /// Starts a cooldown. It never shortens one that has begun.
    pub(super) fn start(&self, key: &str, length: Duration) {
        let now = Instant::now();
        let mut ends = self.0.lock();
        ends.retain(|_, end| *end > now);
        if ends.len() < ENTRIES_MAX {
            let end = ends.entry(blake3::hash(key.as_bytes())).or_insert(now);
            *end = (*end).max(now + length);
        }
    }

    /// When the cooldown ends, or `None` if there is none.
    pub(super) fn end_of(&self, key: &str) -> Option<Instant> {
        self.0.lock().get(&blake3::hash(key.as_bytes())).copied().filter(|end| *end > Instant::now())
    }

    pub(super) fn cancel(&self, key: &str) {
        self.0.lock().remove(&blake3::hash(key.as_bytes()));
    }
}
