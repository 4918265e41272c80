//! The peer port trusts members: with a stolen certificate, and without the ring that the cluster holds now, nobody is listened to.

use crate::seal::put;
use cluster_tests::processes::{ProcessCluster, learner};
use cluster_tests::waiting::until;
use futures::TryStreamExt;
use node_domain::command::SystemCommand;
use node_domain::keys::KeysSystemCommand;
use node_domain::{Command, RequestMeta};
use proto::peer::v1 as peer;
use proto::v1;
use proto_client::Client;
use proto_record::codec::{self, Kind};
use raft::transport::grpc::{Challenge, PeerChannels, PeerCredentials, PeerTls, PeerTrust, Proof, TcpDial};
use std::path::Path;
use std::sync::Arc;
use storage_crypto::{Keyring, OsEntropy, SealFile, SealKey};
use tonic::transport::Channel;
use tonic::{Code, Status};

/// Somebody who holds a ring, this cluster's or another.
struct Holder {
    cluster: [u8; 16],
    ring: Keyring,
}

impl Proof for Holder {
    fn prove(&self, challenge: &Challenge) -> Vec<u8> {
        self.ring.prove_membership(&self.cluster, challenge)
    }

    fn verify(&self, _: &Challenge, _: &[u8]) -> Result<(), String> {
        Ok(())
    }

    fn why_required(&self) -> Option<&'static str> {
        None
    }
}

/// The ring as it lies in a node's directory, beside the key that opens it.
fn ring_in(home: &Path) -> Holder {
    let file = SealFile::parse(&std::fs::read(home.join("seal.json")).unwrap()).unwrap();
    let key = SealKey::from_key_file(&std::fs::read_to_string(home.join("seal.key")).unwrap()).unwrap();
    Holder { cluster: file.cluster(), ring: file.open(&key).unwrap() }
}

/// Node 1, as whoever has the certificate of node `id` reaches it.
fn reached_with(cluster: &ProcessCluster, id: u64, holder: Option<Holder>) -> Channel {
    let tls = cluster.kit().join(format!("node{id}/tls"));
    let read = |name: &str| std::fs::read(tls.join(name)).unwrap();
    let credentials = PeerCredentials { ca_pem: read("ca.pem"), cert_pem: read("peer.pem"), key_pem: read("peer.key") };
    let tls = Arc::new(PeerTls::new(id, &credentials).unwrap());
    let trust = match holder {
        Some(holder) => PeerTrust::with_proof(tls, Arc::new(holder)),
        None => PeerTrust::certificates_only(tls),
    };
    PeerChannels::new(trust, Arc::new(TcpDial::default())).connect(1, &cluster.peer_address(0))
}

/// Asks for a token that may everything, as a node does whose operator has shown what opens the seal.
async fn mint_root(node: Channel, id: u64) -> Result<(), Status> {
    let mint = KeysSystemCommand::MintRoot { token: [9; 32], ttl_ms: 0 };
    let command = Command::System(Box::new(SystemCommand::Keys(mint)));
    let ask =
        RequestMeta { credential: None, request: [id as u8; 16], fingerprint: 0, source: format!("{id}/seal"), address: None };
    let command = peer::ForwardedCommand { id: 1, command: codec::encode(Kind::Command, &(ask, command)).into() };
    let bundle = futures::stream::iter([peer::CommandBundle { commands: vec![command], ..Default::default() }]);
    let outcomes = peer::forward_client::ForwardClient::new(node).commands(bundle).await?;
    outcomes.into_inner().message().await.map(drop)
}

/// What each service of the peer port says.
async fn asked(node: &Channel, id: u64) -> [(&'static str, Result<(), Status>); 3] {
    let vote = peer::raft_client::RaftClient::new(node.clone()).vote(peer::RaftMessage::default()).await;
    let fetched = peer::keys_client::KeysClient::new(node.clone()).fetch(peer::FetchRequest {}).await;
    let vote = match vote {
        // A vote that does not read: whoever is listened to is told so.
        Err(status) if status.code() == Code::InvalidArgument => Ok(()),
        vote => vote.map(drop),
    };
    [("Forward.Commands", mint_root(node.clone(), id).await), ("Raft.Vote", vote), ("Keys.Fetch", fetched.map(drop))]
}

async fn assert_nothing_is_heard(node: Channel, id: u64, who: &str) {
    for (service, said) in asked(&node, id).await {
        assert!(said.is_err(), "{service} listened to {who}");
    }
}

async fn root_tokens(client: &Client) -> usize {
    let query = v1::QueryRequest { operation: "seal.root".into(), ..Default::default() };
    client.audit().query(query).await.unwrap().try_collect::<Vec<_>>().await.unwrap().len()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stolen_certificate_opens_nothing_without_the_ring_that_the_cluster_holds_now() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(Some(0)).await;
    put(&client, "app/key", b"value").await;
    let required = "from now on, peers must prove that they hold the cluster's keyring";
    let requires = async || std::fs::read_to_string(cluster.log(0)).is_ok_and(|log| log.contains(required));
    until("proofs are required", requires).await;
    // Node 2 is a member whose files were stolen; node 3 has files and was never invited.
    let plan = cluster.lay_out_node();
    client.cluster().add_learner(learner(&plan)).await.unwrap();
    cluster.lay_out_node();

    assert_nothing_is_heard(reached_with(&cluster, 2, None), 2, "a certificate alone").await;
    let stranger = Holder { cluster: ring_in(&cluster.home(0)).cluster, ring: Keyring::generate(&OsEntropy) };
    assert_nothing_is_heard(reached_with(&cluster, 2, Some(stranger)), 2, "another ring").await;

    // The ring opens the door: to members all of it, to others only replication's.
    let guest = reached_with(&cluster, 3, Some(ring_in(&cluster.home(0))));
    let [(_, forward), (_, vote), (_, fetch)] = asked(&guest, 3).await;
    vote.unwrap();
    for refused in [forward.unwrap_err(), fetch.unwrap_err()] {
        assert_eq!((refused.code(), refused.message()), (Code::PermissionDenied, "node 3 is not a member of this cluster"));
    }
    let former = || ring_in(&directory.path().join("kit/node3"));
    let member = reached_with(&cluster, 2, Some(former()));
    peer::keys_client::KeysClient::new(member).fetch(peer::FetchRequest {}).await.expect("a member that holds the ring");
    assert_eq!(root_tokens(&client).await, 0);

    // Who held the ring once is shut out when the root key has changed and the old one is dropped.
    cluster.start(1);
    cluster.ready().await;
    until("the root key rotates", async || client.keys().rotate_root(v1::RotateRootRequest {}).await.is_ok()).await;
    let dropped = client.keys().drop_roots(v1::DropRootsRequest {}).await.unwrap();
    assert!(dropped.dropped.contains(&1) && dropped.kept.is_empty(), "{dropped:?}");
    assert_nothing_is_heard(reached_with(&cluster, 2, Some(former())), 2, "a ring whose root key was dropped").await;
    // Nor does he open what a member is handed now.
    let member = reached_with(&cluster, 2, Some(ring_in(&cluster.home(0))));
    let handed = peer::keys_client::KeysClient::new(member).fetch(peer::FetchRequest {}).await.unwrap().into_inner();
    let file = SealFile::parse(&handed.seal_file).unwrap();
    let opens = |ring: &Keyring| {
        SealKey::unwrap_from_peer(&handed.handover, ring, &file.cluster(), file.generation(), file.sealed_with()).is_ok()
    };
    assert!(opens(&ring_in(&cluster.home(0)).ring) && !opens(&former().ring));
    assert_eq!(root_tokens(&client).await, 0);
}
