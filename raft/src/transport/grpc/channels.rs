//! Connections to other nodes.

use std::{
    collections::HashMap,
    io,
    net::{IpAddr, SocketAddr},
    sync::{Arc, OnceLock},
    time::Duration,
};

use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::time;
use tonic::{
    Status,
    transport::{Channel, Endpoint, Uri},
};

use super::{Dial, PeerStream, PeerTrust, peer_name, proof::NotAccepted, trust::PeerConnection};
use crate::config::{BULK_PING_TIMEOUT, CONNECT_TIMEOUT, CONNECTION_WINDOW_BYTES, KEEP_ALIVE, STREAM_WINDOW_BYTES};

/// How long only the name of a node is dialled, before also the address that it has last connected from.
const NAME_HEAD_START: Duration = Duration::from_millis(100);

/// Opens connections to other nodes, and pools three per node: [`urgent`](PeerChannels::urgent), [`shared`](PeerChannels::shared)
/// and [`shared_bulk`](PeerChannels::shared_bulk).
#[derive(Clone)]
pub struct PeerChannels {
    trust: PeerTrust,
    dial: Arc<dyn Dial>,
    pool: Arc<Mutex<Pool>>,
    /// The new addresses of nodes that have moved.
    redirects: Arc<Mutex<HashMap<u64, String>>>,
}

/// The address and channel for each node and purpose.
type Pool = HashMap<(u64, Purpose), (String, Channel)>;

/// The purpose of a pooled connection.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Purpose {
    /// Calls that must not queue behind others.
    Urgent,
    /// Other short calls.
    Short,
    /// Large transfers.
    Bulk,
}

impl Purpose {
    fn ping_timeout(self) -> Duration {
        match self {
            Purpose::Urgent | Purpose::Short => KEEP_ALIVE,
            Purpose::Bulk => BULK_PING_TIMEOUT,
        }
    }
}

impl PeerChannels {
    /// Creates an empty pool. `trust` authenticates both ends of each connection.
    #[must_use]
    pub fn new(trust: PeerTrust, dial: Arc<dyn Dial>) -> PeerChannels {
        PeerChannels { trust, dial, pool: Arc::default(), redirects: Arc::default() }
    }

    /// This node's id.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.trust.id()
    }

    /// Verifies by its certificate and proof that node `target` is at `address`. No other address is tried.
    ///
    /// # Errors
    /// If the address is unreachable, or authentication fails.
    pub async fn probe(&self, target: u64, address: &str) -> io::Result<()> {
        let connecting = async { authenticate(&self.trust, self.dial.dial(target, address).await?, target).await };
        with_connect_timeout(connecting).await.map(drop)
    }

    /// Sends all new connections to `target` to `address`, overriding the caller's. Needed because replication keeps using its
    /// initial address.
    pub fn redirect(&self, target: u64, address: &str) {
        self.redirects.lock().insert(target, address.to_owned());
    }

    /// The IP address from which `member` has last connected to this node, unless it is known to be misleading.
    #[must_use]
    pub fn origin(&self, member: u64) -> Option<IpAddr> {
        self.trust.origins().observed(member)
    }

    /// Takes the [`origin`](PeerChannels::origin) of `member` on the node `reporter` as a place to dial if its name fails.
    pub fn set_reported_origin(&self, member: u64, reporter: u64, address: Option<IpAddr>) {
        self.trust.origins().record_report(member, reporter, address);
    }

    /// Drops the connections and redirects of read nodes that are no longer members.
    pub fn forget_read_nodes(&self, is_member: impl Fn(u64) -> bool) {
        let stays = |id: u64| !crate::is_read_node(id) || is_member(id);
        self.pool.lock().retain(|(id, _), _| stays(*id));
        self.redirects.lock().retain(|id, _| stays(*id));
    }

    /// The address set by [`redirect`](PeerChannels::redirect), if any.
    #[must_use]
    pub fn redirected(&self, target: u64) -> Option<String> {
        self.redirects.lock().get(&target).cloned()
    }

    /// The connection to `target` for votes, heartbeats and peer greetings, which must not queue behind other calls. It connects
    /// lazily and reconnects after a failure; a new address replaces it. Every member is greeted every few seconds, so it is open
    /// when an election needs it.
    #[must_use]
    pub fn urgent(&self, target: u64, address: &str) -> Channel {
        self.pooled(Purpose::Urgent, target, address)
    }

    /// Replaces the pooled [`urgent`](PeerChannels::urgent) connection.
    pub(super) fn set_urgent(&self, target: u64, address: &str, channel: Channel) {
        self.pool.lock().insert((target, Purpose::Urgent), (address.to_owned(), channel));
    }

    /// As [`urgent`](PeerChannels::urgent), for all other short calls.
    #[must_use]
    pub fn shared(&self, target: u64, address: &str) -> Channel {
        self.pooled(Purpose::Short, target, address)
    }

    /// Like [`shared`](PeerChannels::shared), for large transfers: the ping timeout is longer.
    #[must_use]
    pub fn shared_bulk(&self, target: u64, address: &str) -> Channel {
        self.pooled(Purpose::Bulk, target, address)
    }

    fn pooled(&self, purpose: Purpose, target: u64, address: &str) -> Channel {
        let mut pool = self.pool.lock();
        if let Some((pooled_address, channel)) = pool.get(&(target, purpose))
            && pooled_address == address
        {
            return channel.clone();
        }
        let channel = self.connect_lazy(purpose.ping_timeout(), target, address);
        pool.insert((target, purpose), (address.to_owned(), channel.clone()));
        channel
    }

    /// Returns a new, unpooled connection to `target`.
    #[must_use]
    pub fn connect(&self, target: u64, address: &str) -> Channel {
        self.connect_lazy(KEEP_ALIVE, target, address)
    }

    /// Like [`connect`](PeerChannels::connect), for large transfers: the ping timeout is longer.
    #[must_use]
    pub fn connect_bulk(&self, target: u64, address: &str) -> Channel {
        self.connect_lazy(BULK_PING_TIMEOUT, target, address)
    }

    fn connect_lazy(&self, ping_timeout: Duration, target: u64, address: &str) -> Channel {
        // Capturing `self` would create a reference cycle through `pool`.
        let trust = self.trust.clone();
        let dial = Arc::clone(&self.dial);
        let redirects = Arc::clone(&self.redirects);
        let address = address.to_owned();
        let connector = tower::service_fn(move |_: Uri| {
            let trust = trust.clone();
            let dial = Arc::clone(&dial);
            let address = redirects.lock().get(&target).unwrap_or(&address).clone();
            let remote = address.clone();
            // Spawned so that it survives cancellation of the call: the next call finds the connection ready, and the peer sees
            // no aborted handshake.
            let connecting = tokio::spawn(async move { with_connect_timeout(connect(&trust, &*dial, target, &remote)).await });
            async move {
                let stream = connecting.await.unwrap_or_else(|error| Err(io::Error::other(error)));
                stream.map(TokioIo::new).map_err(|cause| ConnectError { target, address, cause })
            }
        });
        endpoint(target).keep_alive_timeout(ping_timeout).connect_with_connector_lazy(connector)
    }
}

fn endpoint(target: u64) -> Endpoint {
    Endpoint::from_shared(format!("http://{}", peer_name(target)))
        .expect("a node's name is a host name")
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
}

async fn with_connect_timeout(connecting: impl Future<Output = io::Result<PeerConnection>>) -> io::Result<PeerConnection> {
    time::timeout(CONNECT_TIMEOUT, connecting).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// Connects to `address`. If that fails or is slow, also tries where the node has last connected from, or connects from meanwhile.
/// Either may lead to another program, so only an authenticated connection ends the other attempt.
async fn connect(trust: &PeerTrust, dial: &dyn Dial, target: u64, address: &str) -> io::Result<PeerConnection> {
    let origins = trust.origins();
    let reached_by_name = OnceLock::new();
    let by_name = async {
        let stream = dial.dial(target, address).await?;
        reached_by_name.get_or_init(|| stream.peer_addr());
        authenticate(trust, stream, target).await
    };
    let reached_by_name = &reached_by_name;
    let connect_to = |origin: SocketAddr| async move {
        if reached_by_name.get() == Some(&Some(origin)) {
            return None;
        }
        let stream = dial.dial(target, &origin.to_string()).await.ok()?;
        // Behind a proxy or NAT, connections do not come from the node's own address.
        authenticate(trust, stream, target).await.inspect_err(|_| origins.forget(target, origin.ip())).ok()
    };
    let by_origin = async {
        time::sleep(NAME_HEAD_START).await;
        let mut origin = origins.next_alternative(target, address, None).await;
        loop {
            origin = tokio::select! {
                Some(connection) = connect_to(origin) => return connection,
                next = origins.next_alternative(target, address, Some(origin)) => next,
            };
        }
    };
    let failure = tokio::select! {
        biased;
        by_name = by_name => match by_name {
            Ok(connection) => return Ok(connection),
            Err(error) => error,
        },
        connection = by_origin => return Ok(connection),
    };
    let Some(origin) = origins.alternative(target, address) else { return Err(failure) };
    // The last origin may be as dead as the name's address. A newer one ends the wait, so that the caller tries again.
    tokio::select! {
        connection = connect_to(origin) => connection.ok_or(failure),
        _ = origins.next_alternative(target, address, Some(origin)) => Err(failure),
    }
}

async fn authenticate(trust: &PeerTrust, stream: PeerStream, target: u64) -> io::Result<PeerConnection> {
    let peer_addr = stream.peer_addr();
    let connection = trust.connect(stream, target).await?;
    if let Some(address) = peer_addr {
        // That node will connect back, and should not be limited as an unknown caller.
        trust.limiter().record_node(address.ip());
    }
    Ok(connection)
}

/// A failure to connect to a node.
#[derive(Debug, thiserror::Error)]
#[error("connect to node {target} at {address}: {cause}")]
struct ConnectError {
    target: u64,
    address: String,
    cause: io::Error,
}

/// Whether a call reached its node, but one side rejected the other's proof of membership or its release.
#[must_use]
pub fn is_not_accepted(status: &Status) -> bool {
    connect_error(status).and_then(|failed| failed.cause.get_ref()).is_some_and(|cause| cause.is::<NotAccepted>())
}

/// Whether a failed call may succeed on a new connection: its connection broke, or connecting timed out and the network may have
/// healed since.
pub(super) fn is_connection_lost(status: &Status) -> bool {
    // A status returned by the peer has no source.
    std::error::Error::source(status).is_some()
        && connect_error(status).is_none_or(|failed| failed.cause.kind() == io::ErrorKind::TimedOut)
}

fn connect_error(status: &Status) -> Option<&ConnectError> {
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        if let Some(failed) = error.downcast_ref::<ConnectError>() {
            return Some(failed);
        }
        source = error.source();
    }
    None
}
