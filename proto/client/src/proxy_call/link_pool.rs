//! The connections to one node for proxy calls.
//!
//! Each carries one call at a time. HTTP/2 streams share their connection's flow-control window, so one stalled transfer would block
//! all others.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::Instant;

use crate::connection::Link;

/// Further connections are closed after their call.
const IDLE_LINKS_MAX: usize = 128;
/// After this much silence a connection may be dead without notice, as after a suspend or a NAT timeout.
const STALE_AFTER: Duration = Duration::from_secs(1);

/// The idle connections, each with the time of its node's last answer on it.
#[derive(Clone, Default)]
pub(crate) struct LinkPool(Arc<Mutex<Vec<(Link, Instant)>>>);

/// A connection for one call. It is closed unless it is released.
pub(crate) struct LeasedLink {
    pub(crate) link: Link,
    answered_at: Option<Instant>,
    pool: LinkPool,
}

impl LinkPool {
    /// The connection that was used last, or else a new one.
    pub(crate) fn lease(&self, connect: impl FnOnce() -> Link) -> LeasedLink {
        let idle = self.idle().pop();
        let answered_at = idle.as_ref().map(|(_, answered_at)| *answered_at);
        LeasedLink { link: idle.map_or_else(connect, |(link, _)| link), answered_at, pool: self.clone() }
    }

    /// Closes the idle connections. Behind a load balancer, the next call can then reach another node.
    pub(crate) fn clear(&self) {
        self.idle().clear();
    }

    fn idle(&self) -> MutexGuard<'_, Vec<(Link, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LeasedLink {
    /// Whether the node must first show that it is alive, because a call that is lost on this connection could not be repeated.
    pub(crate) fn needs_probe(&self) -> bool {
        self.answered_at.is_none_or(|answered_at| answered_at.elapsed() >= STALE_AFTER)
    }

    pub(crate) fn record_answer(&mut self) {
        self.answered_at = Some(Instant::now());
    }

    /// Returns the connection to its pool.
    pub(crate) fn release(self) {
        let mut idle = self.pool.idle();
        if let Some(answered_at) = self.answered_at.filter(|_| idle.len() < IDLE_LINKS_MAX) {
            idle.push((self.link, answered_at));
        }
    }
}
