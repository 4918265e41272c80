//! A fault-injecting TCP proxy for gRPC. When a link is cut, its connections silently stop forwarding, as behind a firewall that
//! drops packets. The proxy can also add latency.

use std::{
    collections::HashSet,
    io,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures::future::BoxFuture;
use raft::transport::grpc::{Dial, PeerStream};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::{mpsc, watch},
    time::{self, Instant},
};

/// The number of chunks that a connection buffers in each direction.
const IN_FLIGHT_CHUNKS_MAX: usize = 1024;

#[derive(Clone, Default)]
pub(crate) struct Links {
    state: watch::Sender<State>,
    dials: Arc<AtomicUsize>,
    refused: Arc<Mutex<HashSet<u64>>>,
    /// The one-way latency.
    delay: Duration,
}

/// The links and connections that are blocked.
#[derive(Default)]
struct State {
    cut: HashSet<(u64, u64)>,
    /// Connections with a lower number are lost.
    lost_below: usize,
}

/// A connection's source and target nodes, and its sequence number.
#[derive(Clone, Copy)]
struct Connection {
    link: (u64, u64),
    number: usize,
}

impl State {
    fn is_open(&self, connection: Connection) -> bool {
        !self.cut.contains(&connection.link) && connection.number >= self.lost_below
    }
}

impl Links {
    /// Links on which a round trip takes twice `delay`.
    pub(crate) fn with_delay(delay: Duration) -> Links {
        Links { delay, ..Links::default() }
    }

    /// Connections that `from` opens to `to` go silent, both the open ones and those to come. Connections that `to` opens to
    /// `from` are another link.
    pub(crate) fn cut_one_way(&self, from: u64, to: u64) {
        self.state.send_modify(|state| {
            state.cut.insert((from, to));
        });
    }

    /// Restores all links. Connections that were lost stay lost.
    pub(crate) fn heal(&self) {
        self.state.send_modify(|state| state.cut.clear());
    }

    /// Silently blocks all existing connections for good, as when a firewall loses its state. New connections work.
    pub(crate) fn lose_connections(&self) {
        let dials = self.dials();
        self.state.send_modify(|state| state.lost_below = dials);
    }

    /// New connections to `to` are refused immediately.
    pub(crate) fn refuse_connections(&self, to: u64) {
        self.refused.lock().unwrap().insert(to);
    }

    pub(crate) fn accept_connections(&self, to: u64) {
        self.refused.lock().unwrap().remove(&to);
    }

    /// The total number of connection attempts.
    pub(crate) fn dials(&self) -> usize {
        self.dials.load(Ordering::Relaxed)
    }

    /// A dialer for the outgoing connections of node `from`.
    pub(crate) fn dial_from(&self, from: u64) -> Dialer {
        Dialer { links: self.clone(), from }
    }
}

pub(crate) struct Dialer {
    links: Links,
    from: u64,
}

impl Dial for Dialer {
    fn dial(&self, target: u64, address: &str) -> BoxFuture<'static, io::Result<PeerStream>> {
        let number = self.links.dials.fetch_add(1, Ordering::Relaxed);
        if self.links.refused.lock().unwrap().contains(&target) {
            return Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) });
        }
        let mut state = self.links.state.subscribe();
        let delay = self.links.delay;
        let address = address.to_owned();
        let connection = Connection { link: (self.from, target), number };
        Box::pin(async move {
            drop(state.wait_for(|state| state.is_open(connection)).await);
            // A TCP connection takes a round trip.
            sleep_unless_zero(delay * 2).await;
            let server = TcpStream::connect(address).await?;
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            let (client, accepted) = tokio::join!(TcpStream::connect(listener.local_addr()?), listener.accept());
            let (relay, _) = accepted?;
            for stream in [&server, &relay] {
                stream.set_nodelay(true)?;
            }
            let (client_read, client_write) = relay.into_split();
            let (server_read, server_write) = server.into_split();
            tokio::spawn(forward(client_read, server_write, state.clone(), connection, delay));
            tokio::spawn(forward(server_read, client_write, state, connection, delay));
            client.map(PeerStream::Tcp)
        })
    }
}

async fn sleep_unless_zero(time: Duration) {
    // The shortest sleep takes a millisecond.
    if !time.is_zero() {
        time::sleep(time).await;
    }
}

async fn forward(
    mut from: impl AsyncReadExt + Unpin + Send + 'static,
    mut to: impl AsyncWriteExt + Unpin,
    mut state: watch::Receiver<State>,
    connection: Connection,
    delay: Duration,
) {
    let (sender, mut in_flight) = mpsc::channel(IN_FLIGHT_CHUNKS_MAX);
    tokio::spawn(async move {
        let mut bytes = vec![0; 64 << 10];
        while let Ok(count @ 1..) = from.read(&mut bytes).await {
            if sender.send((Instant::now() + delay, bytes[..count].to_vec())).await.is_err() {
                return;
            }
        }
    });
    while let Some((due, bytes)) = in_flight.recv().await {
        sleep_unless_zero(due.saturating_duration_since(Instant::now())).await;
        if state.wait_for(|state| state.is_open(connection)).await.is_err() || to.write_all(&bytes).await.is_err() {
            return;
        }
    }
}
