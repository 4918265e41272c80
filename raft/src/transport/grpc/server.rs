//! The peer port: accepts connections of other nodes, makes sure who they are, and serves them.

use std::{collections::HashMap, future::Future, io, net::SocketAddr, sync::Arc, time::Duration};

use futures::FutureExt;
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

use super::{PeerIdentity, PeerListener, PeerStream, PeerTrust, handshake_limit::Arrival, trust::PeerConnection};
use crate::config::{
    ACCEPTED_KEEP_ALIVE, BULK_ANSWER, CONNECT_TIMEOUT, CONNECTION_WINDOW_BYTES, FRAME_BYTES, PEER_CONNECTIONS_MAX,
    STREAM_WINDOW_BYTES,
};

/// When the system has no more files to give, accepting again at once would only spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// A node that is refused asks again many times a second: for so long the same reason is not said again …
const SAID_FOR: Duration = Duration::from_secs(10);
/// … and no more than so many different ones are.
const REASONS_MAX: usize = 16;

/// Serves `routes` to nodes that `trust` accepts, until `shutdown` completes; then every connection is closed. Each request carries the
/// caller's [`PeerIdentity`] as an extension.
///
/// Handshakes with callers that may be strangers run on `strangers`, a runtime whose threads give way to others. Without one they run where
/// nodes are served.
///
/// # Errors
/// When the listener has no address any more, and so cannot accept.
pub async fn serve_peer(
    listener: impl Into<PeerListener>,
    trust: PeerTrust,
    routes: Routes,
    strangers: Option<Handle>,
    shutdown: impl Future<Output = ()>,
) -> io::Result<()> {
    let mut listener = listener.into();
    let address = listener.address()?;
    let port = Arc::new(Port {
        trust,
        routes: routes.prepare(),
        strangers,
        room: Semaphore::new(PEER_CONNECTIONS_MAX),
        refusals: Refusals::default(),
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
                    if let Some(arrival) = port.trust.arrivals().enter(from.map(|from| from.ip())) {
                        drop(connections.spawn(Arc::clone(&port).serve(stream, from, arrival)));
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

/// What every connection is served with.
struct Port {
    trust: PeerTrust,
    routes: Routes,
    /// Runs handshakes with callers that may be strangers.
    strangers: Option<Handle>,
    /// For connections of nodes that have shown who they are.
    room: Semaphore,
    refusals: Refusals,
}

impl Port {
    async fn serve(self: Arc<Self>, stream: PeerStream, from: Option<SocketAddr>, arrival: Arrival) {
        let known = time::timeout(CONNECT_TIMEOUT, self.answer(stream, arrival.is_expected())).await;
        let (stream, peer) = match known.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
            Ok(known) => known,
            Err(error) => {
                self.refusals.say(from, &error);
                return arrival.refuse().await;
            }
        };
        arrival.accept();
        let Ok(_room) = self.room.try_acquire() else {
            return self.refusals.say(from, &io::Error::other("too many peer connections are open on this node"));
        };
        let identified = self.routes.clone().map_request(move |mut request: Request<_>| {
            request.extensions_mut().insert(peer);
            request
        });
        let mut server = auto::Builder::new(TokioExecutor::new()).http2_only();
        server
            .http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(ACCEPTED_KEEP_ALIVE)
            .keep_alive_timeout(BULK_ANSWER)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_frame_size(FRAME_BYTES);
        let served = server.serve_connection(TokioIo::new(stream), TowerToHyperService::new(identified));
        if let Err(error) = served.await {
            tracing::debug!(?from, peer = peer.0, %error, "connection of another node ended");
        }
    }

    /// Does the handshake, and says which node has called. A caller that is probably a node does not wait behind strangers.
    async fn answer(&self, stream: PeerStream, is_expected: bool) -> io::Result<(PeerConnection, PeerIdentity)> {
        let Some(strangers) = self.strangers.as_ref().filter(|_| !is_expected) else { return self.trust.answer(stream).await };
        let trust = self.trust.clone();
        // The handshake is dropped when this future is.
        let (answering, answered) = async move { trust.answer(stream).await }.remote_handle();
        strangers.spawn(answering);
        answered.await
    }
}

/// Why connections were refused lately, each with when that was said.
#[derive(Default)]
struct Refusals(Mutex<HashMap<String, Instant>>);

impl Refusals {
    fn say(&self, from: Option<SocketAddr>, error: &io::Error) {
        if self.is_news(error.to_string(), Instant::now()) {
            tracing::warn!(?from, %error, "refused a connection to the peer port");
        } else {
            tracing::debug!(?from, %error, "refused a connection to the peer port");
        }
    }

    fn is_news(&self, why: String, now: Instant) -> bool {
        let mut said = self.0.lock();
        said.retain(|_, at| now - *at < SAID_FOR);
        let is_news = said.len() < REASONS_MAX && !said.contains_key(&why);
        if is_news {
            said.insert(why, now);
        }
        is_news
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_is_refused_again_and_again_fills_no_log() {
        let (refusals, now) = (Refusals::default(), Instant::now());
        let news = |why: &str, now| refusals.is_news(why.to_owned(), now);
        assert!(news("node 2", now) && !news("node 2", now) && news("node 3", now));
        let later = now + SAID_FOR;
        assert!(news("node 2", later));
        let said = (0..100).filter(|number| news(&format!("made up {number}"), later)).count();
        assert_eq!(said, REASONS_MAX - 1);
    }
}
