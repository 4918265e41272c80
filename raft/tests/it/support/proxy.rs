//! A network for gRPC that can go silent: every connection runs through a relay that stops carrying bytes when its link is cut,
//! as a firewall that drops packets does. Nobody is told. It can also be slow, as between continents.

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

/// Parts of a connection's bytes that may be under way at a time.
const UNDER_WAY_MAX: usize = 1024;

#[derive(Clone, Default)]
pub(crate) struct Links {
    state: watch::Sender<State>,
    dials: Arc<AtomicUsize>,
    away: Arc<Mutex<HashSet<u64>>>,
    /// How long each byte is under way.
    delay: Duration,
}

/// What is not carried.
#[derive(Default)]
struct State {
    cut: HashSet<(u64, u64)>,
    /// Connections with a lower number are lost.
    lost_below: usize,
}

/// Who opened a connection to whom, and how many there were before it.
#[derive(Clone, Copy)]
struct Connection {
    link: (u64, u64),
    number: usize,
}

impl State {
    fn carries(&self, connection: Connection) -> bool {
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

    /// Links carry again; what was lost with a connection stays lost.
    pub(crate) fn heal(&self) {
        self.state.send_modify(|state| state.cut.clear());
    }

    /// Connections that were opened until now stay silent for ever, as when a firewall has forgotten them. New ones are carried.
    pub(crate) fn lose_connections(&self) {
        let dials = self.dials();
        self.state.send_modify(|state| state.lost_below = dials);
    }

    /// Nothing listens at `to` any more: whoever connects is told at once.
    pub(crate) fn leave(&self, to: u64) {
        self.away.lock().unwrap().insert(to);
    }

    pub(crate) fn come_back(&self, to: u64) {
        self.away.lock().unwrap().remove(&to);
    }

    /// How often anybody tried to connect.
    pub(crate) fn dials(&self) -> usize {
        self.dials.load(Ordering::Relaxed)
    }

    /// The network as node `from` has it.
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
        if self.links.away.lock().unwrap().contains(&target) {
            return Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) });
        }
        let mut state = self.links.state.subscribe();
        let delay = self.links.delay;
        let address = address.to_owned();
        let connection = Connection { link: (self.from, target), number };
        Box::pin(async move {
            drop(state.wait_for(|state| state.carries(connection)).await);
            // A TCP connection takes a round trip.
            pass(delay * 2).await;
            let server = TcpStream::connect(address).await?;
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            let (client, accepted) = tokio::join!(TcpStream::connect(listener.local_addr()?), listener.accept());
            let (relay, _) = accepted?;
            for stream in [&server, &relay] {
                stream.set_nodelay(true)?;
            }
            let (client_read, client_write) = relay.into_split();
            let (server_read, server_write) = server.into_split();
            tokio::spawn(carry(client_read, server_write, state.clone(), connection, delay));
            tokio::spawn(carry(server_read, client_write, state, connection, delay));
            client.map(PeerStream::Tcp)
        })
    }
}

async fn pass(time: Duration) {
    // The shortest sleep takes a millisecond.
    if !time.is_zero() {
        time::sleep(time).await;
    }
}

async fn carry(
    mut from: impl AsyncReadExt + Unpin + Send + 'static,
    mut to: impl AsyncWriteExt + Unpin,
    mut state: watch::Receiver<State>,
    connection: Connection,
    delay: Duration,
) {
    let (sender, mut under_way) = mpsc::channel(UNDER_WAY_MAX);
    tokio::spawn(async move {
        let mut bytes = vec![0; 64 << 10];
        while let Ok(count @ 1..) = from.read(&mut bytes).await {
            if sender.send((Instant::now() + delay, bytes[..count].to_vec())).await.is_err() {
                return;
            }
        }
    });
    while let Some((due, bytes)) = under_way.recv().await {
        pass(due.saturating_duration_since(Instant::now())).await;
        if state.wait_for(|state| state.carries(connection)).await.is_err() || to.write_all(&bytes).await.is_err() {
            return;
        }
    }
}
