//! The peer port: accepts, authenticates and serves connections from other nodes.

use std::{collections::HashMap, future::Future, io, net::SocketAddr, sync::Arc, time::Duration};

use futures::{FutureExt, future::BoxFuture};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
    service::TowerToHyperService,
};
use parking_lot::Mutex;
use tokio::{
    runtime::Handle,
    sync::Semaphore,
    task::JoinSet,
    time::{self, Instant},
};
use tonic::{codegen::http::Request, service::Routes};
use tower::ServiceExt;

use super::{PeerIdentity, PeerListener, PeerStream, PeerTrust, handshake_limit::HandshakePermit, trust::PeerConnection};
use crate::config::{
    ACCEPTED_KEEP_ALIVE, BULK_PING_TIMEOUT, CONNECT_TIMEOUT, CONNECTION_WINDOW_BYTES, FRAME_BYTES, PEER_CONNECTIONS_MAX,
    STREAM_WINDOW_BYTES,
};

/// The pause after a failed accept, which avoids spinning when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// A refused node retries many times a second, so each reason gets at most one warning per interval.
const WARN_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum distinct reasons warned about per interval.
const REASONS_MAX: usize = 16;

/// Serves `routes` to nodes that `trust` accepts, until `shutdown` completes; then every connection is closed. Each request carries the
/// caller's [`PeerIdentity`] as an extension.
///
/// Handshakes with callers that may not be nodes run on `low_priority`, a runtime with low-priority threads. Without it they run
/// on the current runtime.
///
/// # Errors
/// When the listener has no address any more, and so cannot accept.
pub async fn serve_peer(
    listener: impl Into<PeerListener>,
    trust: PeerTrust,
    routes: Routes,
    low_priority: Option<Handle>,
    shutdown: impl Future<Output = ()>,
) -> io::Result<()> {
    let mut listener = listener.into();
    let address = listener.address()?;
    let port = Arc::new(Port {
        trust,
        routes: routes.prepare(),
        low_priority,
        slots: Semaphore::new(PEER_CONNECTIONS_MAX),
        refusals: RefusalLog::default(),
    });
    let mut connections = JoinSet::new();
    let mut shutdown = std::pin::pin!(shutdown);
    tracing::debug!(?address, "serving other nodes");
    loop {
        tokio::select! {
            () = &mut shutdown => break,
            Some(_) = connections.join_next() => {}
            accepted = listener.accept() => match accepted {
                Ok((stream, from)) => {
                    if let Some(permit) = port.trust.limiter().try_acquire(from.map(|from| from.ip())) {
                        drop(connections.spawn(Arc::clone(&port).serve_boxed(stream, from, permit)));
                    }
                }
                Err(error) => {
                    tracing::warn!(?address, %error, "could not accept a connection of another node");
                    time::sleep(ACCEPT_PAUSE).await;
                }
            },
        }
    }
    connections.shutdown().await;
    Ok(())
}

/// State shared by all connections.
struct Port {
    trust: PeerTrust,
    routes: Routes,
    /// Runs handshakes with callers that may not be nodes.
    low_priority: Option<Handle>,
    /// Limits authenticated connections.
    slots: Semaphore,
    refusals: RefusalLog,
}

impl Port {
    /// An `async fn` is compiled with the crate that polls it. The box keeps TLS and HTTP/2 in this crate, at its optimization level.
    fn serve_boxed(
        self: Arc<Self>,
        stream: PeerStream,
        from: Option<SocketAddr>,
        permit: HandshakePermit,
    ) -> BoxFuture<'static, ()> {
        Box::pin(self.serve(stream, from, permit))
    }

    async fn serve(self: Arc<Self>, stream: PeerStream, from: Option<SocketAddr>, permit: HandshakePermit) {
        let accepted = time::timeout(CONNECT_TIMEOUT, self.handshake(stream, permit.is_expected())).await;
        let (stream, peer) = match accepted.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
            Ok(accepted) => accepted,
            Err(error) => {
                self.refusals.log(from, &error);
                return permit.refuse().await;
            }
        };
        permit.accept();
        let Ok(_slot) = self.slots.try_acquire() else {
            return self.refusals.log(from, &io::Error::other("too many peer connections are open on this node"));
        };
        // Read nodes announce their own IP address, and get a new id when they restart.
        let origin = from.map(|from| from.ip().to_canonical()).filter(|_| !crate::is_read_node(peer.0));
        let opened = Instant::now();
        if let Some(address) = origin {
            self.trust.origins().record_connection(peer.0, address, opened);
        }
        let trust = self.trust.clone();
        let identified = self.routes.clone().map_request(move |mut request: Request<_>| {
            if let Some(address) = origin {
                trust.origins().record_request(peer.0, address, opened);
            }
            request.extensions_mut().insert(peer);
            request
        });
        let mut server = auto::Builder::new(TokioExecutor::new()).http2_only();
        server
            .http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(ACCEPTED_KEEP_ALIVE)
            .keep_alive_timeout(BULK_PING_TIMEOUT)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_frame_size(FRAME_BYTES);
        let served = server.serve_connection(TokioIo::new(stream), TowerToHyperService::new(identified));
        if let Err(error) = served.await {
            tracing::debug!(?from, peer = peer.0, %error, "connection of another node ended");
        }
    }

    /// Authenticates the caller. One that is probably a node bypasses the low-priority runtime.
    async fn handshake(&self, stream: PeerStream, is_expected: bool) -> io::Result<(PeerConnection, PeerIdentity)> {
        let Some(low_priority) = self.low_priority.as_ref().filter(|_| !is_expected) else {
            return self.trust.accept(stream).await;
        };
        let trust = self.trust.clone();
        // The handshake is dropped when this future is.
        let (task, result) = async move { trust.accept(stream).await }.remote_handle();
        low_priority.spawn(task);
        result.await
    }
}

/// Deduplicates warnings: maps each recent refusal reason to the time it was logged.
#[derive(Default)]
struct RefusalLog(Mutex<HashMap<String, Instant>>);

impl RefusalLog {
    fn log(&self, from: Option<SocketAddr>, error: &io::Error) {
        if self.should_warn(error.to_string(), Instant::now()) {
            tracing::warn!(?from, %error, "refused a connection to the peer port");
        } else {
            tracing::debug!(?from, %error, "refused a connection to the peer port");
        }
    }

    fn should_warn(&self, why: String, now: Instant) -> bool {
        let mut warned = self.0.lock();
        warned.retain(|_, at| now - *at < WARN_INTERVAL);
        let is_new = warned.len() < REASONS_MAX && !warned.contains_key(&why);
        if is_new {
            warned.insert(why, now);
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_is_refused_again_and_again_fills_no_log() {
        let refusals = RefusalLog::default();
        let now = Instant::now();
        let news = |why: &str, now| refusals.should_warn(why.to_owned(), now);
        assert!(news("node 2", now) && !news("node 2", now) && news("node 3", now));
        let later = now + WARN_INTERVAL;
        assert!(news("node 2", later));
        let logged = (0..100).filter(|number| news(&format!("made up {number}"), later)).count();
        assert_eq!(logged, REASONS_MAX - 1);
    }
}
