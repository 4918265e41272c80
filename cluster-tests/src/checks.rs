//! What must hold after anything: asks the nodes what they have, and lets `chaos-history` judge it.

use crate::processes::ProcessCluster;
use crate::workload::{ENVIRONMENT, History, text};
use chaos_history::{Call, FinalRegister, FinalVersion, Held, Operation, Record, Verdict};
use chaos_history::{
    exactly_once, journal_is_the_history, never_stale, nothing_acknowledged_is_lost, nothing_revealed_without_record,
};
use proto::v1;
use proto_client::Client;
use proto_record::chain;
use proto_record::leaf::Leaf;
use std::time::{Duration, Instant};

/// How long nodes may take to stand at the same record once nothing is asked of them.
const SETTLE: Duration = Duration::from_secs(30);

/// The journal of one node, from its first record to its head.
pub struct Journal {
    /// Leaves by sequence number, without a gap.
    pub leaves: Vec<Vec<u8>>,
    /// The chain after the last.
    pub chain: Vec<u8>,
}

/// Exports a node's journal and checks it link by link: dense, ordered, chained from the genesis to the node's head.
///
/// # Panics
/// When it does not verify.
pub async fn the_journal_verifies(client: &Client) -> Journal {
    let head = client.audit().head(v1::HeadRequest {}).await.expect("a node tells its head");
    assert_eq!(head.first_seq, 1, "the journal is whole");
    let cluster: [u8; 16] = head.cluster_id.as_ref().try_into().expect("a cluster id has 16 bytes");
    let mut records =
        client.audit().export(v1::ExportRequest { from_seq: 1, to_seq: head.seq }).await.expect("a node exports its journal");
    let (mut link, mut stamp) = (chain::genesis(&cluster), 0);
    let mut leaves = Vec::new();
    while let Some(record) = futures::StreamExt::next(&mut records).await {
        let record = record.expect("the export goes on to its end");
        assert_eq!(record.seq, leaves.len() as u64 + 1, "records are dense");
        link = chain::next(&link, &record.leaf);
        assert_eq!(record.chain, link.as_slice(), "record {} has the link that its place gives it", record.seq);
        let leaf = Leaf::decode(&record.leaf).expect("a leaf decodes");
        assert_eq!(leaf.seq, record.seq);
        assert!(leaf.stamp_us > stamp, "stamps strictly increase at record {}", record.seq);
        stamp = leaf.stamp_us;
        leaves.push(record.leaf.to_vec());
    }
    assert_eq!(leaves.len() as u64, head.seq, "the journal reaches its head");
    assert_eq!(link.as_slice(), head.chain, "the chain ends at the head");
    Journal { leaves, chain: link.to_vec() }
}

/// The secrets of the writers as they stand, each with the versions that are kept.
async fn final_secrets(client: &Client, history: &History) -> Vec<FinalRegister> {
    let mut secrets = Vec::new();
    let written = history.writes.iter().filter_map(|writes| writes.iter().find(|write| write.is_answered()));
    for key in written.map(|write| write.key.clone()) {
        let request = v1::HistoryRequest { environment: ENVIRONMENT.into(), path: key.clone() };
        let found = client.secrets().history(request).await.expect("an acknowledged secret has a history");
        let mut versions = Vec::new();
        for version in found.versions.iter().map(|kept| kept.version) {
            let request = v1::GetRequest { environment: ENVIRONMENT.into(), path: key.clone(), version };
            let answer = client.secrets().get(request).await.expect("a kept version is readable");
            let value = text(answer);
            let is_put =
                |write: &Operation| matches!(&write.call, Call::Put { value: put, .. } if *put == value && write.key == key);
            assert!(history.writes.iter().flatten().any(is_put), "{key} v{version} holds {value}, which no write put there");
            versions.push(FinalVersion { version, held: Held::Value(value) });
        }
        let secret = found.secret.expect("a history names its secret");
        secrets.push(FinalRegister { key, newest: secret.newest_version, versions_kept: secret.max_versions.into(), versions });
    }
    secrets
}

/// All nodes come to stand at the same record, with the same chain and the same digest.
///
/// # Panics
/// When they do not within half a minute.
pub async fn all_nodes_agree(clients: &[Client]) {
    let deadline = Instant::now() + SETTLE;
    loop {
        let mut standings = Vec::new();
        for client in clients {
            let status = client.cluster().status(v1::StatusRequest {}).await.expect("a node tells its status");
            standings.push((status.node_id, status.seq, status.chain, status.state_digest));
        }
        // Each status is itself a record, so compare what two nodes say of the same record.
        if agree(clients, &standings).await {
            return;
        }
        assert!(Instant::now() < deadline, "nodes do not agree: {standings:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn agree(clients: &[Client], standings: &[(u64, u64, impl PartialEq, impl PartialEq)]) -> bool {
    // The digest does not move with records that change nothing, and statuses change nothing.
    let digests = standings.windows(2).all(|pair| pair[0].3 == pair[1].3);
    let lowest = standings.iter().map(|standing| standing.1).min().unwrap_or(0);
    let mut links = Vec::new();
    for client in clients {
        let Ok(mut records) = client.audit().export(v1::ExportRequest { from_seq: lowest, to_seq: lowest }).await else {
            return false;
        };
        let Some(Ok(record)) = futures::StreamExt::next(&mut records).await else { return false };
        links.push(record.chain);
    }
    digests && links.windows(2).all(|pair| pair[0] == pair[1])
}

/// Everything that must hold of a cluster at rest, whatever was done to it: asked of every node.
///
/// # Panics
/// When something of it does not.
pub async fn everything_holds(cluster: &ProcessCluster, history: &History) {
    let mut clients = Vec::new();
    for node in 0..cluster.len() {
        clients.push(cluster.client(Some(node)).await);
    }
    all_nodes_agree(&clients).await;
    let operations: Vec<Operation> = history.writes.iter().flatten().chain(&history.reads).cloned().collect();
    is_kept(&nothing_acknowledged_is_lost(&operations, &final_secrets(&clients[0], history).await));
    is_kept(&never_stale(&operations));
    for client in &clients {
        let journal = the_journal_verifies(client).await;
        let leaves = journal.leaves.iter().map(|leaf| Leaf::decode(leaf).expect("a verified leaf decodes"));
        let records: Vec<Record> = leaves.map(|leaf| Record::of(&leaf)).collect();
        is_kept(&exactly_once(&operations, &records));
        is_kept(&nothing_revealed_without_record(&operations, &records));
        is_kept(&journal_is_the_history(&operations, &records));
    }
}

fn is_kept(verdict: &Verdict) {
    assert!(verdict.is_kept(), "{verdict}");
}
