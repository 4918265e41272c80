//! Resolves node host names. If a machine's first DNS server is down, a lookup takes five seconds or more, longer than the
//! connect timeout. So a lookup outlives the attempt that started it, and the next attempt uses its result.

use std::{
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
    time::Duration,
    vec,
};

use futures::{
    FutureExt, TryFutureExt,
    future::{BoxFuture, Shared},
};
use hyper_util::client::legacy::connect::dns::{GaiResolver, Name};
use tokio::time::Instant;
use tower::Service;

/// An unused lookup older than this is restarted.
const LOOKUP_AGE_MAX: Duration = Duration::from_secs(30);
/// `error_text.rs` matches this text and rewords it.
const LOOKUP_TIMED_OUT: &str = "the lookup of the name got no answer";

/// A function that resolves a host name.
pub type LookUp = fn(Name) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>;

type SharedLookup = Shared<BoxFuture<'static, Result<Vec<SocketAddr>, Arc<io::Error>>>>;

/// The DNS resolver for one node.
#[derive(Clone)]
pub struct Names {
    look_up: LookUp,
    /// The latest lookup and its start time, until its result is used.
    pending: Arc<Mutex<Option<(Instant, SharedLookup)>>>,
    timeout: Duration,
}

impl Names {
    /// Uses the system resolver. Each attempt waits at most `timeout`.
    pub(crate) fn new(timeout: Duration) -> Names {
        Names::found_by(system_lookup, timeout)
    }

    /// Like `new`, with a custom lookup function.
    #[must_use]
    pub fn found_by(look_up: LookUp, timeout: Duration) -> Names {
        Names { look_up, pending: Arc::default(), timeout }
    }

    fn join_lookup(&self, name: Name) -> SharedLookup {
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, lookup)) = pending.as_ref().filter(|(since, _)| since.elapsed() < LOOKUP_AGE_MAX) {
            return lookup.clone();
        }
        let lookup: SharedLookup = (self.look_up)(name).map_err(Arc::new).boxed().shared();
        *pending = Some((Instant::now(), lookup.clone()));
        lookup
    }
}

fn system_lookup(name: Name) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> {
    GaiResolver::new().call(name).map_ok(|found| found.collect::<Vec<_>>()).boxed()
}

impl Service<Name> for Names {
    type Response = vec::IntoIter<SocketAddr>;
    type Error = Arc<io::Error>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let lookup = self.join_lookup(name);
        let pending = Arc::clone(&self.pending);
        let timeout = self.timeout;
        let result = async move {
            let result = tokio::time::timeout(timeout, lookup).await;
            let result = result.map_err(|_| Arc::new(io::Error::new(io::ErrorKind::TimedOut, LOOKUP_TIMED_OUT)))?;
            // The next connection resolves again, since the node may have moved.
            drop(pending.lock().unwrap_or_else(PoisonError::into_inner).take());
            result.map(Vec::into_iter)
        };
        result.boxed()
    }
}
