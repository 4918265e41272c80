//! The simulated network between nodes. Each direction of a link can be delayed or cut.
//!
//! Connections behave like TCP: bytes arrive in order or not at all. A cut link buffers the bytes in flight until it is healed or
//! one side closes the connection.

use super::rng;
use futures::future::BoxFuture;
use node::network::PeerNetwork;
use parking_lot::Mutex;
use raft::transport::grpc::{ByteStream, Dial, PeerListener, PeerStream};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// The buffer size of each direction of a connection.
const PIPE_BYTES: usize = 256 << 10;
/// The most bytes that are delivered together, after one delay.
const CHUNK_BYTES: usize = 64 << 10;
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1000);
/// How long the connections of a powered-off machine stay open but silent before they are reset.
const HALF_OPEN_TIMEOUT: Duration = Duration::from_secs(60);

/// The network of one cluster. Clones share their state.
#[derive(Clone)]
pub(super) struct Network {
    listeners: Arc<Mutex<BTreeMap<String, Listener>>>,
    links: watch::Sender<Links>,
}

struct Listener {
    node: u64,
    incarnation: Incarnation,
    accept_queue: mpsc::UnboundedSender<Box<dyn ByteStream>>,
}

/// The cut links, as `(from, to)`, and the maximum latency of all others.
#[derive(Clone, Debug, Default)]
pub(super) struct Links {
    cut: BTreeSet<(u64, u64)>,
    delay_ms_max: u64,
}

/// One run of a node's process, from start to exit. When it terminates, its connections are reset or go silent.
#[derive(Clone, Debug, Default)]
pub(super) struct Incarnation {
    killed: CancellationToken,
    powered_off: CancellationToken,
}

impl Incarnation {
    /// The process dies, and its peers see their connections close.
    pub(super) fn kill(&self) {
        self.killed.cancel();
    }

    /// The machine loses power, and its peers get no notification.
    pub(super) fn power_off(&self) {
        self.powered_off.cancel();
    }

    /// Completes when the process is killed or loses power.
    pub(super) async fn terminated(&self) {
        tokio::select! {
            () = self.killed.cancelled() => {}
            () = self.powered_off.cancelled() => {}
        }
    }

    async fn connections_reset(&self) {
        tokio::select! {
            () = self.killed.cancelled() => {}
            () = async { self.powered_off.cancelled().await; sleep(HALF_OPEN_TIMEOUT).await } => {}
        }
    }

    fn is_terminated(&self) -> bool {
        self.killed.is_cancelled() || self.powered_off.is_cancelled()
    }
}

impl Network {
    pub(super) fn new() -> Network {
        Network { listeners: Arc::default(), links: watch::Sender::new(Links { delay_ms_max: 2, ..Links::default() }) }
    }

    /// The network interface for one incarnation of a node.
    pub(super) fn for_node(&self, node: u64, incarnation: &Incarnation) -> Arc<dyn PeerNetwork> {
        Arc::new(NodeNetwork { network: self.clone(), node, incarnation: incarnation.clone() })
    }

    /// Blocks traffic from `from` to `to`.
    pub(super) fn cut(&self, from: u64, to: u64) {
        self.links.send_modify(|links| {
            links.cut.insert((from, to));
        });
    }

    /// Restores one direction of a link, and delivers the buffered bytes.
    pub(super) fn reconnect(&self, from: u64, to: u64) {
        self.links.send_modify(|links| {
            links.cut.remove(&(from, to));
        });
    }

    /// Delays each chunk by a random time of up to `delay_ms_max`.
    pub(super) fn set_max_delay(&self, delay_ms_max: u64) {
        self.links.send_modify(|links| links.delay_ms_max = delay_ms_max);
    }

    /// Restores all links and the normal latency.
    pub(super) fn heal(&self) {
        self.links.send_modify(|links| *links = Links { delay_ms_max: 2, ..Links::default() });
    }

    /// Waits for a random latency, and then for as long as the link is cut.
    async fn transit(&self, from: u64, to: u64) {
        let delay_ms_max = self.links.borrow().delay_ms_max;
        sleep(Duration::from_millis(rng::in_range(0..=delay_ms_max))).await;
        // `wait_for` cannot fail, because `self` owns the sender.
        let mut links = self.links.subscribe();
        let _ = links.wait_for(|links| !links.cut.contains(&(from, to))).await;
    }
}

struct NodeNetwork {
    network: Network,
    node: u64,
    incarnation: Incarnation,
}

impl PeerNetwork for NodeNetwork {
    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<PeerListener>> {
        let (accept_queue, incoming) = mpsc::unbounded_channel();
        let listener = Listener { node: self.node, incarnation: self.incarnation.clone(), accept_queue };
        self.network.listeners.lock().insert(address.to_owned(), listener);
        Box::pin(async move { Ok(PeerListener::Simulated(incoming)) })
    }

    fn dial(&self) -> Arc<dyn Dial> {
        Arc::new(Dialer { network: self.network.clone(), node: self.node, incarnation: self.incarnation.clone() })
    }
}

struct Dialer {
    network: Network,
    node: u64,
    incarnation: Incarnation,
}

impl Dial for Dialer {
    fn dial(&self, target: u64, address: &str) -> BoxFuture<'static, io::Result<PeerStream>> {
        let network = self.network.clone();
        let from = self.node;
        let incarnation = self.incarnation.clone();
        let address = address.to_owned();
        Box::pin(async move {
            let handshake = async {
                network.transit(from, target).await;
                network.transit(target, from).await;
            };
            let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
            tokio::time::timeout(CONNECT_TIMEOUT, handshake).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?;
            let (acceptor, accept_queue) = {
                let listeners = network.listeners.lock();
                let listener = listeners.get(&address).filter(|listener| listener.node == target).ok_or_else(refused)?;
                (listener.incarnation.clone(), listener.accept_queue.clone())
            };
            if incarnation.is_terminated() || acceptor.is_terminated() {
                return Err(refused());
            }
            let (client, client_wire) = tokio::io::duplex(PIPE_BYTES);
            let (server, server_wire) = tokio::io::duplex(PIPE_BYTES);
            accept_queue.send(Box::new(server)).map_err(|_| refused())?;
            let (from_client, to_client) = tokio::io::split(client_wire);
            let (from_server, to_server) = tokio::io::split(server_wire);
            tokio::spawn(forward(network.clone(), from, target, incarnation.clone(), acceptor.clone(), from_client, to_server));
            tokio::spawn(forward(network, target, from, incarnation, acceptor, from_server, to_client));
            Ok(PeerStream::Simulated(Box::new(client)))
        })
    }
}

/// Copies one direction of a connection until a side closes it or a node terminates.
async fn forward(
    network: Network,
    from: u64,
    to: u64,
    dialer: Incarnation,
    acceptor: Incarnation,
    mut source: ReadHalf<DuplexStream>,
    mut sink: WriteHalf<DuplexStream>,
) {
    let copy = async {
        let mut chunk = vec![0; CHUNK_BYTES];
        while let Ok(count @ 1..) = source.read(&mut chunk).await {
            network.transit(from, to).await;
            // Bytes in flight to or from a powered-off machine are lost.
            if dialer.is_terminated() || acceptor.is_terminated() {
                return std::future::pending().await;
            }
            if sink.write_all(&chunk[..count]).await.is_err() {
                return;
            }
        }
        // The end of the stream is delayed like data.
        network.transit(from, to).await;
        let _ = sink.shutdown().await;
    };
    tokio::select! {
        () = copy => {}
        () = dialer.connections_reset() => {}
        () = acceptor.connections_reset() => {}
    }
}
