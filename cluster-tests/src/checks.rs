//! Invariants that must hold after any test. `chaos-rig` collects the nodes' state, and `chaos-history` checks it.

use crate::processes::ProcessCluster;
use crate::workload::{ENVIRONMENT, History};
use chaos_history::{CheckResult, FinalRegister, Operation, Record};
use chaos_history::{
    every_read_is_audited, exactly_once, journal_matches_history, no_lost_writes, no_phantom_values, no_stale_reads,
    replicas_agree,
};
use chaos_rig::evidence;
use proto::v1;
use proto_client::Client;

/// Exports a node's journal (audit log) and verifies it: the records are gapless, ordered and hash-chained from the first one to
/// the node's head.
///
/// # Panics
/// When it does not verify.
pub async fn verify_journal(client: &Client) -> Vec<Record> {
    let journal = evidence::journal(client, 1).await.expect("a node exports its journal");
    assert_eq!(journal.first_seq, 1, "the journal starts at the first record");
    assert_eq!(journal.violation, None);
    // With no operations, this checks only that numbers have no gap and that stamps increase.
    assert_holds(&journal_matches_history(&[], &journal.records));
    journal.records
}

/// The final state of each writer's secret, with its retained versions.
async fn final_secrets(client: &Client, history: &History) -> Vec<FinalRegister> {
    let mut secrets = Vec::new();
    for writes in history.writes.iter().filter(|writes| writes.iter().any(Operation::is_answered)) {
        let secret = evidence::secret(client, ENVIRONMENT, &writes[0].key, evidence::text).await;
        secrets.push(secret.expect("an acknowledged secret exists"));
    }
    secrets
}

/// Waits until all nodes are at the same record, and checks that their chain hashes and state digests match.
///
/// # Panics
/// When the nodes do not agree within a minute.
pub async fn assert_nodes_agree(clients: &[Client]) {
    // The checker needs at least two nodes, but a cluster may have only one.
    if clients.len() > 1 {
        assert_holds(&replicas_agree(&evidence::replica_states(clients).await.expect("each node reports its replica state")));
    }
}

/// Checks all invariants on every node of an idle cluster, against the workload's history.
///
/// # Panics
/// When an invariant is violated.
pub async fn assert_all_invariants(cluster: &ProcessCluster, history: &History) {
    let mut clients = Vec::new();
    for node in 0..cluster.len() {
        clients.push(cluster.checking_client(Some(node)).await);
    }
    assert_nodes_agree(&clients).await;
    let operations: Vec<Operation> = history.writes.iter().flatten().chain(&history.reads).cloned().collect();
    let secrets = final_secrets(&clients[0], history).await;
    assert_holds(&no_lost_writes(&operations, &secrets));
    assert_holds(&no_phantom_values(&operations, &secrets));
    assert_holds(&no_stale_reads(&operations));
    for client in &clients {
        let records = verify_journal(client).await;
        assert_holds(&exactly_once(&operations, &records));
        assert_holds(&every_read_is_audited(&operations, &records));
        assert_holds(&journal_matches_history(&operations, &records));
    }
}

fn assert_holds(result: &CheckResult) {
    assert!(result.holds(), "{result}");
}

/// Checks that each path has its value. It reads in batches, which cost the cluster a fraction of single reads.
///
/// # Panics
/// When a value is refused or differs.
pub async fn assert_secret_values(client: &Client, environment: &str, expected: impl IntoIterator<Item = (String, Vec<u8>)>) {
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
