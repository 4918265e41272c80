//! Proof of membership: besides its certificate, a peer must prove that it has the cluster's keyring.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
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
    certificates::TestCa,
    cluster::{Net, TestCluster, relaxed_config},
    trust::{Levels, trust_certificates},
    wait_for,
};

const CLUSTER: [u8; 16] = [7; 16];

/// A node's keyring.
struct KeyringProof {
    ring: Keyring,
}

impl Proof for KeyringProof {
    fn prove(&self, challenge: &Challenge) -> Vec<u8> {
        self.ring.prove_membership(&CLUSTER, challenge)
    }

    fn verify(&self, challenge: &Challenge, shown: &[u8]) -> Result<(), String> {
        self.ring.check_membership(&CLUSTER, challenge, shown).map(drop).map_err(|why| why.to_string())
    }
}

pub(crate) fn ring() -> Keyring {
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

/// The peer port of node 1, which has a single uninitialized replica behind it.
pub(crate) struct PeerPort {
    pub(crate) authority: TestCa,
    pub(crate) address: String,
    stop: oneshot::Sender<()>,
    cluster: TestCluster,
}

impl PeerPort {
    /// Opens the port for peers of any level.
    pub(crate) async fn open(ring: Keyring) -> PeerPort {
        PeerPort::open_with(None, ring, Arc::default()).await
    }

    /// Like `open`, but the handshakes of unknown peers run on `handshake_runtime`.
    async fn open_with(handshake_runtime: Option<Handle>, ring: Keyring, levels: Arc<Levels>) -> PeerPort {
        let mut cluster = TestCluster::empty(Net::channel(), relaxed_config());
        cluster.start(1).await;
        let authority = TestCa::new();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let routes = Routes::new(raft_service(cluster.replica(1).inbox(), Epoch::default()));
        let (stop, stopped) = oneshot::channel::<()>();
        let trust = trust_levels(&authority, 1, ring, levels);
        tokio::spawn(serve_peer(listener, trust, routes, handshake_runtime, async { drop(stopped.await) }));
        PeerPort { authority, address, stop, cluster }
    }

    /// A client that connects to node 1 with the certificate of node 2.
    fn client(&self, ring: Keyring, levels: Levels) -> RaftClient<tonic::transport::Channel> {
        let channels = PeerChannels::new(trust_levels(&self.authority, 2, ring, Arc::new(levels)), Arc::new(TcpDial::default()));
        RaftClient::new(channels.connect(1, &self.address))
    }

    /// Sends a malformed message. Succeeds if the server reports it as invalid, which shows that the connection was accepted.
    async fn probe(&self, ring: Keyring) -> Result<(), Status> {
        probe_vote(&mut self.client(ring, Levels::default())).await
    }

    pub(crate) async fn close(self) {
        drop(self.stop);
        self.cluster.finish().await;
    }
}

pub(crate) fn trust(authority: &TestCa, id: u64, ring: Keyring) -> PeerTrust {
    trust_levels(authority, id, ring, Arc::default())
}

fn trust_levels(authority: &TestCa, id: u64, ring: Keyring, levels: Arc<Levels>) -> PeerTrust {
    let tls = Arc::new(PeerTls::new(id, &authority.credentials(id)).unwrap());
    PeerTrust::new(tls, Arc::new(KeyringProof { ring }), levels)
}

async fn probe_vote(client: &mut RaftClient<tonic::transport::Channel>) -> Result<(), Status> {
    let refusal = wait_for("an answer", client.vote(RaftMessage::default())).await.unwrap_err();
    if refusal.code() == tonic::Code::InvalidArgument { Ok(()) } else { Err(refusal) }
}

fn reason(status: &Status) -> String {
    let mut message = status.to_string();
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        message = format!("{message}: {error}");
        source = error.source();
    }
    message
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_valid_certificate_without_the_keyring_is_rejected() {
    let port = PeerPort::open(rotated()).await;
    port.probe(rotated()).await.expect("a member is accepted");
    let other = Keyring::generate(&SeededEntropy::new(9));
    for foreign_ring in [other, ring()] {
        let refused = port.probe(foreign_ring).await.unwrap_err();
        assert!(is_not_accepted(&refused), "{refused:?}");
        assert!(reason(&refused).contains("node 1 rejected this node's proof of membership"), "{}", reason(&refused));
    }
    assert_eq!(port.cluster.replica(1).status().term, 0);
    port.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_that_accepts_a_proof_has_to_show_its_own() {
    let authority = TestCa::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let tls = Arc::new(PeerTls::new(1, &authority.credentials(1)).unwrap());
    let server = trust_certificates(tls);
    let serving = tokio::spawn(serve_peer(listener, server, Routes::default(), None, std::future::pending()));
    let channels = PeerChannels::new(trust(&authority, 2, ring()), Arc::new(TcpDial::default()));
    let refused = probe_vote(&mut RaftClient::new(channels.connect(1, &address))).await.unwrap_err();
    assert!(
        is_not_accepted(&refused) && reason(&refused).contains("its proof of membership is malformed"),
        "{}",
        reason(&refused)
    );
    serving.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn either_side_refuses_a_level_that_is_too_low() {
    let port = PeerPort::open_with(None, ring(), Arc::new(Levels { own: 20, min: AtomicU32::new(19) })).await;
    let probe = async |own, min| probe_vote(&mut port.client(ring(), Levels { own, min: AtomicU32::new(min) })).await;
    probe(19, 20).await.expect("both levels are accepted");
    for (own, min, message) in [(18, 0, "node 1 rejected"), (21, 21, "node 1 is not accepted: its level is Some(20)")] {
        let refused = probe(own, min).await.unwrap_err();
        assert!(is_not_accepted(&refused) && reason(&refused).contains(message), "{}", reason(&refused));
    }
    port.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_connection_is_closed_once_its_level_is_too_low() {
    let levels = Arc::new(Levels::default());
    let port = PeerPort::open_with(None, ring(), levels.clone()).await;
    let mut client = port.client(ring(), Levels::default());
    probe_vote(&mut client).await.expect("its level is still accepted");
    levels.min.store(1, Ordering::Relaxed);
    probe_vote(&mut client).await.expect_err("no further call is served");
    port.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_of_the_previous_release_sends_a_proof_without_a_level() {
    let levels = Arc::new(Levels::default());
    let port = PeerPort::open_with(None, ring(), levels.clone()).await;
    let is_accepted = async || {
        let mut stream = connect_without_proof(&port).await;
        let context = [&[1][..], &2_u64.to_be_bytes(), &1_u64.to_be_bytes()].concat();
        let challenge = stream.get_ref().1.export_keying_material([0; 32], b"EXPORTER-holdfast-ring-1", Some(&context)).unwrap();
        let proof = ring().prove_membership(&CLUSTER, &challenge);
        stream.write_u16(proof.len().try_into().unwrap()).await.unwrap();
        stream.write_all(&proof).await.unwrap();
        usize::from(stream.read_u16().await.unwrap()) == proof.len()
    };
    assert!(is_accepted().await);
    levels.min.store(1, Ordering::Relaxed);
    assert!(!is_accepted().await);
    port.close().await;
}

/// Completes the TLS handshake as node 2 of the previous release, and stops before sending the proof.
async fn connect_without_proof(port: &PeerPort) -> TlsStream<TcpStream> {
    let tls = PeerTls::new(2, &port.authority.credentials(2)).unwrap();
    let connector = TlsConnector::from(tls.client_config());
    let stream = TcpStream::connect(&port.address).await.unwrap();
    let name = ServerName::try_from(peer_name(1)).unwrap();
    connector.with_alpn(vec![b"holdfast-ring/1".to_vec()]).connect(name, stream).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stalled_or_oversized_proof_is_disconnected_without_blocking_other_peers() {
    let port = PeerPort::open(ring()).await;
    let mut slow = connect_without_proof(&port).await;
    slow.write_all(&[0]).await.unwrap();
    let mut long = connect_without_proof(&port).await;
    long.write_all(&u16::MAX.to_be_bytes()).await.unwrap();
    let read_next = async |stream: &mut TlsStream<TcpStream>| -> io::Result<usize> { stream.read(&mut [0; 64]).await };
    assert!(
        matches!(wait_for("it to be cut off", read_next(&mut long)).await, Ok(0) | Err(_)),
        "an oversized proof must close the connection"
    );
    port.probe(ring()).await.expect("other peers are accepted meanwhile");
    assert!(matches!(wait_for("it to be cut off", read_next(&mut slow)).await, Ok(0) | Err(_)));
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
    // This thread runs tasks only during a call to `block_on`.
    let thread = Builder::new_current_thread().enable_all().build().unwrap();
    let port = PeerPort::open_with(Some(thread.handle().clone()), ring(), Arc::default()).await;
    let from = |dial: Arc<dyn Dial>| PeerChannels::new(trust(&port.authority, 2, ring()), dial);
    let node = from(Arc::new(TcpDial::default()));
    block_in_place(|| thread.block_on(node.probe(1, &port.address)))
        .expect("the first handshake completes on the handshake thread");
    let moment = Duration::from_millis(300);
    let again = async { while !matches!(timeout(moment, node.probe(1, &port.address)).await, Ok(Ok(()))) {} };
    wait_for("a connection from a known address to be accepted", again).await;
    let unknown_peer = timeout(moment, from(Arc::new(OtherHostDial)).probe(1, &port.address)).await;
    assert!(unknown_peer.is_err(), "the handshake must wait for the handshake thread: {unknown_peer:?}");
    thread.shutdown_background();
    port.close().await;
}

mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn idle_unauthenticated_connections_do_not_block_members() {
        let port = PeerPort::open(ring()).await;
        let mut held = Vec::new();
        for _ in 0..300 {
            held.push(OtherHostDial.dial(1, &port.address).await.unwrap());
        }
        let began = Instant::now();
        port.probe(ring()).await.expect("a member is accepted");
        assert!(began.elapsed() < Duration::from_secs(1), "the member had to wait for the idle connections to time out");
        drop(held);
        port.close().await;
    }
}
