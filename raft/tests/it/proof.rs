//! What a node shows beside its certificate: the ring of the cluster, as the server uses it.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use futures::future::BoxFuture;
use proto::peer::v1::{RaftMessage, raft_client::RaftClient};
use raft::{
    Epoch,
    transport::grpc::{
        Challenge, Dial, PeerChannels, PeerStream, PeerTls, PeerTrust, Proof, TcpDial, is_not_accepted, peer_name, raft_service,
        serve_peer,
    },
};
use rustls::pki_types::ServerName;
use storage_crypto::{Key, Keyring, SeededEntropy};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
    runtime::{Builder, Handle},
    sync::oneshot,
    task::block_in_place,
    time::timeout,
};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tonic::{Status, service::Routes};

use crate::support::{
    certificates::Authority,
    cluster::{Net, World, patient},
    soon,
};

const CLUSTER: [u8; 16] = [7; 16];

/// A node's ring, and whether others must prove theirs.
pub(crate) struct Rings {
    ring: Keyring,
    required: AtomicBool,
}

impl Proof for Rings {
    fn prove(&self, challenge: &Challenge) -> Vec<u8> {
        self.ring.prove_membership(&CLUSTER, challenge)
    }

    fn verify(&self, challenge: &Challenge, shown: &[u8]) -> Result<(), String> {
        self.ring.check_membership(&CLUSTER, challenge, shown).map(drop).map_err(|why| why.to_string())
    }

    fn why_required(&self) -> Option<&'static str> {
        self.required.load(Ordering::Relaxed).then_some("all members prove it")
    }
}

fn holder(ring: Keyring, required: bool) -> Arc<Rings> {
    Arc::new(Rings { ring, required: AtomicBool::new(required) })
}

fn ring() -> Keyring {
    Keyring::generate(&SeededEntropy::new(1))
}

/// The ring after its root key was rotated and the old one dropped.
fn rotated() -> Keyring {
    let mut ring = ring();
    ring.add_root(2, Key::from_bytes([2; 32])).unwrap();
    ring.make_current(2).unwrap();
    ring.drop_root(1);
    ring
}

/// The peer port of node 1, whose replica is a lone node of a world.
pub(crate) struct Port {
    pub(crate) authority: Authority,
    pub(crate) address: String,
    stop: oneshot::Sender<()>,
    world: World,
}

impl Port {
    /// Opens it with a proof, or as older releases do.
    pub(crate) async fn open(proof: Option<Arc<Rings>>) -> Port {
        Port::open_beside(None, proof).await
    }

    /// Like `open`, but the handshakes of unknown peers run on `handshake_runtime`.
    async fn open_beside(handshake_runtime: Option<Handle>, proof: Option<Arc<Rings>>) -> Port {
        let mut world = World::empty(Net::channel(), patient());
        world.start(1).await;
        let authority = Authority::new();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let routes = Routes::new(raft_service(world.replica(1).inbox(), Epoch::default()));
        let (stop, stopped) = oneshot::channel::<()>();
        let trust = trust(&authority, 1, proof);
        tokio::spawn(serve_peer(listener, trust, routes, handshake_runtime, async { drop(stopped.await) }));
        Port { authority, address, stop, world }
    }

    /// A client of node 1 as node 2 has it, with its certificate.
    fn client(&self, proof: Option<Arc<Rings>>) -> RaftClient<tonic::transport::Channel> {
        let channels = PeerChannels::new(trust(&self.authority, 2, proof), Arc::new(TcpDial::default()));
        RaftClient::new(channels.connect(1, &self.address))
    }

    /// What comes of a message that does not read: a node that is listened to is told so.
    async fn ask(&self, proof: Option<Arc<Rings>>) -> Result<(), Status> {
        heard(&mut self.client(proof)).await
    }

    pub(crate) async fn close(self) {
        drop(self.stop);
        self.world.finish().await;
    }
}

pub(crate) fn trust(authority: &Authority, id: u64, proof: Option<Arc<Rings>>) -> PeerTrust {
    let tls = Arc::new(PeerTls::new(id, &authority.credentials(id)).unwrap());
    match proof {
        Some(proof) => PeerTrust::with_proof(tls, proof),
        None => PeerTrust::certificates_only(tls),
    }
}

async fn heard(client: &mut RaftClient<tonic::transport::Channel>) -> Result<(), Status> {
    let refusal = soon("an answer", client.vote(RaftMessage::default())).await.unwrap_err();
    if refusal.code() == tonic::Code::InvalidArgument { Ok(()) } else { Err(refusal) }
}

fn reason(status: &Status) -> String {
    let mut words = status.to_string();
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        words = format!("{words}: {error}");
        source = error.source();
    }
    words
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_certificate_without_the_ring_is_worth_nothing() {
    let port = Port::open(Some(holder(rotated(), true))).await;
    port.ask(Some(holder(rotated(), true))).await.expect("a member is heard");
    let none = port.ask(None).await.unwrap_err();
    assert!(!is_not_accepted(&none), "an older release is not told why: {none:?}");
    let other = Keyring::generate(&SeededEntropy::new(9));
    for foreign_ring in [other, ring()] {
        let refused = port.ask(Some(holder(foreign_ring, false))).await.unwrap_err();
        assert!(is_not_accepted(&refused), "{refused:?}");
        assert!(reason(&refused).contains("node 1 rejected this node's proof of membership: see"), "{}", reason(&refused));
    }
    assert_eq!(port.world.replica(1).status().term, 0);
    port.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_says_nothing_to_a_server_without_the_ring() {
    // It has the certificate of node 1 and accepts everybody.
    let older = Port::open(None).await;
    let refused = older.ask(Some(holder(ring(), true))).await.unwrap_err();
    assert!(is_not_accepted(&refused), "{refused:?}");
    let words = reason(&refused);
    assert!(
        words.contains("node 1 is not accepted: it runs an older release") && words.contains("all members prove it"),
        "{words}"
    );
    older.ask(Some(holder(ring(), false))).await.expect("while an upgrade is under way it is spoken to");
    older.close().await;
}

/// Knows no ring, and says that everybody else holds it.
struct Gullible;

impl Proof for Gullible {
    fn prove(&self, challenge: &Challenge) -> Vec<u8> {
        challenge.to_vec()
    }

    fn verify(&self, _: &Challenge, _: &[u8]) -> Result<(), String> {
        Ok(())
    }

    fn why_required(&self) -> Option<&'static str> {
        None
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_that_accepts_a_proof_has_to_show_its_own() {
    let authority = Authority::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let tls = Arc::new(PeerTls::new(1, &authority.credentials(1)).unwrap());
    let server = PeerTrust::with_proof(tls, Arc::new(Gullible));
    let serving = tokio::spawn(serve_peer(listener, server, Routes::default(), None, std::future::pending()));
    let channels = PeerChannels::new(trust(&authority, 2, Some(holder(ring(), true))), Arc::new(TcpDial::default()));
    let refused = heard(&mut RaftClient::new(channels.connect(1, &address))).await.unwrap_err();
    assert!(
        is_not_accepted(&refused) && reason(&refused).contains("its proof of membership is malformed"),
        "{}",
        reason(&refused)
    );
    serving.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_connected_before_proofs_were_required_does_not_stay() {
    let server = holder(ring(), false);
    let port = Port::open(Some(server.clone())).await;
    let mut older = port.client(None);
    heard(&mut older).await.expect("proofs are not required yet");
    server.required.store(true, Ordering::Relaxed);
    let closed = async { while heard(&mut older).await.is_ok() {} };
    soon("its connection to be closed", closed).await;
    port.close().await;
}

/// A connection of node 2 on which the proof is due.
async fn proof_is_due(port: &Port) -> TlsStream<TcpStream> {
    let tls = PeerTls::new(2, &port.authority.credentials(2)).unwrap();
    let connector = TlsConnector::from(tls.client_config());
    let stream = TcpStream::connect(&port.address).await.unwrap();
    let name = ServerName::try_from(peer_name(1)).unwrap();
    connector.with_alpn(vec![b"holdfast-ring/1".to_vec()]).connect(name, stream).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_proof_that_does_not_come_is_not_waited_for_and_holds_nobody_up() {
    let port = Port::open(Some(holder(ring(), true))).await;
    let mut slow = proof_is_due(&port).await;
    slow.write_all(&[0]).await.unwrap();
    let mut long = proof_is_due(&port).await;
    long.write_all(&u16::MAX.to_be_bytes()).await.unwrap();
    let ends = async |stream: &mut TlsStream<TcpStream>| -> io::Result<usize> { stream.read(&mut [0; 64]).await };
    assert!(matches!(soon("it to be cut off", ends(&mut long)).await, Ok(0) | Err(_)), "it says more than a proof has");
    port.ask(Some(holder(ring(), true))).await.expect("others are heard meanwhile");
    assert!(matches!(soon("it to be cut off", ends(&mut slow)).await, Ok(0) | Err(_)));
    port.close().await;
}

/// Connects from another address than the one that all nodes of the test use.
struct OtherHostDial;

impl Dial for OtherHostDial {
    fn dial(&self, _: u64, address: &str) -> BoxFuture<'static, io::Result<PeerStream>> {
        let address = address.parse().unwrap();
        Box::pin(async move {
            let socket = TcpSocket::new_v4()?;
            socket.bind("127.0.0.2:0".parse().unwrap())?;
            socket.connect(address).await.map(PeerStream::Tcp)
        })
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unknown_peers_wait_for_a_busy_handshake_thread_and_known_nodes_do_not() {
    // This thread runs tasks only while somebody calls `block_on`.
    let thread = Builder::new_current_thread().enable_all().build().unwrap();
    let port = Port::open_beside(Some(thread.handle().clone()), Some(holder(ring(), true))).await;
    let from = |dial: Arc<dyn Dial>| PeerChannels::new(trust(&port.authority, 2, Some(holder(ring(), true))), dial);
    let node = from(Arc::new(TcpDial::default()));
    block_in_place(|| thread.block_on(node.probe(1, &port.address))).expect("whoever comes first may be a stranger");
    let moment = Duration::from_millis(300);
    let again = async { while !matches!(timeout(moment, node.probe(1, &port.address)).await, Ok(Ok(()))) {} };
    soon("a node to be let in where one was met", again).await;
    let unknown_peer = timeout(moment, from(Arc::new(OtherHostDial)).probe(1, &port.address)).await;
    assert!(unknown_peer.is_err(), "nobody was there to shake hands: {unknown_peer:?}");
    thread.shutdown_background();
    port.close().await;
}

mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_host_that_holds_connections_without_a_proof_keeps_no_node_out() {
        let port = Port::open(Some(holder(ring(), true))).await;
        let mut held = Vec::new();
        for _ in 0..300 {
            held.push(OtherHostDial.dial(1, &port.address).await.unwrap());
        }
        let began = Instant::now();
        port.ask(Some(holder(ring(), true))).await.expect("a member is heard");
        assert!(began.elapsed() < Duration::from_secs(1), "it was not served in between those that are cut off after 2 s");
        drop(held);
        port.close().await;
    }
}
