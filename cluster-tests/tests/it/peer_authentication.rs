//! The peer port accepts only members. A stolen certificate is useless without the cluster's current keyring.

use crate::seal::put;
use cluster_tests::processes::{ProcessCluster, add_learner_request};
use cluster_tests::wait::until;
use futures::TryStreamExt;
use node_domain::command::SystemCommand;
use node_domain::keys::KeysSystemCommand;
use node_domain::{Command, RequestMeta};
use proto::peer::v1 as peer;
use proto::v1;
use proto_client::Client;
use proto_record::codec::{self, Kind};
use raft::transport::grpc::{
    Challenge, LevelPolicy, PeerBuild, PeerChannels, PeerCredentials, PeerTls, PeerTrust, Proof, TcpDial,
};
use std::path::Path;
use std::sync::Arc;
use storage_crypto::{Keyring, OsEntropy, SealFile, SealKey};
use tonic::transport::Channel;
use tonic::{Code, Status};

/// Proves membership with a keyring, which may or may not be this cluster's.
struct KeyringProver {
    cluster: [u8; 16],
    keyring: Keyring,
}

impl Proof for KeyringProver {
    fn prove(&self, challenge: &Challenge) -> Vec<u8> {
        self.keyring.prove_membership(&self.cluster, challenge)
    }

    fn verify(&self, _: &Challenge, _: &[u8]) -> Result<(), String> {
        Ok(())
    }
}

struct AnyLevel;

impl LevelPolicy for AnyLevel {
    fn level(&self) -> u32 {
        node_domain::operation::NEWEST_LEVEL
    }

    fn check(&self, _: PeerBuild) -> Result<(), String> {
        Ok(())
    }
}

/// Has only a certificate, and sends an empty proof.
struct NoKeyring;

impl Proof for NoKeyring {
    fn prove(&self, _: &Challenge) -> Vec<u8> {
        Vec::new()
    }

    fn verify(&self, _: &Challenge, _: &[u8]) -> Result<(), String> {
        Ok(())
    }
}

/// Loads the keyring from a node's directory, and decrypts it with the seal key stored there.
fn load_keyring(home: &Path) -> KeyringProver {
    let file = SealFile::parse(&std::fs::read(home.join("seal.json")).unwrap()).unwrap();
    let key = SealKey::from_key_file(&std::fs::read_to_string(home.join("seal.key")).unwrap()).unwrap();
    KeyringProver { cluster: file.cluster(), keyring: file.open(&key).unwrap() }
}

/// Connects to node 1 with the certificate of node `id`.
fn connect_as(cluster: &ProcessCluster, id: u64, prover: impl Proof) -> Channel {
    let tls = cluster.kit().join(format!("node{id}/tls"));
    let read = |name: &str| std::fs::read(tls.join(name)).unwrap();
    let credentials = PeerCredentials { ca_pem: read("ca.pem"), cert_pem: read("peer.pem"), key_pem: read("peer.key") };
    let tls = Arc::new(PeerTls::new(id, &credentials).unwrap());
    let trust = PeerTrust::new(tls, Arc::new(prover), Arc::new(AnyLevel));
    PeerChannels::new(trust, Arc::new(TcpDial::default())).connect(1, &cluster.peer_address(0))
}

/// Requests a root token, as a node does after an operator has presented the unseal secrets.
async fn mint_root(node: Channel, id: u64) -> Result<(), Status> {
    let mint = KeysSystemCommand::MintRoot { token: [9; 32], ttl_ms: 0 };
    let command = Command::System(Box::new(SystemCommand::Keys(mint)));
    let meta =
        RequestMeta { credential: None, request: [id as u8; 16], fingerprint: 0, source: format!("{id}/seal"), address: None };
    let command = peer::ForwardedCommand { id: 1, command: codec::encode(Kind::Command, &(meta, command)).into() };
    let bundle = futures::stream::iter([peer::CommandBundle { commands: vec![command], ..Default::default() }]);
    let outcomes = peer::forward_client::ForwardClient::new(node).commands(bundle).await?;
    outcomes.into_inner().message().await.map(drop)
}

/// Calls each service of the peer port, and returns the results.
async fn call_each_service(node: &Channel, id: u64) -> [(&'static str, Result<(), Status>); 3] {
    let vote = peer::raft_client::RaftClient::new(node.clone()).vote(peer::RaftMessage::default()).await;
    let fetched = peer::keys_client::KeysClient::new(node.clone()).fetch(peer::FetchRequest {}).await;
    let vote = match vote {
        // The vote is malformed, so `InvalidArgument` means that the caller was authenticated.
        Err(status) if status.code() == Code::InvalidArgument => Ok(()),
        vote => vote.map(drop),
    };
    [("Forward.Commands", mint_root(node.clone(), id).await), ("Raft.Vote", vote), ("Keys.Fetch", fetched.map(drop))]
}

async fn assert_all_rejected(node: Channel, id: u64, caller: &str) {
    for (service, result) in call_each_service(&node, id).await {
        assert!(result.is_err(), "{service} accepted {caller}");
    }
}

async fn root_token_records(client: &Client) -> usize {
    let query = v1::QueryRequest { operation: "seal.root".into(), ..Default::default() };
    client.audit().query(query).await.unwrap().try_collect::<Vec<_>>().await.unwrap().len()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stolen_certificate_grants_no_access_without_the_current_keyring() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(Some(0)).await;
    put(&client, "app/key", b"value").await;
    // Node 2 is a member whose files were stolen; node 3 has files and was never invited.
    let plan = cluster.prepare_node();
    client.cluster().add_learner(add_learner_request(&plan)).await.unwrap();
    cluster.prepare_node();

    assert_all_rejected(connect_as(&cluster, 2, NoKeyring), 2, "a certificate alone").await;
    let foreign = KeyringProver { cluster: load_keyring(&cluster.home(0)).cluster, keyring: Keyring::generate(&OsEntropy) };
    assert_all_rejected(connect_as(&cluster, 2, foreign), 2, "another keyring").await;

    // With the keyring, members may use every service, and other nodes only replication.
    let non_member = connect_as(&cluster, 3, load_keyring(&cluster.home(0)));
    let [(_, forward), (_, vote), (_, fetch)] = call_each_service(&non_member, 3).await;
    vote.unwrap();
    for refused in [forward.unwrap_err(), fetch.unwrap_err()] {
        assert_eq!((refused.code(), refused.message()), (Code::PermissionDenied, "node 3 is not a member of this cluster"));
    }
    let old_keyring = || load_keyring(&directory.path().join("kit/node3"));
    let member = connect_as(&cluster, 2, old_keyring());
    peer::keys_client::KeysClient::new(member).fetch(peer::FetchRequest {}).await.expect("a member with the keyring is accepted");
    assert_eq!(root_token_records(&client).await, 0);

    // An old keyring is rejected once the root key has been rotated and the old key dropped.
    cluster.start(1);
    cluster.ready().await;
    until("the root key rotates", async || client.keys().rotate_root(v1::RotateRootRequest {}).await.is_ok()).await;
    let dropped = client.accepting_risks(&[v1::RiskKind::Snapshots]).keys().drop_roots(v1::DropRootsRequest {}).await.unwrap();
    assert!(dropped.dropped.contains(&1) && dropped.kept.is_empty(), "{dropped:?}");
    assert_all_rejected(connect_as(&cluster, 2, old_keyring()), 2, "a keyring whose root key was dropped").await;
    // The old keyring also cannot unwrap the seal key that members now receive.
    let member = connect_as(&cluster, 2, load_keyring(&cluster.home(0)));
    let fetched = peer::keys_client::KeysClient::new(member).fetch(peer::FetchRequest {}).await.unwrap().into_inner();
    let file = SealFile::parse(&fetched.seal_file).unwrap();
    let unwraps = |keyring: &Keyring| {
        SealKey::unwrap_from_peer(&fetched.handover, keyring, &file.cluster(), file.generation(), file.sealed_with()).is_ok()
    };
    assert!(unwraps(&load_keyring(&cluster.home(0)).keyring) && !unwraps(&old_keyring().keyring));
    assert_eq!(root_token_records(&client).await, 0);
}
