//! Accepts and limits client connections. A connection is unauthenticated until a request on it presents a valid token or logs
//! in.
//!
//! Unauthenticated connections share a small pool of slots and a handshake rate, both with per-network quotas, so that one client
//! cannot lock out others. Authenticating releases the slot and refunds the handshake, so thousands of clients behind one address
//! can connect at once.

pub mod admission;
mod chunks;
pub(crate) mod evictable_stream;
pub mod file_limit;
pub mod forwarding;
mod not_sent;
mod plaintext;
pub mod proxy_protocol;
mod request_body;
mod response_body;
pub mod reverse_proxy;

use evictable_stream::EvictableStream;
use file_limit::ConnectionLimits;
use futures::{Stream, stream};
use ipnet::IpNet;
use node_core::certificates::ClientTls;
use node_core::network::{Network, network};
use node_core::unauthenticated::known_networks::KnownNetworks;
use node_core::unauthenticated::rate_limit::NetworkLimiter;
use node_core::unauthenticated::slots::{BusyGuard, Slot, SlotGuard, SlotPool};
use node_core::unauthenticated::{self, CLOSE_PENALTY, HANDSHAKES, TOKENLESS_CALLS_MAX, threads};
use parking_lot::Mutex;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{Instant, Interval, MissedTickBehavior};
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::server::{Connected, TcpConnectInfo, TlsConnectInfo};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a connection may wait for admission. Clients give up soon after.
const ADMISSION_TIMEOUT: Duration = Duration::from_millis(1500);
/// How often a waiting connection retries its network's handshake rate limit.
const ADMISSION_POLL: Duration = Duration::from_millis(100);
/// How often idle unauthenticated connections are evicted.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How long connections get to close by themselves at shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(200);
/// Pause after a failed accept, which would otherwise spin while file descriptors are exhausted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Connections accepted before yielding to other tasks.
const ACCEPT_BATCH: u32 = 16;

/// Tracks the connections of one port, and limits those of unauthenticated clients.
pub struct ConnectionLimiter {
    /// One permit per admitted connection.
    capacity: Arc<Semaphore>,
    /// Slots for connections that await admission.
    waiting: Arc<SlotPool>,
    unauthenticated: Arc<SlotPool>,
    /// The handshake rate limit, if any.
    handshakes: Option<Mutex<NetworkLimiter>>,
    /// Networks from which clients have authenticated.
    known: KnownNetworks,
    /// All established connections, including closed ones that have not been pruned yet.
    open: Mutex<Vec<Weak<Slot>>>,
}

/// Per-connection state, shared by the requests on it.
pub struct ClientState {
    network: Network,
    limiter: Arc<ConnectionLimiter>,
    slot: Arc<Slot>,
    /// Holds a slot in the unauthenticated pool until the client authenticates.
    guard: Mutex<Option<SlotGuard>>,
    /// Calls since the last one with a valid token.
    tokenless_calls: AtomicU32,
}

/// A connection after its handshake.
pub type Connection = EvictableStream<TlsStream<TcpStream>, ConnectionGuard>;

/// Resources that a connection holds until it closes.
pub struct ConnectionGuard {
    client: Arc<ClientState>,
    from: SocketAddr,
    _permit: OwnedSemaphorePermit,
}

/// Connection details that are attached to each request.
#[derive(Clone)]
pub struct ConnectionInfo {
    pub(crate) tls: TlsConnectInfo<TcpConnectInfo>,
    pub(crate) client: Arc<ClientState>,
    forwarder: Option<Arc<forwarding::ForwardingPeer>>,
}

impl ConnectionLimiter {
    pub fn new(limits: ConnectionLimits) -> ConnectionLimiter {
        ConnectionLimiter {
            capacity: Arc::new(Semaphore::new(limits.connections.min(Semaphore::MAX_PERMITS))),
            waiting: unauthenticated::slot_pool(limits.waiting),
            unauthenticated: unauthenticated::slot_pool(unauthenticated::CONNECTIONS_MAX.min(limits.connections)),
            handshakes: Some(Mutex::new(NetworkLimiter::new(HANDSHAKES, Instant::now()))),
            known: KnownNetworks::default(),
            open: Mutex::default(),
        }
    }

    /// Like [`new`](Self::new), without a handshake rate limit. For a port on which no client can authenticate.
    pub fn without_rate_limit(limits: ConnectionLimits) -> ConnectionLimiter {
        ConnectionLimiter { handshakes: None, ..ConnectionLimiter::new(limits) }
    }

    /// The connections that a listener accepts, each after its handshake. Those from `balancers` may begin with a PROXY protocol header.
    pub fn open(
        self: Arc<Self>,
        listener: TcpListener,
        tls: Arc<ClientTls>,
        balancers: Vec<IpNet>,
    ) -> impl Stream<Item = io::Result<Connection>> {
        let mut idle_check = tokio::time::interval(IDLE_CHECK_INTERVAL);
        idle_check.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let limiter = self;
        let pending = JoinSet::new();
        let resume = Instant::now();
        let acceptor =
            Acceptor { limiter, listener, tls, balancers, proxied: JoinSet::new(), pending, idle_check, resume, accepted: 0 };
        stream::unfold(acceptor, |mut acceptor| async move {
            let connection = acceptor.next().await;
            Some((Ok(connection), acceptor))
        })
    }

    /// After `stop`, closes the connections that would delay shutdown: idle unauthenticated ones soon, the rest after `timeout`.
    /// Each connection keeps the services, and thus the node's storage, alive.
    pub async fn close(self: Arc<Self>, stop: CancellationToken, timeout: Duration) {
        stop.cancelled().await;
        tokio::time::sleep(SHUTDOWN_GRACE).await;
        self.close_matching(|slot| !slot.is_authenticated() && !slot.is_busy());
        tokio::time::sleep(timeout).await;
        self.close_matching(|_| true);
    }

    fn close_matching(&self, should_close: impl Fn(&Slot) -> bool) {
        let slots: Vec<Arc<Slot>> = self.open.lock().iter().filter_map(Weak::upgrade).collect();
        slots.iter().filter(|slot| should_close(slot)).for_each(|slot| slot.close());
    }

    /// Registers a connection. Prunes closed ones before the list has to grow.
    fn register(&self, slot: &Arc<Slot>) {
        let mut open = self.open.lock();
        if open.len() == open.capacity() {
            open.retain(|slot| slot.strong_count() > 0);
            // Reserves as much again. If few were pruned, the list would otherwise fill up at once and be scanned for every new
            // connection.
            let live = open.len();
            open.reserve(live);
        }
        open.push(Arc::downgrade(slot));
    }

    /// Returns the low-priority runtime for admitting a connection from this network, or `None` to use the main runtime.
    fn runtime_for(&self, network: Network) -> Option<&'static Handle> {
        // A sealed node has only unauthenticated clients, one of which may unseal it. There is no other traffic to prioritize.
        if self.handshakes.is_none() || self.known.take(network) { None } else { threads::handle() }
    }

    /// Learns the client's address from a load balancer. Only this wait counts against the balancer's own limits.
    async fn read_proxy_header(self: Arc<Self>, mut stream: TcpStream, balancer: SocketAddr) -> Option<(TcpStream, SocketAddr)> {
        let waiting = self.waiting.acquire(Some(network(balancer.ip())));
        let read = tokio::select! {
            read = tokio::time::timeout(HANDSHAKE_TIMEOUT, proxy_protocol::client_address(&mut stream, balancer)) => read,
            () = waiting.closed() => return None,
        };
        match read.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(client) => Some((stream, client)),
            Err(error) => {
                metrics::counter!("holdfast_handshakes_failed_total").increment(1);
                tracing::debug!(%balancer, %error, "the PROXY protocol header of a load balancer could not be read");
                None
            }
        }
    }

    /// Admits a connection and performs the TLS handshake. Returns `None` if it is refused or the handshake fails.
    async fn admit(self: Arc<Self>, stream: TcpStream, from: SocketAddr, tls: Arc<ClientTls>) -> Option<Connection> {
        // Disables Nagle's algorithm. The socket still works if that fails.
        drop(stream.set_nodelay(true));
        let network = Some(network(from.ip()));
        let (guard, permit) = self.wait_for_slot(network, from).await?;
        // Boxed, so that the many waiting connections do not each hold the memory for a handshake.
        Box::pin(self.handshake(stream, from, &tls, guard, permit)).await
    }

    async fn wait_for_slot(&self, network: Network, from: SocketAddr) -> Option<(SlotGuard, OwnedSemaphorePermit)> {
        let waiting = self.waiting.acquire(network);
        let acquired = tokio::select! {
            acquired = tokio::time::timeout(ADMISSION_TIMEOUT, self.acquire(network)) => acquired.ok(),
            () = waiting.closed() => None,
        };
        if acquired.is_none() {
            metrics::counter!("holdfast_connections_refused_total").increment(1);
            tracing::debug!(%from, "a connection was refused: the connection limit for its kind is reached");
        }
        acquired
    }

    /// Waits for the network's handshake rate limit, then takes a connection permit and an unauthenticated slot.
    async fn acquire(&self, network: Network) -> (SlotGuard, OwnedSemaphorePermit) {
        while self.handshakes.as_ref().is_some_and(|limiter| limiter.lock().take(network, 1.0, Instant::now()).is_err()) {
            tokio::time::sleep(ADMISSION_POLL).await;
        }
        let permit = match self.capacity.clone().try_acquire_owned() {
            Ok(permit) => permit,
            Err(_) => {
                self.unauthenticated.evict_one();
                self.capacity.clone().acquire_owned().await.expect("nobody closes the semaphore")
            }
        };
        (self.unauthenticated.acquire(network), permit)
    }

    async fn handshake(
        self: Arc<Self>,
        mut stream: TcpStream,
        from: SocketAddr,
        tls: &ClientTls,
        guard: SlotGuard,
        permit: OwnedSemaphorePermit,
    ) -> Option<Connection> {
        let handshake = async {
            plaintext::reject_non_tls(&mut stream).await?;
            tls.accept(stream).await
        };
        let result = tokio::select! {
            result = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake) => result,
            () = guard.closed() => return None,
        };
        let failed = match result {
            Ok(Ok(stream)) => {
                let slot = guard.slot().clone();
                let network = Some(network(from.ip()));
                self.register(&slot);
                let client = Arc::new(ClientState::new(network, self, guard));
                return Some(EvictableStream::new(stream, slot, ConnectionGuard { client, from, _permit: permit }));
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("it took longer than {} s", HANDSHAKE_TIMEOUT.as_secs()),
        };
        metrics::counter!("holdfast_handshakes_failed_total").increment(1);
        tracing::debug!(%from, failed, "a client's handshake failed");
        None
    }
}

/// The state of a port's accept loop.
struct Acceptor {
    limiter: Arc<ConnectionLimiter>,
    listener: TcpListener,
    tls: Arc<ClientTls>,
    balancers: Vec<IpNet>,
    /// Connections from `balancers` whose client is not known yet.
    proxied: JoinSet<Option<(TcpStream, SocketAddr)>>,
    /// Connections being admitted, each on its own task so that none blocks another.
    pending: JoinSet<Option<Connection>>,
    idle_check: Interval,
    /// Earliest time of the next accept.
    resume: Instant,
    /// Connections accepted since this task last yielded.
    accepted: u32,
}

impl Acceptor {
    async fn next(&mut self) -> Connection {
        loop {
            tokio::select! {
                Some(joined) = self.pending.join_next() => match joined {
                    Ok(Some(connection)) => return connection,
                    Ok(None) => {}
                    Err(error) => tracing::error!(%error, "a client's TLS handshake could not be run"),
                },
                Some(read) = self.proxied.join_next() => match read {
                    Ok(Some((stream, client))) => self.spawn_admission(stream, client).await,
                    Ok(None) => {}
                    Err(error) => tracing::error!(%error, "the task that reads a PROXY protocol header failed"),
                },
                accepted = accept(&self.listener, self.resume) => match accepted {
                    Ok((stream, from)) if self.balancers.iter().any(|listed| listed.contains(&from.ip().to_canonical())) => {
                        self.proxied.spawn(self.limiter.clone().read_proxy_header(stream, from));
                    }
                    Ok((stream, from)) => self.spawn_admission(stream, from).await,
                    Err(error) => {
                        tracing::warn!(%error, "could not accept a connection of a client");
                        self.resume = Instant::now() + ACCEPT_PAUSE;
                    }
                },
                _ = self.idle_check.tick() => self.limiter.unauthenticated.evict_idle(unauthenticated::IDLE_TIMEOUT, Instant::now()),
            }
        }
    }

    /// Spawns the admission of a connection, and yields after each batch.
    async fn spawn_admission(&mut self, stream: TcpStream, from: SocketAddr) {
        let admission = self.limiter.clone().admit(stream, from, self.tls.clone());
        match self.limiter.runtime_for(Some(network(from.ip()))) {
            Some(runtime) => self.pending.spawn_on(admission, runtime),
            None => self.pending.spawn(admission),
        };
        self.accepted += 1;
        if self.accepted == ACCEPT_BATCH {
            self.accepted = 0;
            tokio::task::yield_now().await;
        }
    }
}

async fn accept(listener: &TcpListener, not_before: Instant) -> io::Result<(TcpStream, SocketAddr)> {
    if Instant::now() < not_before {
        tokio::time::sleep_until(not_before).await;
    }
    listener.accept().await
}

impl ClientState {
    fn new(network: Network, limiter: Arc<ConnectionLimiter>, guard: SlotGuard) -> ClientState {
        let slot = guard.slot().clone();
        let guard = Mutex::new(Some(guard));
        ClientState { network, limiter, slot, guard, tokenless_calls: AtomicU32::new(0) }
    }

    pub fn network(&self) -> Network {
        self.network
    }

    /// Records that the client presented a valid token or logged in.
    pub fn mark_authenticated(&self) {
        if self.tokenless_calls.load(Ordering::Relaxed) > 0 {
            self.tokenless_calls.store(0, Ordering::Relaxed);
        }
        if self.slot.mark_authenticated() {
            drop(self.guard.lock().take());
            self.limiter.known.add(self.network);
            if let Some(handshakes) = &self.limiter.handshakes {
                handshakes.lock().refund(self.network, 1.0, Instant::now());
            }
        }
    }

    /// Counts a call without a valid token. Returns the number of such calls in a row.
    pub(crate) fn count_tokenless_call(&self) -> u32 {
        self.tokenless_calls.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Marks a call as in flight until the guard is dropped.
    pub(crate) fn begin(&self) -> BusyGuard {
        self.slot.begin()
    }

    /// Whether the connection is unauthenticated and has too many calls in flight.
    pub(crate) fn has_many_calls(&self) -> bool {
        !self.slot.is_authenticated() && self.slot.in_flight() > TOKENLESS_CALLS_MAX
    }

    /// Whether the connection was closed, so that no response can reach the client.
    pub fn is_closed(&self) -> bool {
        self.slot.is_closed()
    }

    /// Closes the connection.
    pub(crate) fn close(&self) {
        self.slot.close();
    }

    /// Closes the connection for making too many calls. If it is unauthenticated, its network's handshake budget is charged to
    /// delay a reconnect.
    pub(crate) fn close_with_penalty(&self) {
        if let Some(handshakes) = self.limiter.handshakes.as_ref().filter(|_| !self.slot.is_authenticated() && !self.is_closed())
        {
            handshakes.lock().charge(self.network, CLOSE_PENALTY, Instant::now());
        }
        self.close();
    }

    /// Closes the connection if it is still unauthenticated.
    pub(crate) fn close_if_unauthenticated(&self) {
        if !self.slot.is_authenticated() {
            self.slot.close();
        }
    }
}

impl Connected for Connection {
    type ConnectInfo = ConnectionInfo;

    fn connect_info(&self) -> ConnectionInfo {
        let mut tls = self.stream.connect_info();
        // A reset socket no longer reports its peer address, but requests that it sent earlier are still handled.
        tls.get_mut().remote_addr = Some(self.guard.from);
        let forwarder = forwarding::ForwardingPeer::from_connection(self.stream.get_ref().1, &self.guard.client);
        ConnectionInfo { tls, client: self.guard.client.clone(), forwarder }
    }
}

#[cfg(test)]
impl ClientState {
    /// Creates an unauthenticated connection with its own limiter.
    fn for_test() -> Arc<ClientState> {
        let limiter = ConnectionLimiter::new(crate::connections::file_limit::ConnectionLimits { connections: 1, waiting: 1 });
        Arc::new(ClientState::new(None, Arc::new(limiter), unauthenticated::slot_pool(1).acquire(None)))
    }

    async fn was_closed(&self) -> bool {
        // Lets woken tasks run first.
        tokio::time::sleep(Duration::from_millis(1)).await;
        std::future::poll_fn(|context| std::task::Poll::Ready(self.slot.poll_closed(context).is_ready())).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_clients_are_accepted_on_a_separate_thread_and_returning_callers_are_not() {
        let limits = || ConnectionLimits { connections: 9, waiting: 9 };
        let limiter = Arc::new(ConnectionLimiter::new(limits()));
        assert!(limiter.runtime_for(None).is_some());
        let caller = ClientState::new(None, limiter.clone(), limiter.unauthenticated.acquire(None));
        caller.mark_authenticated();
        caller.mark_authenticated();
        assert!(limiter.runtime_for(None).is_none());
        assert!(limiter.runtime_for(None).is_some(), "one caller has come from there, and this is the second connection");
        assert!(ConnectionLimiter::without_rate_limit(limits()).runtime_for(None).is_none(), "nobody calls a sealed node");
    }

    #[test]
    fn connections_that_have_ended_are_looked_for_seldom() {
        let limiter = ConnectionLimiter::new(ConnectionLimits { connections: 9, waiting: 9 });
        let seat = || limiter.unauthenticated.acquire(None).slot().clone();
        let open: Vec<Arc<Slot>> = (0..63).map(|_| seat()).collect();
        open.iter().for_each(|seat| limiter.register(seat));
        // It ends at once, and the next one finds the list full.
        limiter.register(&seat());
        limiter.register(&open[0]);
        let noted = limiter.open.lock();
        assert!(noted.len() == 64 && noted.capacity() > 100, "{} of {}", noted.len(), noted.capacity());
    }
}
