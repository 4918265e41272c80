//! Administrative operations as faults: leadership transfers, snapshots, membership changes and key operations.

use std::time::{Duration, Instant};

use proto_client::v1;
use rand::{RngExt, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;

use super::{
    FaultContext, Injection,
    process::wait_for_leader,
    snapshots::{self, MarkerWrite},
};
use crate::{cluster::node::NodeSpec, error::RunError};

/// How long a membership change may take while other faults are active.
const MEMBERSHIP_CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
/// How often a new voter is demoted to a learner before it is removed.
const DEMOTION_PROBABILITY: f64 = 0.5;
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
const UNSEAL_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) async fn transfer_leadership(context: &FaultContext) -> Result<Injection, RunError> {
    let before = wait_for_leader(context, Duration::from_secs(5)).await;
    let began = Instant::now();
    // `even_so` is the API's name for force.
    let transferred = context.admin_client().cluster().transfer_leader(v1::MemberRequest { node_id: 0, even_so: false }).await;
    transferred.map_err(RunError::call("transfer leadership"))?;
    let took = began.elapsed();
    let after = wait_for_leader(context, Duration::from_secs(5)).await;
    let describe = |leader: Option<u64>| leader.map_or("no leader".to_owned(), |id| format!("node {id}"));
    Ok(Injection::of(format!("{} to {}", describe(before), describe(after)), format!("done in {} ms", took.as_millis())))
}

/// Makes a node write a snapshot. In a local cluster, also checks that the file loads.
pub(super) async fn snapshot(context: &FaultContext, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let nodes = context.client.each_node();
    let (address, client) = nodes.choose(rng).ok_or_else(|| RunError::invalid("a snapshot", "there is no node"))?;
    let client = client.with_timeout(Duration::from_secs(20));
    let marker = if context.cluster.is_some() { MarkerWrite::send(context).await } else { None };
    let response = client.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await;
    let index = response.map_err(RunError::call("take a snapshot"))?.index;
    let address = address.trim_start_matches("https://");
    let mut evidence = format!("a snapshot at log index {index}");
    if let Some(id) = context.cluster.as_ref().and_then(|cluster| cluster.node_at(address)) {
        match snapshots::check_newest(context, id, marker.as_ref()).await {
            Ok(result) => evidence = format!("{evidence}; {result}"),
            Err(error) if error.is_harness_failure() => return Err(error),
            Err(error) => evidence = format!("{evidence}; it could not be checked: {error}"),
        }
    }
    Ok(Injection::of(address, evidence))
}

pub(super) async fn rotate_key(context: &FaultContext) -> Result<Injection, RunError> {
    let _exclusive = context.environment_lock.lock().await;
    let environment = context.cleanup.environment.clone();
    let request = v1::RotateKeyRequest { environment: environment.clone(), system: false };
    let rotated = context.admin_client().keys().rotate(request).await.map_err(RunError::call("rotate the key"))?;
    Ok(Injection::of(environment, format!("key version {} at record {}", rotated.version, rotated.index)))
}

/// Seals the environment for `duration`, so that every node refuses its reads and writes. Unsealing is retried despite other
/// faults.
pub(super) async fn seal_environment(context: &FaultContext, duration: Duration) -> Result<Injection, RunError> {
    let _exclusive = context.environment_lock.lock().await;
    let environment = context.cleanup.environment.clone();
    let request = v1::SealEnvironmentRequest { environment: environment.clone() };
    context.cleanup.mark_sealed();
    let sealed = context.admin_client().keys().seal_environment(request.clone()).await;
    tokio::time::sleep(duration).await;
    let deadline = Instant::now() + UNSEAL_TIMEOUT;
    loop {
        let unsealed = context.admin_client().keys().unseal_environment(request.clone()).await;
        if unsealed.is_ok() {
            context.cleanup.mark_unsealed();
        }
        match (&sealed, unsealed) {
            (Ok(sealed), Ok(unsealed)) => {
                let evidence = format!("sealed at record {}, unsealed at record {}", sealed.index, unsealed.index);
                return Ok(Injection::of(environment, evidence));
            }
            // The seal request may have been applied despite its error, which is why the environment was unsealed anyway.
            (Err(error), Ok(_)) => return Err(RunError::call("seal the environment")(error)),
            (Err(error), Err(unseal)) if !error.outcome_unknown && !unseal.outcome_unknown => {
                context.cleanup.mark_unsealed();
                return Err(RunError::call("seal the environment")(error));
            }
            (_, Err(error)) if Instant::now() > deadline => return Err(RunError::call("unseal the environment")(error)),
            (_, Err(_)) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

/// Adds a node with a new id as a learner, promotes it, sometimes demotes it again, and removes it.
pub(super) async fn add_and_remove_member(
    context: &FaultContext,
    duration: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<Injection, RunError> {
    let mut members = context.members.lock().await;
    let cluster = context.cluster()?;
    let mut remaining = Vec::new();
    for id in std::mem::take(&mut members.extra) {
        cluster.expect_exit(id).await;
        if remove(context, id).await.is_ok() {
            cluster.remove_node(id).await?;
        } else {
            remaining.push(id);
        }
    }
    members.extra = remaining;
    if !members.extra.is_empty() {
        return Err(RunError::invalid("a new member", "the previous one could not be removed yet"));
    }
    let id = members.next_id;
    members.next_id += 1;
    let (_, spec) = cluster.add_node(id, None).await?;
    members.extra.push(id);
    let began = Instant::now();
    add_learner(context, &spec, MEMBERSHIP_CHANGE_TIMEOUT).await?;
    let promoted = set_voter(context, id, true).await;
    let took = began.elapsed();
    tokio::time::sleep(duration.mul_f64(rng.random_range(0.2..1.0))).await;
    let demote_first = promoted.is_ok() && rng.random_bool(DEMOTION_PROBABILITY);
    if demote_first {
        set_voter(context, id, false).await?;
    }
    cluster.expect_exit(id).await;
    remove(context, id).await?;
    cluster.remove_node(id).await?;
    members.extra.clear();
    promoted?;
    let removal = if demote_first { "demoted and removed" } else { "removed" };
    Ok(Injection::of(format!("node {id}"), format!("it became a voter after {} ms, and was then {removal}", took.as_millis())))
}

pub(super) async fn add_learner(context: &FaultContext, spec: &NodeSpec, timeout: Duration) -> Result<(), RunError> {
    let request = v1::AddLearnerRequest {
        node_id: spec.id,
        zone: spec.zone.clone(),
        peer_address: spec.peer.clone(),
        client_address: spec.client.clone(),
        auto_promote: false,
    };
    retry_until_timeout("add a learner", timeout, || async {
        match context.admin_client().cluster().add_learner(request.clone()).await {
            Err(error) if error.code != tonic::Code::AlreadyExists => Err(error),
            _ => Ok(()),
        }
    })
    .await
}

/// Promotes the member to a voter, or demotes it to a learner.
async fn set_voter(context: &FaultContext, id: u64, votes: bool) -> Result<(), RunError> {
    retry_until_timeout(if votes { "promote a learner" } else { "demote a voter" }, MEMBERSHIP_CHANGE_TIMEOUT, || async {
        let client = context.admin_client();
        let request = v1::MemberRequest { node_id: id, even_so: false };
        let done = if votes { client.cluster().promote(request).await } else { client.cluster().demote(request).await };
        match done {
            Ok(_) => Ok(()),
            // An earlier attempt may have succeeded, and its response been lost.
            Err(error) => {
                if is_voter(context, id).await == Some(votes) {
                    Ok(())
                } else {
                    Err(error)
                }
            }
        }
    })
    .await
}

/// Returns `None` if the cluster does not respond or does not list the member.
async fn is_voter(context: &FaultContext, id: u64) -> Option<bool> {
    context.status().await.ok()?.members.iter().find(|member| member.node_id == id).map(|member| member.voter)
}

async fn remove(context: &FaultContext, id: u64) -> Result<(), RunError> {
    retry_until_timeout("remove a member", MEMBERSHIP_CHANGE_TIMEOUT, || async {
        match context.admin_client().cluster().remove(v1::MemberRequest { node_id: id, even_so: false }).await {
            Err(error) if error.code != tonic::Code::NotFound => Err(error),
            _ => Ok(()),
        }
    })
    .await
}

/// Membership changes are refused while there is no leader or while a learner lags, so they are retried.
async fn retry_until_timeout<F: Future<Output = Result<(), proto_client::ClientError>>>(
    action: &'static str,
    timeout: Duration,
    attempt: impl Fn() -> F,
) -> Result<(), RunError> {
    let deadline = Instant::now() + timeout;
    loop {
        match attempt().await {
            Ok(()) => return Ok(()),
            Err(error) if Instant::now() > deadline => return Err(RunError::call(action)(error)),
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}
