//! Connections to other nodes.

use std::{collections::HashMap, io, sync::Arc, time::Duration};

use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::time;
use tonic::{
    Status,
    transport::{Channel, Endpoint, Uri},
};

use super::{Dial, PeerTrust, peer_name, proof::NotAccepted, trust::PeerConnection};
use crate::config::{BULK_ANSWER, CONNECT_TIMEOUT, CONNECTION_WINDOW_BYTES, KEEP_ALIVE, STREAM_WINDOW_BYTES};

/// Makes connections to other nodes, and keeps some to each: [`urgent`](PeerChannels::urgent), [`shared`](PeerChannels::shared) and
/// [`shared_bulk`](PeerChannels::shared_bulk).
#[derive(Clone)]
pub struct PeerChannels {
    trust: PeerTrust,
    dial: Arc<dyn Dial>,
    kept: Arc<Mutex<Kept>>,
    /// Where nodes are that have moved.
    moved: Arc<Mutex<HashMap<u64, String>>>,
}

/// By node, and by what they are for: where the connections lead.
type Kept = HashMap<(u64, Purpose), (String, Channel)>;

/// What a kept connection is for.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Purpose {
    /// Calls that may not wait behind others.
    Urgent,
    /// Other short calls.
    Short,
    /// Much at a time.
    Bulk,
}

impl Purpose {
    /// How long the other node may take to say that the connection lives.
    fn answer(self) -> Duration {
        match self {
            Purpose::Urgent | Purpose::Short => KEEP_ALIVE,
            Purpose::Bulk => BULK_ANSWER,
        }
    }
}

impl PeerChannels {
    /// Connections of the node that `trust` speaks for, to nodes that it makes sure of.
    #[must_use]
    pub fn new(trust: PeerTrust, dial: Arc<dyn Dial>) -> PeerChannels {
        PeerChannels { trust, dial, kept: Arc::default(), moved: Arc::default() }
    }

    /// The node that connects.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.trust.id()
    }

    /// Makes sure that node `target` is at `address`, by its certificate and its proof.
    ///
    /// # Errors
    /// When nobody is there, or somebody else.
    pub async fn find(&self, target: u64, address: &str) -> io::Result<()> {
        connect_in_time(&self.trust, &*self.dial, target, address).await.map(drop)
    }

    /// From now on every new connection to `target` goes to `address`, whatever callers say: replication keeps the address that it began
    /// with.
    pub fn redirect(&self, target: u64, address: &str) {
        self.moved.lock().insert(target, address.to_owned());
    }

    /// Drops what is kept for read nodes that are not members any more.
    pub fn forget_read_nodes(&self, is_member: impl Fn(u64) -> bool) {
        let stays = |id: u64| !crate::is_read_node(id) || is_member(id);
        self.kept.lock().retain(|(id, _), _| stays(*id));
        self.moved.lock().retain(|id, _| stays(*id));
    }

    /// Where connections to `target` go instead of where callers say.
    #[must_use]
    pub fn redirected(&self, target: u64) -> Option<String> {
        self.moved.lock().get(&target).cloned()
    }

    /// The connection to `target` for votes, heartbeats and greetings, which may not wait behind anything else. It connects when it is first
    /// used and again whenever it broke; a new address replaces it. Greetings go to every member every few seconds, so it is open when an
    /// election needs it.
    #[must_use]
    pub fn urgent(&self, target: u64, address: &str) -> Channel {
        self.kept(Purpose::Urgent, target, address)
    }

    /// From now on [`urgent`](PeerChannels::urgent) gives `channel`.
    pub(super) fn keep_urgent(&self, target: u64, address: &str, channel: Channel) {
        self.kept.lock().insert((target, Purpose::Urgent), (address.to_owned(), channel));
    }

    /// As [`urgent`](PeerChannels::urgent), for all other short calls.
    #[must_use]
    pub fn shared(&self, target: u64, address: &str) -> Channel {
        self.kept(Purpose::Short, target, address)
    }

    /// As [`shared`](PeerChannels::shared), for much at a time: it is not taken for dead while it is busy.
    #[must_use]
    pub fn shared_bulk(&self, target: u64, address: &str) -> Channel {
        self.kept(Purpose::Bulk, target, address)
    }

    fn kept(&self, purpose: Purpose, target: u64, address: &str) -> Channel {
        let mut kept = self.kept.lock();
        if let Some((known, channel)) = kept.get(&(target, purpose))
            && known == address
        {
            return channel.clone();
        }
        let channel = self.connect_within(purpose.answer(), target, address);
        kept.insert((target, purpose), (address.to_owned(), channel.clone()));
        channel
    }

    /// A connection of its own to `target`.
    #[must_use]
    pub fn connect(&self, target: u64, address: &str) -> Channel {
        self.connect_within(KEEP_ALIVE, target, address)
    }

    /// As [`connect`](PeerChannels::connect), for much at a time: it is not taken for dead while it is busy.
    #[must_use]
    pub fn connect_bulk(&self, target: u64, address: &str) -> Channel {
        self.connect_within(BULK_ANSWER, target, address)
    }

    fn connect_within(&self, answer: Duration, target: u64, address: &str) -> Channel {
        // Not all of `self`: its `kept` holds this connection, and neither would ever be freed.
        let (trust, dial, moved) = (self.trust.clone(), Arc::clone(&self.dial), Arc::clone(&self.moved));
        let address = address.to_owned();
        let connector = tower::service_fn(move |_: Uri| {
            let (trust, dial) = (trust.clone(), Arc::clone(&dial));
            let address = moved.lock().get(&target).unwrap_or(&address).clone();
            let place = address.clone();
            // On a task of its own, which goes on when the call that began it is given up: the next call finds the connection made, and the
            // other node sees no handshake that breaks off.
            let connecting = tokio::spawn(async move { connect_in_time(&trust, &*dial, target, &place).await });
            async move {
                let stream = connecting.await.unwrap_or_else(|lost| Err(io::Error::other(lost)));
                stream.map(TokioIo::new).map_err(|cause| NotConnected { target, address, cause })
            }
        });
        endpoint(target).keep_alive_timeout(answer).connect_with_connector_lazy(connector)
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

async fn connect_in_time(trust: &PeerTrust, dial: &dyn Dial, target: u64, address: &str) -> io::Result<PeerConnection> {
    let connected = time::timeout(CONNECT_TIMEOUT, connect(trust, dial, target, address)).await;
    connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

async fn connect(trust: &PeerTrust, dial: &dyn Dial, target: u64, address: &str) -> io::Result<PeerConnection> {
    let stream = dial.dial(target, address).await?;
    let other_end = stream.other_end();
    let connection = trust.call(stream, target).await?;
    if let Some(address) = other_end {
        // That node will connect to this one, too, and should not be taken for a stranger.
        trust.arrivals().meet(address.ip());
    }
    Ok(connection)
}

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
#[error("connect to node {target} at {address}: {cause}")]
struct NotConnected {
    target: u64,
    address: String,
    cause: io::Error,
}

/// Whether a call failed because its node, which was there, and this one do not accept each other.
#[must_use]
pub fn is_not_accepted(status: &Status) -> bool {
    not_connected(status).and_then(|failed| failed.cause.get_ref()).is_some_and(|cause| cause.is::<NotAccepted>())
}

/// Whether a call has failed that may succeed over a new connection: its own has broken, or was tried for so long that the network may have
/// healed since.
pub(super) fn has_broken(status: &Status) -> bool {
    // What the other node itself says has no source.
    std::error::Error::source(status).is_some()
        && not_connected(status).is_none_or(|failed| failed.cause.kind() == io::ErrorKind::TimedOut)
}

fn not_connected(status: &Status) -> Option<&NotConnected> {
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        if let Some(failed) = error.downcast_ref::<NotConnected>() {
            return Some(failed);
        }
        source = error.source();
    }
    None
}
