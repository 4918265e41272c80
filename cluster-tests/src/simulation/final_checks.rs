//! The end of a run: heals all faults, waits for the cluster to recover, and checks its state against the clients' history.

use super::clients::{Clients, ENVIRONMENT, text_of};
use super::operators::OperatorAction;
use super::simulator::Simulator;
use super::violations_of;
use chaos_history::{
    BUDGET_DEFAULT, Call, Expect, FinalRegister, FinalVersion, Operation, Record, ReplicaState, VersionContent,
    every_read_is_audited, exactly_once, journal_matches_history, linearizable, no_lost_writes, no_stale_reads, replicas_agree,
};
use proto::v1;
use proto::v1::audit_client::AuditClient;
use proto::v1::secrets_client::SecretsClient;
use proto_record::leaf::Leaf;
use std::time::Duration;
use tokio::time::Instant;
use tonic::service::Routes;
use uuid::Uuid;

/// After healing, all nodes must be ready and a write must succeed within this time.
const AVAILABILITY_TIMEOUT: Duration = Duration::from_secs(30);
/// All nodes must agree on the revision, the membership and the feature level, each within this time.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);
/// Some node's journal (audit log) must reach back to the first record within this time. Nodes look for missing records every
/// five seconds.
const JOURNAL_BACKFILL_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The client id of the final checks. All other clients have higher ids.
pub(super) const CHECKER_CLIENT_ID: u32 = 1;

/// Heals all faults, waits for recovery, reads everything back and runs the checkers. Returns the violations.
pub(super) async fn run(sim: &mut Simulator) -> Result<Vec<String>, String> {
    heal(sim)?;
    match wait_until_available(sim).await {
        Ok(()) if sim.violations().is_empty() => {}
        Ok(()) => return Ok(Vec::new()),
        Err(violation) => return Ok(vec![violation]),
    }
    let replica_states = match wait_for_convergence(sim).await {
        Ok(replica_states) => replica_states,
        Err(violation) => return Ok(vec![violation]),
    };
    let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
    while let Err(violation) = check_membership(sim) {
        if Instant::now() > deadline {
            return Ok(vec![violation]);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
    let latest_feature_level = sim.cluster.latest_feature_level();
    while let Some((id, node)) = sim.cluster.up().into_iter().find(|(_, node)| node.level() != latest_feature_level) {
        if Instant::now() > deadline {
            return Ok(vec![format!(
                "all builds support feature level {latest_feature_level}, but node {id} reports that the cluster uses {}",
                node.level()
            )]);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let deadline = Instant::now() + JOURNAL_BACKFILL_TIMEOUT;
    let routes = loop {
        let (first, routes) = longest_journal(sim).await?;
        if first <= 1 {
            break routes;
        }
        if Instant::now() > deadline {
            return Ok(vec![format!("the oldest record on any node is {first}: those before it are lost")]);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    let operations = sim.clients.history();
    let secrets = read_secrets(&sim.clients, &routes, &operations).await?;
    let records = read_journal(&sim.clients, &routes).await?;
    let operations = sim.clients.history();
    sim.trace.line(sim.now_ms(), format!("{} records, {} secrets, {:?}", records.len(), secrets.len(), replica_states.first()));
    let mut agreement = replicas_agree(&replica_states);
    if replica_states.len() < 2 {
        // A single node has no replica to be compared with.
        agreement.status = chaos_history::Status::Holds;
    }
    let mut violations = violations_of(&[
        no_stale_reads(&operations),
        linearizable(&operations, BUDGET_DEFAULT),
        exactly_once(&operations, &records),
        no_lost_writes(&operations, &secrets),
        every_read_is_audited(&operations, &records),
        journal_matches_history(&operations, &records),
        agreement,
    ]);
    violations.extend(super::snapshot_check::check(sim).await);
    Ok(violations)
}

pub(super) fn heal(sim: &mut Simulator) -> Result<(), String> {
    sim.cluster.network.heal();
    sim.upgrade_all();
    for id in sim.cluster.ids() {
        sim.cluster.set_clock_offset(id, 0);
        sim.cluster.heal_disk(id);
    }
    for id in sim.cluster.down() {
        sim.cluster.restore_log(id);
        sim.start(id)?;
    }
    Ok(())
}

pub(super) async fn wait_until_available(sim: &mut Simulator) -> Result<(), String> {
    let deadline = Instant::now() + AVAILABILITY_TIMEOUT;
    let key = "sim/alive".to_owned();
    loop {
        sim.poll_nodes().await;
        // Restart nodes that have exited since, because of an earlier disk fault or a scheduled power cut.
        for id in sim.cluster.down() {
            sim.cluster.restore_log(id);
            sim.start(id)?;
        }
        if !sim.violations().is_empty() {
            return Ok(());
        }
        // Complete any replacement in progress.
        sim.resume_replacement();
        sim.finish_replacement().await;
        let count = sim.cluster.ids().len();
        if sim.replacement.is_none() && sim.cluster.up().iter().filter(|(_, node)| node.is_ready()).count() == count {
            sim.clients.perform(sim.cluster.ids()[0], OperatorAction::Unseal).await;
            let call = Call::Put { value: format!("alive{}", sim.now_ms()), expect: Expect::Anything };
            let before = sim.clients.history_len();
            sim.clients.execute(CHECKER_CLIENT_ID, key.clone(), call, sim.cluster.ids()[0], 1).await;
            if sim.clients.history_from(before).iter().any(|operation| operation.changed_version().is_some()) {
                return Ok(());
            }
        }
        if Instant::now() > deadline {
            let ready: Vec<u64> = sim.cluster.up().iter().filter(|(_, node)| node.is_ready()).map(|(id, _)| *id).collect();
            let replacement =
                sim.replacement.as_ref().map_or(String::new(), |replacement| format!("; {}", replacement.describe()));
            let statuses: Vec<String> =
                sim.cluster.up().iter().map(|(id, node)| format!("\n  node {id}: {:?}", node.replica().status())).collect();
            let statuses = statuses.concat();
            return Err(format!(
                "no write succeeded within {AVAILABILITY_TIMEOUT:?} of healing; {ready:?} of {count} nodes are ready{replacement}{statuses}"
            ));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Waits until all nodes are at the same revision, and returns their states.
async fn wait_for_convergence(sim: &mut Simulator) -> Result<Vec<ReplicaState>, String> {
    let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
    loop {
        let hex = |bytes: [u8; 32]| storage_crypto::hex::encode(&bytes);
        let replica_states = sim.cluster.up().into_iter().map(|(id, node)| {
            let (seq, chain, digest) = node.applied_state();
            ReplicaState { node: id, seq, chain: hex(chain), digest: hex(digest) }
        });
        let replica_states: Vec<ReplicaState> = replica_states.collect();
        if replica_states.windows(2).all(|pair| pair[0].seq == pair[1].seq) {
            return Ok(replica_states);
        }
        if Instant::now() > deadline {
            return Err(format!("the nodes did not converge on one revision within {CONVERGENCE_TIMEOUT:?}: {replica_states:?}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Checks that the voters are exactly the nodes that were created and not removed.
fn check_membership(sim: &Simulator) -> Result<(), String> {
    let ids = sim.cluster.ids();
    for (id, node) in sim.cluster.up() {
        let voters: Vec<u64> = node.replica().voters().into_iter().collect();
        if voters != ids {
            return Err(format!("node {id} reports the voters {voters:?}, but the nodes are {ids:?}"));
        }
    }
    Ok(())
}

/// Reads the final state of every secret that occurs in the history.
async fn read_secrets(clients: &Clients, routes: &Routes, operations: &[Operation]) -> Result<Vec<FinalRegister>, String> {
    let mut keys: Vec<&str> = operations.iter().map(|operation| operation.key.as_str()).collect();
    keys.sort_unstable();
    keys.dedup();
    let mut secrets = Vec::new();
    for key in keys {
        let mut client = SecretsClient::new(routes.clone());
        let request = v1::HistoryRequest { environment: ENVIRONMENT.to_owned(), path: key.to_owned() };
        let history = match client.history(clients.request(request, Uuid::new_v4())).await {
            Ok(history) => history.into_inner(),
            Err(status) if status.code() == tonic::Code::NotFound => continue,
            Err(status) => return Err(format!("read the final state of {key}: {status}")),
        };
        let mut versions = Vec::new();
        for stored in &history.versions {
            let get = v1::GetRequest { environment: ENVIRONMENT.to_owned(), path: key.to_owned(), version: stored.version };
            let content = match client.get(clients.request(get, Uuid::new_v4())).await {
                Ok(found) => VersionContent::Value(text_of(found.into_inner().value)),
                Err(_) if stored.state() != v1::VersionState::Live => VersionContent::Deleted,
                Err(status) => VersionContent::Unreadable(status.to_string()),
            };
            versions.push(FinalVersion { version: stored.version, content });
        }
        let secret = history.secret.unwrap_or_default();
        let newest = secret.newest_version;
        let versions_kept = u64::from(secret.max_versions);
        secrets.push(FinalRegister { key: key.to_owned(), newest, versions_kept, versions });
    }
    Ok(secrets)
}

/// Finds the node whose journal reaches back furthest, and returns its first sequence number and its services. A node that
/// installed a leader's snapshot fetches older records gradually.
async fn longest_journal(sim: &Simulator) -> Result<(u64, Routes), String> {
    let mut longest: Option<(u64, Routes)> = None;
    for id in sim.cluster.ids() {
        let (routes, _) = sim.clients.endpoint(id).ok_or("a running node has no endpoint")?;
        let request = sim.clients.request(v1::HeadRequest {}, Uuid::new_v4());
        let head = AuditClient::new(routes.clone()).head(request).await;
        let first = head.map_err(|status| format!("read the final head of a journal: {status}"))?.into_inner().first_seq;
        if longest.as_ref().is_none_or(|(oldest, _)| first < *oldest) {
            longest = Some((first, routes));
        }
    }
    longest.ok_or_else(|| "there is no node".to_owned())
}

async fn read_journal(clients: &Clients, routes: &Routes) -> Result<Vec<Record>, String> {
    let failed = |status: tonic::Status| format!("read the final journal: {status}");
    let mut audit = AuditClient::new(routes.clone());
    let head = audit.head(clients.request(v1::HeadRequest {}, Uuid::new_v4())).await.map_err(failed)?.into_inner();
    let export = v1::ExportRequest { from_seq: head.first_seq, to_seq: head.seq };
    let mut leaves = audit.export(clients.request(export, Uuid::new_v4())).await.map_err(failed)?.into_inner();
    let mut records = Vec::new();
    while let Some(exported) = leaves.message().await.map_err(failed)? {
        let leaf = Leaf::decode(&exported.leaf).map_err(|error| format!("record {}: {error}", exported.seq))?;
        records.push(Record::of(&leaf));
    }
    Ok(records)
}
