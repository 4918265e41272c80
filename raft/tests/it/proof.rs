//! Proof of membership: besides its certificate, a peer must prove that it has the cluster's keyring.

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
    certificates::TestCa,
    cluster::{Net, TestCluster, relaxed_config},
    wait_for,
};

const CLUSTER: [u8; 16] = [7; 16];

/// A node's keyring, and whether it requires a proof from its peers.
pub(crate) struct KeyringProof {
    ring: Keyring,
    required: AtomicBool,
}

impl Proof for KeyringProof {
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

fn keyring_proof(ring: Keyring, required: bool) -> Arc<KeyringProof> {
    Arc::new(KeyringProof { ring, required: AtomicBool::new(required) })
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

/// The peer port of node 1, which has a single uninitialized replica behind it.
pub(crate) struct PeerPort {
    pub(crate) authority: TestCa,
    pub(crate) address: String,
    stop: oneshot::Sender<()>,
    cluster: TestCluster,
}

impl PeerPort {
    /// Opens the port. Without a proof, it behaves like an older release.
    pub(crate) async fn open(proof: Option<Arc<KeyringProof>>) -> PeerPort {
        PeerPort::open_with_runtime(None, proof).await
    }

    /// Like `open`, but the handshakes of unknown peers run on `handshake_runtime`.
    async fn open_with_runtime(handshake_runtime: Option<Handle>, proof: Option<Arc<KeyringProof>>) -> PeerPort {
        let mut cluster = TestCluster::empty(Net::channel(), relaxed_config());
        cluster.start(1).await;
        let authority = TestCa::new();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let routes = Routes::new(raft_service(cluster.replica(1).inbox(), Epoch::default()));
        let (stop, stopped) = oneshot::channel::<()>();
        let trust = trust(&authority, 1, proof);
        tokio::spawn(serve_peer(listener, trust, routes, handshake_runtime, async { drop(stopped.await) }));
        PeerPort { authority, address, stop, cluster }
    }

    /// A client that connects to node 1 with the certificate of node 2.
    fn client(&self, proof: Option<Arc<KeyringProof>>) -> RaftClient<tonic::transport::Channel> {
        let channels = PeerChannels::new(trust(&self.authority, 2, proof), Arc::new(TcpDial::default()));
        RaftClient::new(channels.connect(1, &self.address))
    }

    /// Sends a malformed message. Succeeds if the server reports it as invalid, which shows that the connection was accepted.
    async fn probe(&self, proof: Option<Arc<KeyringProof>>) -> Result<(), Status> {
        probe_vote(&mut self.client(proof)).await
    }

    pub(crate) async fn close(self) {
        drop(self.stop);
        self.cluster.finish().await;
    }
}

pub(crate) fn trust(authority: &TestCa, id: u64, proof: Option<Arc<KeyringProof>>) -> PeerTrust {
    let tls = Arc::new(PeerTls::new(id, &authority.credentials(id)).unwrap());
    match proof {
        Some(proof) => PeerTrust::with_proof(tls, proof),
        None => PeerTrust::certificates_only(tls),
    }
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
    let port = PeerPort::open(Some(keyring_proof(rotated(), true))).await;
    port.probe(Some(keyring_proof(rotated(), true))).await.expect("a member is accepted");
    let none = port.probe(None).await.unwrap_err();
    assert!(!is_not_accepted(&none), "an older release is not told why: {none:?}");
    let other = Keyring::generate(&SeededEntropy::new(9));
    for foreign_ring in [other, ring()] {
        let refused = port.probe(Some(keyring_proof(foreign_ring, false))).await.unwrap_err();
        assert!(is_not_accepted(&refused), "{refused:?}");
        assert!(reason(&refused).contains("node 1 rejected this node's proof of membership: see"), "{}", reason(&refused));
    }
    assert_eq!(port.cluster.replica(1).status().term, 0);
    port.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_refuses_a_server_without_the_keyring() {
    // It has the certificate of node 1 and accepts everybody.
    let older = PeerPort::open(None).await;
    let refused = older.probe(Some(keyring_proof(ring(), true))).await.unwrap_err();
    assert!(is_not_accepted(&refused), "{refused:?}");
    let message = reason(&refused);
    assert!(
        message.contains("node 1 is not accepted: it runs an older release") && message.contains("all members prove it"),
        "{message}"
    );
    older.probe(Some(keyring_proof(ring(), false))).await.expect("an older release is accepted during an upgrade");
    older.close().await;
}

/// Has no keyring, and accepts every proof.
struct AcceptAnyProof;

impl Proof for AcceptAnyProof {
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
    let authority = TestCa::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let tls = Arc::new(PeerTls::new(1, &authority.credentials(1)).unwrap());
    let server = PeerTrust::with_proof(tls, Arc::new(AcceptAnyProof));
    let serving = tokio::spawn(serve_peer(listener, server, Routes::default(), None, std::future::pending()));
    let channels = PeerChannels::new(trust(&authority, 2, Some(keyring_proof(ring(), true))), Arc::new(TcpDial::default()));
    let refused = probe_vote(&mut RaftClient::new(channels.connect(1, &address))).await.unwrap_err();
    assert!(
        is_not_accepted(&refused) && reason(&refused).contains("its proof of membership is malformed"),
        "{}",
        reason(&refused)
    );
    serving.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn existing_connections_without_a_proof_are_closed_once_proofs_are_required() {
    let server = keyring_proof(ring(), false);
    let port = PeerPort::open(Some(server.clone())).await;
    let mut older = port.client(None);
    probe_vote(&mut older).await.expect("proofs are not required yet");
    server.required.store(true, Ordering::Relaxed);
    let closed = async { while probe_vote(&mut older).await.is_ok() {} };
    wait_for("its connection to be closed", closed).await;
    port.close().await;
}

/// Completes the TLS handshake as node 2, and stops before sending the proof.
async fn connect_without_proof(port: &PeerPort) -> TlsStream<TcpStream> {
    let tls = PeerTls::new(2, &port.authority.credentials(2)).unwrap();
    let connector = TlsConnector::from(tls.client_config());
    let stream = TcpStream::connect(&port.address).await.unwrap();
    let name = ServerName::try_from(peer_name(1)).unwrap();
    connector.with_alpn(vec![b"holdfast-ring/1".to_vec()]).connect(name, stream).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stalled_or_oversized_proof_is_disconnected_without_blocking_other_peers() {
    let port = PeerPort::open(Some(keyring_proof(ring(), true))).await;
    let mut slow = connect_without_proof(&port).await;
    slow.write_all(&[0]).await.unwrap();
    let mut long = connect_without_proof(&port).await;
    long.write_all(&u16::MAX.to_be_bytes()).await.unwrap();
    let read_next = async |stream: &mut TlsStream<TcpStream>| -> io::Result<usize> { stream.read(&mut [0; 64]).await };
    assert!(
        matches!(wait_for("it to be cut off", read_next(&mut long)).await, Ok(0) | Err(_)),
        "an oversized proof must close the connection"
    );
    port.probe(Some(keyring_proof(ring(), true))).await.expect("other peers are accepted meanwhile");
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
    let port = PeerPort::open_with_runtime(Some(thread.handle().clone()), Some(keyring_proof(ring(), true))).await;
    let from = |dial: Arc<dyn Dial>| PeerChannels::new(trust(&port.authority, 2, Some(keyring_proof(ring(), true))), dial);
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
        let port = PeerPort::open(Some(keyring_proof(ring(), true))).await;
        let mut held = Vec::new();
        for _ in 0..300 {
            held.push(OtherHostDial.dial(1, &port.address).await.unwrap());
        }
        let began = Instant::now();
        port.probe(Some(keyring_proof(ring(), true))).await.expect("a member is accepted");
        assert!(began.elapsed() < Duration::from_secs(1), "the member had to wait for the idle connections to time out");
        drop(held);
        port.close().await;
    }
}
