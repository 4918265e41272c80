//! What must hold after anything: `chaos-rig` asks the nodes what they have, and `chaos-history` judges it.

use crate::processes::ProcessCluster;
use crate::workload::{ENVIRONMENT, History};
use chaos_history::{FinalRegister, Operation, Record, Verdict};
use chaos_history::{
    exactly_once, journal_is_the_history, never_stale, nothing_acknowledged_is_lost, nothing_is_made_up,
    nothing_revealed_without_record, replicas_are_equal,
};
use chaos_rig::evidence;
use proto::v1;
use proto_client::Client;

/// Exports a node's journal and checks it link by link: dense, ordered, chained from the genesis to the node's head.
///
/// # Panics
/// When it does not verify.
pub async fn the_journal_verifies(client: &Client) -> Vec<Record> {
    let journal = evidence::journal(client, 1).await.expect("a node exports its journal");
    assert_eq!(journal.first_seq, 1, "the journal is whole");
    assert_eq!(journal.flaw, None);
    // With no operations, this checks only that numbers have no gap and that stamps increase.
    is_kept(&journal_is_the_history(&[], &journal.records));
    journal.records
}

/// The secrets of the writers as they stand, each with the versions that are kept.
async fn final_secrets(client: &Client, history: &History) -> Vec<FinalRegister> {
    let mut secrets = Vec::new();
    for writes in history.writes.iter().filter(|writes| writes.iter().any(Operation::is_answered)) {
        let secret = evidence::secret(client, ENVIRONMENT, &writes[0].key, evidence::text).await;
        secrets.push(secret.expect("an acknowledged secret is there"));
    }
    secrets
}

/// All nodes come to stand at the same record, with the same chain and the same digest.
///
/// # Panics
/// When they do not within a minute.
pub async fn all_nodes_agree(clients: &[Client]) {
    // The judge wants two nodes to compare, and a cluster may have one.
    if clients.len() > 1 {
        is_kept(&replicas_are_equal(&evidence::standings(clients).await.expect("each node tells where it stands")));
    }
}

/// Everything that must hold of a cluster at rest, whatever was done to it: asked of every node.
///
/// # Panics
/// When something of it does not.
pub async fn everything_holds(cluster: &ProcessCluster, history: &History) {
    let mut clients = Vec::new();
    for node in 0..cluster.len() {
        clients.push(cluster.checking_client(Some(node)).await);
    }
    all_nodes_agree(&clients).await;
    let operations: Vec<Operation> = history.writes.iter().flatten().chain(&history.reads).cloned().collect();
    let secrets = final_secrets(&clients[0], history).await;
    is_kept(&nothing_acknowledged_is_lost(&operations, &secrets));
    is_kept(&nothing_is_made_up(&operations, &secrets));
    is_kept(&never_stale(&operations));
    for client in &clients {
        let records = the_journal_verifies(client).await;
        is_kept(&exactly_once(&operations, &records));
        is_kept(&nothing_revealed_without_record(&operations, &records));
        is_kept(&journal_is_the_history(&operations, &records));
    }
}

fn is_kept(verdict: &Verdict) {
    assert!(verdict.is_kept(), "{verdict}");
}

/// Checks that each path has its value. It reads in batches, which cost the cluster a fraction of single reads.
///
/// # Panics
/// When a value is refused or differs.
pub async fn values_are(client: &Client, environment: &str, expected: impl IntoIterator<Item = (String, Vec<u8>)>) {
    let expected: Vec<_> = expected.into_iter().collect();
    for batch in expected.chunks(node_domain::limits::READ_MANY_MAX) {
        let items = batch.iter().map(|(path, _)| v1::GetManyItem { path: path.clone(), version: 0 }).collect();
        let request = v1::GetManyRequest { environment: environment.into(), items };
        let results = client.secrets().get_many(request).await.expect("the values are readable").results;
        assert_eq!(results.len(), batch.len());
        for ((path, value), result) in batch.iter().zip(results) {
            let Some(v1::get_many_result::Result::Found(found)) = result.result else { panic!("{path}: {result:?}") };
            assert_eq!(found.value.and_then(|value| value.kind), Some(v1::value::Kind::Bytes(value.clone().into())), "{path}");
        }
    }
}
