//! Looking up the name of a node. Where the first DNS server of a machine is away, an answer takes five seconds or more: longer than a node is
//! waited for. So a question goes on when nobody waits for it any more, and the next attempt finds what came of it.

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

/// What was asked so long ago is asked again.
const LOOKUP_AGE_MAX: Duration = Duration::from_secs(30);
/// `words.rs` knows this text, and says it in plain words.
const LOOKUP_TIMED_OUT: &str = "the lookup of the name got no answer";

/// How the addresses of a name are found.
pub type LookUp = fn(Name) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>;

type SharedLookup = Shared<BoxFuture<'static, Result<Vec<SocketAddr>, Arc<io::Error>>>>;

/// The addresses of one node.
#[derive(Clone)]
pub struct Names {
    look_up: LookUp,
    /// The newest question whose answer nobody has used yet, and when it was asked.
    pending: Arc<Mutex<Option<(Instant, SharedLookup)>>>,
    timeout: Duration,
}

impl Names {
    /// Whoever connects waits no longer than `limit` for an answer.
    pub(crate) fn new(timeout: Duration) -> Names {
        Names::found_by(system_lookup, timeout)
    }

    /// As `new`, with another way to look names up.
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
        let (lookup, pending, timeout) = (self.join_lookup(name), Arc::clone(&self.pending), self.timeout);
        let result = async move {
            let result = tokio::time::timeout(timeout, lookup).await;
            let result = result.map_err(|_| Arc::new(io::Error::new(io::ErrorKind::TimedOut, LOOKUP_TIMED_OUT)))?;
            // The next connection asks anew: the node may have moved by then.
            drop(pending.lock().unwrap_or_else(PoisonError::into_inner).take());
            result.map(Vec::into_iter)
        };
        result.boxed()
    }
}
