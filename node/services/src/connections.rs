//! Connections of clients. Each is a stranger's until a call on it shows a valid token or logs in.
//!
//! Strangers have few places together, a share of them for each network, and few handshakes a second: what one of them holds or repeats
//! keeps no others out. A connection that is no stranger's any more gives back all that it took from these shares, so that thousands of
//! callers behind one address may come at once.

pub mod admission;
mod chunks;
pub mod forwarding;
mod plaintext;
pub mod proxy_protocol;
mod request_body;
mod response_body;
pub mod reverse_proxy;

use crate::evictable_stream::Seated;
use crate::file_limit::Room;
use futures::{Stream, stream};
use ipnet::IpNet;
use node_core::certificates::ClientTls;
use node_core::network::{Network, network};
use node_core::unauthenticated::known_networks::KnownNetworks;
use node_core::unauthenticated::rate_limit::Shares;
use node_core::unauthenticated::slots::{Busy, Place, Places, Seat};
use node_core::unauthenticated::{self, CLOSED_HANDSHAKES, HANDSHAKES, UNKNOWN_MAX, threads};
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

/// How long a TLS handshake may take.
const HANDSHAKE: Duration = Duration::from_secs(5);
/// How long a connection may wait to be let in: clients give up soon after.
const WAITING: Duration = Duration::from_millis(1500);
/// How often a connection that waits looks whether its network may shake hands again.
const WAITING_LOOK: Duration = Duration::from_millis(100);
/// How often it is looked which strangers lie idle.
const IDLE_LOOK: Duration = Duration::from_secs(5);
/// How long connections may take to end by themselves once the port does.
const FAREWELL: Duration = Duration::from_millis(200);
/// When the system has no more files to give, accepting again at once would only spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Connections that are accepted before other tasks have a turn.
const ACCEPTED_AT_ONCE: u32 = 16;

/// The connections of one port, and what strangers may take of them.
pub struct Doorway {
    /// Of all connections.
    room: Arc<Semaphore>,
    /// Of those that have not been let in yet.
    waiting: Arc<Places>,
    strangers: Arc<Places>,
    /// `None`: any number of handshakes.
    handshakes: Option<Mutex<Shares>>,
    /// Where callers with a valid token have come from.
    known: KnownNetworks,
    /// Every connection after its handshake, and some that have ended since.
    open: Mutex<Vec<Weak<Seat>>>,
}

/// A connection, as the calls on it see it.
pub struct Visitor {
    network: Network,
    doorway: Arc<Doorway>,
    seat: Arc<Seat>,
    /// Its place among the strangers, while it is one.
    place: Mutex<Option<Place>>,
    /// Calls since the last one with a valid token.
    unknown: AtomicU32,
}

/// A connection after its handshake.
pub type Connection = Seated<TlsStream<TcpStream>, Held>;

/// What a connection holds until it ends.
pub struct Held {
    visitor: Arc<Visitor>,
    from: SocketAddr,
    _room: OwnedSemaphorePermit,
}

/// What each call learns of its connection.
#[derive(Clone)]
pub struct Introduction {
    pub(crate) tls: TlsConnectInfo<TcpConnectInfo>,
    pub(crate) visitor: Arc<Visitor>,
    forwarder: Option<Arc<forwarding::Forwarder>>,
}

impl Doorway {
    pub fn new(room: Room) -> Doorway {
        Doorway {
            room: Arc::new(Semaphore::new(room.connections.min(Semaphore::MAX_PERMITS))),
            waiting: unauthenticated::places(room.waiting),
            strangers: unauthenticated::places(unauthenticated::CONNECTIONS_MAX.min(room.connections)),
            handshakes: Some(Mutex::new(Shares::new(HANDSHAKES, Instant::now()))),
            known: KnownNetworks::default(),
            open: Mutex::default(),
        }
    }

    /// As [`new`](Doorway::new), for a port that has no other callers than strangers: they may shake hands as often as they like.
    pub fn of_strangers(room: Room) -> Doorway {
        Doorway { handshakes: None, ..Doorway::new(room) }
    }

    /// The connections that a listener accepts, each after its handshake. Those from `balancers` may begin with a PROXY protocol header.
    pub fn open(
        self: Arc<Self>,
        listener: TcpListener,
        tls: Arc<ClientTls>,
        balancers: Vec<IpNet>,
    ) -> impl Stream<Item = io::Result<Connection>> {
        let mut idle_look = tokio::time::interval(IDLE_LOOK);
        idle_look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (doorway, arriving, resume) = (self, JoinSet::new(), Instant::now());
        let arrivals =
            Arrivals { doorway, listener, tls, balancers, proxied: JoinSet::new(), arriving, idle_look, resume, accepted: 0 };
        stream::unfold(arrivals, |mut arrivals| async move {
            let connection = arrivals.next().await;
            Some((Ok(connection), arrivals))
        })
    }

    /// Ends what would hold up the end of the port after `stop`: soon where a stranger has asked nothing, and the rest after `patience`.
    /// Each connection holds the services, and these the node's stores.
    pub async fn close(self: Arc<Self>, stop: CancellationToken, patience: Duration) {
        stop.cancelled().await;
        tokio::time::sleep(FAREWELL).await;
        self.end(|seat| !seat.is_known() && !seat.is_busy());
        tokio::time::sleep(patience).await;
        self.end(|_| true);
    }

    fn end(&self, is_over: impl Fn(&Seat) -> bool) {
        let seats: Vec<Arc<Seat>> = self.open.lock().iter().filter_map(Weak::upgrade).collect();
        seats.iter().filter(|seat| is_over(seat)).for_each(|seat| seat.end());
    }

    /// Notes a connection, and forgets those that have ended before the list grows.
    fn note(&self, seat: &Arc<Seat>) {
        let mut open = self.open.lock();
        if open.len() == open.capacity() {
            open.retain(|seat| seat.strong_count() > 0);
            // Room for as many again. Where few have ended, the list would otherwise be full at once, and be looked through for each newcomer.
            let left = open.len();
            open.reserve(left);
        }
        open.push(Arc::downgrade(seat));
    }

    /// The thread on which a new connection from this network is let in. `None` means the threads that answer calls.
    fn thread_for(&self, network: Network) -> Option<&'static Handle> {
        // Only strangers come to the port of a sealed node, and one of them may unseal it. There are no callers to make way for.
        if self.handshakes.is_none() || self.known.take(network) { None } else { threads::handle() }
    }

    /// Learns the client's address from a load balancer. Only this wait counts against the balancer's own limits.
    async fn read_proxy_header(self: Arc<Self>, mut stream: TcpStream, balancer: SocketAddr) -> Option<(TcpStream, SocketAddr)> {
        let waiting = self.waiting.enter(Some(network(balancer.ip())));
        let read = tokio::select! {
            read = tokio::time::timeout(HANDSHAKE, proxy_protocol::client_address(&mut stream, balancer)) => read,
            () = waiting.is_over() => return None,
        };
        match read.unwrap_or_else(|late| Err(late.into())) {
            Ok(client) => Some((stream, client)),
            Err(error) => {
                metrics::counter!("holdfast_handshakes_failed_total").increment(1);
                tracing::debug!(%balancer, %error, "the PROXY protocol header of a load balancer could not be read");
                None
            }
        }
    }

    /// Lets a connection in, and shakes hands; `None` where it is sent away.
    async fn let_in(self: Arc<Self>, stream: TcpStream, from: SocketAddr, tls: Arc<ClientTls>) -> Option<Connection> {
        // Small messages do not wait for each other; a socket that cannot be told works all the same.
        drop(stream.set_nodelay(true));
        let network = Some(network(from.ip()));
        let (place, room) = self.wait_for_place(network, from).await?;
        // Many connections may wait, and few shake hands: what that takes is made only now.
        Box::pin(self.shake_hands(stream, from, &tls, place, room)).await
    }

    async fn wait_for_place(&self, network: Network, from: SocketAddr) -> Option<(Place, OwnedSemaphorePermit)> {
        let waiting = self.waiting.enter(network);
        let entered = tokio::select! {
            entered = tokio::time::timeout(WAITING, self.enter(network)) => entered.ok(),
            () = waiting.is_over() => None,
        };
        if entered.is_none() {
            metrics::counter!("holdfast_connections_refused_total").increment(1);
            tracing::debug!(%from, "a connection was refused: the connection limit for its kind is reached");
        }
        entered
    }

    /// Waits until this network may shake hands; then takes room, and a place among the strangers.
    async fn enter(&self, network: Network) -> (Place, OwnedSemaphorePermit) {
        while self.handshakes.as_ref().is_some_and(|left| left.lock().take(network, 1.0, Instant::now()).is_err()) {
            tokio::time::sleep(WAITING_LOOK).await;
        }
        let room = match self.room.clone().try_acquire_owned() {
            Ok(room) => room,
            Err(_) => {
                self.strangers.ask_one_out();
                self.room.clone().acquire_owned().await.expect("nobody closes the semaphore")
            }
        };
        (self.strangers.enter(network), room)
    }

    async fn shake_hands(
        self: Arc<Self>,
        mut stream: TcpStream,
        from: SocketAddr,
        tls: &ClientTls,
        place: Place,
        room: OwnedSemaphorePermit,
    ) -> Option<Connection> {
        let shaking = async {
            plaintext::turn_away(&mut stream).await?;
            tls.accept(stream).await
        };
        let shaken = tokio::select! {
            shaken = tokio::time::timeout(HANDSHAKE, shaking) => shaken,
            () = place.is_over() => return None,
        };
        let failed = match shaken {
            Ok(Ok(stream)) => {
                let (seat, network) = (place.seat().clone(), Some(network(from.ip())));
                self.note(&seat);
                let visitor = Arc::new(Visitor::new(network, self, place));
                return Some(Seated::new(stream, seat, Held { visitor, from, _room: room }));
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("it took longer than {} s", HANDSHAKE.as_secs()),
        };
        metrics::counter!("holdfast_handshakes_failed_total").increment(1);
        tracing::debug!(%from, failed, "a client's handshake failed");
        None
    }
}

/// What comes in at a port.
struct Arrivals {
    doorway: Arc<Doorway>,
    listener: TcpListener,
    tls: Arc<ClientTls>,
    balancers: Vec<IpNet>,
    /// Connections from `balancers` whose client is not known yet.
    proxied: JoinSet<Option<(TcpStream, SocketAddr)>>,
    /// Connections on their way in, each on a task of its own: none holds up another.
    arriving: JoinSet<Option<Connection>>,
    idle_look: Interval,
    /// When the next one is accepted.
    resume: Instant,
    /// How many were accepted since this task made way for others.
    accepted: u32,
}

impl Arrivals {
    async fn next(&mut self) -> Connection {
        loop {
            tokio::select! {
                Some(arrived) = self.arriving.join_next() => match arrived {
                    Ok(Some(connection)) => return connection,
                    Ok(None) => {}
                    Err(error) => tracing::error!(%error, "a client's TLS handshake could not be run"),
                },
                Some(read) = self.proxied.join_next() => match read {
                    Ok(Some((stream, client))) => self.let_in(stream, client).await,
                    Ok(None) => {}
                    Err(error) => tracing::error!(%error, "the task that reads a PROXY protocol header failed"),
                },
                accepted = accept(&self.listener, self.resume) => match accepted {
                    Ok((stream, from)) if self.balancers.iter().any(|listed| listed.contains(&from.ip().to_canonical())) => {
                        self.proxied.spawn(self.doorway.clone().read_proxy_header(stream, from));
                    }
                    Ok((stream, from)) => self.let_in(stream, from).await,
                    Err(error) => {
                        tracing::warn!(%error, "could not accept a connection of a client");
                        self.resume = Instant::now() + ACCEPT_PAUSE;
                    }
                },
                _ = self.idle_look.tick() => self.doorway.strangers.end_idle(unauthenticated::IDLE, Instant::now()),
            }
        }
    }

    /// Has a connection let in, and makes way for other tasks now and then.
    async fn let_in(&mut self, stream: TcpStream, from: SocketAddr) {
        let letting_in = self.doorway.clone().let_in(stream, from, self.tls.clone());
        match self.doorway.thread_for(Some(network(from.ip()))) {
            Some(thread) => self.arriving.spawn_on(letting_in, thread),
            None => self.arriving.spawn(letting_in),
        };
        self.accepted += 1;
        if self.accepted == ACCEPTED_AT_ONCE {
            self.accepted = 0;
            tokio::task::yield_now().await;
        }
    }
}

async fn accept(listener: &TcpListener, from: Instant) -> io::Result<(TcpStream, SocketAddr)> {
    if Instant::now() < from {
        tokio::time::sleep_until(from).await;
    }
    listener.accept().await
}

impl Visitor {
    fn new(network: Network, doorway: Arc<Doorway>, place: Place) -> Visitor {
        let (seat, place) = (place.seat().clone(), Mutex::new(Some(place)));
        Visitor { network, doorway, seat, place, unknown: AtomicU32::new(0) }
    }

    pub fn network(&self) -> Network {
        self.network
    }

    /// A valid token was shown here, or a login succeeded.
    pub fn is_known_now(&self) {
        if self.unknown.load(Ordering::Relaxed) > 0 {
            self.unknown.store(0, Ordering::Relaxed);
        }
        if self.seat.becomes_known() {
            drop(self.place.lock().take());
            self.doorway.known.add(self.network);
            if let Some(handshakes) = &self.doorway.handshakes {
                handshakes.lock().give_back(self.network, 1.0, Instant::now());
            }
        }
    }

    /// One more call came without a valid token; how many that are in a row.
    pub(crate) fn is_unknown_still(&self) -> u32 {
        self.unknown.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// A call is under way.
    pub(crate) fn begin(&self) -> Busy {
        self.seat.begin()
    }

    /// Whether it is a stranger's, with more calls under way than a stranger needs.
    pub(crate) fn has_many_calls(&self) -> bool {
        !self.seat.is_known() && self.seat.under_way() > UNKNOWN_MAX
    }

    /// Whether the connection was closed: its caller gets no more answers.
    pub fn is_closed(&self) -> bool {
        self.seat.is_over()
    }

    /// Closes the connection.
    pub(crate) fn send_away(&self) {
        self.seat.end();
    }

    /// Closes the connection because of its calls. A stranger's network waits longer for its next handshakes, or it would be back at once.
    pub(crate) fn send_away_for_its_calls(&self) {
        if let Some(handshakes) = self.doorway.handshakes.as_ref().filter(|_| !self.seat.is_known() && !self.is_closed()) {
            handshakes.lock().charge(self.network, CLOSED_HANDSHAKES, Instant::now());
        }
        self.send_away();
    }

    /// Closes the connection of somebody who is a stranger still.
    pub(crate) fn send_away_if_unknown(&self) {
        if !self.seat.is_known() {
            self.seat.end();
        }
    }
}

impl Connected for Connection {
    type ConnectInfo = Introduction;

    fn connect_info(&self) -> Introduction {
        let mut tls = self.stream.connect_info();
        // A socket that was reset does not say any more where it came from, and what it sent before is still answered.
        tls.get_mut().remote_addr = Some(self.held.from);
        let forwarder = forwarding::Forwarder::of(self.stream.get_ref().1, &self.held.visitor);
        Introduction { tls, visitor: self.held.visitor.clone(), forwarder }
    }
}

#[cfg(test)]
impl Visitor {
    /// A stranger on a connection of its own.
    fn of_test() -> Arc<Visitor> {
        let doorway = Doorway::new(crate::file_limit::Room { connections: 1, waiting: 1 });
        Arc::new(Visitor::new(None, Arc::new(doorway), unauthenticated::places(1).enter(None)))
    }

    async fn is_sent_away(&self) -> bool {
        // Tasks that were woken have their turn first.
        tokio::time::sleep(Duration::from_millis(1)).await;
        std::future::poll_fn(|context| std::task::Poll::Ready(self.seat.poll_over(context).is_ready())).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strangers_are_let_in_on_a_thread_of_their_own_and_callers_who_come_again_are_not() {
        let room = || Room { connections: 9, waiting: 9 };
        let doorway = Arc::new(Doorway::new(room()));
        assert!(doorway.thread_for(None).is_some());
        let caller = Visitor::new(None, doorway.clone(), doorway.strangers.enter(None));
        caller.is_known_now();
        caller.is_known_now();
        assert!(doorway.thread_for(None).is_none());
        assert!(doorway.thread_for(None).is_some(), "one caller has come from there, and this is the second connection");
        assert!(Doorway::of_strangers(room()).thread_for(None).is_none(), "nobody calls a sealed node");
    }

    #[test]
    fn connections_that_have_ended_are_looked_for_seldom() {
        let doorway = Doorway::new(Room { connections: 9, waiting: 9 });
        let seat = || doorway.strangers.enter(None).seat().clone();
        let open: Vec<Arc<Seat>> = (0..63).map(|_| seat()).collect();
        open.iter().for_each(|seat| doorway.note(seat));
        // It ends at once, and the next one finds the list full.
        doorway.note(&seat());
        doorway.note(&open[0]);
        let noted = doorway.open.lock();
        assert!(noted.len() == 64 && noted.capacity() > 100, "{} of {}", noted.len(), noted.capacity());
    }
}
