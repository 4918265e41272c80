//! What operators do at the worst moment: hand over, take snapshots, change members and keys.

use std::time::{Duration, Instant};

use proto_client::v1;
use rand::{RngExt, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;

use super::{FaultContext, Injection, process::leader_known};
use crate::{cluster::node::NodeSpec, error::RunError};

/// How long a change of members may take while other faults strike.
const MEMBER_CHANGE: Duration = Duration::from_secs(30);
/// How many of the nodes that leave give up their vote before.
const AS_LEARNER: f64 = 0.5;
const TRY_AGAIN: Duration = Duration::from_millis(200);
/// How long an environment that was sealed may take to be unsealed.
const UNSEAL: Duration = Duration::from_secs(60);

pub(super) async fn hand_over(context: &FaultContext) -> Result<Injection, RunError> {
    let before = leader_known(context, Duration::from_secs(5)).await;
    let began = Instant::now();
    let handed = context.asking().cluster().transfer_leader(v1::MemberRequest { node_id: 0, even_so: false }).await;
    handed.map_err(RunError::call("hand over"))?;
    let took = began.elapsed();
    let after = leader_known(context, Duration::from_secs(5)).await;
    let show = |leader: Option<u64>| leader.map_or("nobody".to_owned(), |id| format!("node {id}"));
    Ok(Injection::of(format!("{} to {}", show(before), show(after)), format!("done in {} ms", took.as_millis())))
}

pub(super) async fn snapshot(context: &FaultContext, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let nodes = context.client.each_node();
    let (address, client) = nodes.choose(rng).ok_or_else(|| RunError::invalid("a snapshot", "there is no node"))?;
    let client = client.with_timeout(Duration::from_secs(20));
    let taken = client.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await;
    let index = taken.map_err(RunError::call("take a snapshot"))?.index;
    Ok(Injection::of(address.trim_start_matches("https://"), format!("a snapshot at log index {index}")))
}

pub(super) async fn rotate_key(context: &FaultContext) -> Result<Injection, RunError> {
    let _alone = context.keys.lock().await;
    let environment = context.cleanup.environment.clone();
    let request = v1::RotateKeyRequest { environment: environment.clone(), system: false };
    let rotated = context.asking().keys().rotate(request).await.map_err(RunError::call("rotate the key"))?;
    Ok(Injection::of(environment, format!("key version {} at record {}", rotated.version, rotated.index)))
}

/// Sealed for a while: every read and write is refused, on every node; then it opens, whatever else goes on.
pub(super) async fn seal_environment(context: &FaultContext, lasts: Duration) -> Result<Injection, RunError> {
    let _alone = context.keys.lock().await;
    let environment = context.cleanup.environment.clone();
    let request = v1::SealEnvironmentRequest { environment: environment.clone() };
    context.cleanup.will_seal();
    let sealed = context.asking().keys().seal_environment(request.clone()).await;
    tokio::time::sleep(lasts).await;
    let deadline = Instant::now() + UNSEAL;
    loop {
        let unsealed = context.asking().keys().unseal_environment(request.clone()).await;
        if unsealed.is_ok() {
            context.cleanup.is_open();
        }
        match (&sealed, unsealed) {
            (Ok(sealed), Ok(unsealed)) => {
                let evidence = format!("sealed at record {}, unsealed at record {}", sealed.index, unsealed.index);
                return Ok(Injection::of(environment, evidence));
            }
            // Nobody knows whether it was sealed, so it is unsealed in any case.
            (Err(error), Ok(_)) => return Err(RunError::call("seal the environment")(error)),
            (Err(error), Err(unseal)) if !error.outcome_unknown && !unseal.outcome_unknown => {
                context.cleanup.is_open();
                return Err(RunError::call("seal the environment")(error));
            }
            (_, Err(error)) if Instant::now() > deadline => return Err(RunError::call("unseal the environment")(error)),
            (_, Err(_)) => tokio::time::sleep(TRY_AGAIN).await,
        }
    }
}

/// A new node under a new id: learner, voter, now and then learner again, and out.
pub(super) async fn member(context: &FaultContext, lasts: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let mut members = context.members.lock().await;
    let stage = context.stage()?;
    let mut left = Vec::new();
    for id in std::mem::take(&mut members.extra) {
        if remove(context, id).await.is_ok() {
            stage.remove_node(id).await?;
        } else {
            left.push(id);
        }
    }
    members.extra = left;
    if !members.extra.is_empty() {
        return Err(RunError::invalid("a new member", "the one before could not be taken out yet"));
    }
    let id = members.next_id;
    members.next_id += 1;
    let (_, place) = stage.add_node(id, None).await?;
    members.extra.push(id);
    let began = Instant::now();
    add(context, &place).await?;
    let promoted = set_voter(context, id, true).await;
    let took = began.elapsed();
    tokio::time::sleep(lasts.mul_f64(rng.random_range(0.2..1.0))).await;
    let goes_as_learner = promoted.is_ok() && rng.random_bool(AS_LEARNER);
    if goes_as_learner {
        set_voter(context, id, false).await?;
    }
    stage.expect_end(id).await;
    remove(context, id).await?;
    stage.remove_node(id).await?;
    members.extra.clear();
    promoted?;
    let way = if goes_as_learner { "demoted and taken out again" } else { "taken out again" };
    Ok(Injection::of(format!("node {id}"), format!("it voted after {} ms and was {way}", took.as_millis())))
}

async fn add(context: &FaultContext, place: &NodeSpec) -> Result<(), RunError> {
    let request = v1::AddLearnerRequest {
        node_id: place.id,
        zone: place.zone.clone(),
        peer_address: place.peer.clone(),
        client_address: place.client.clone(),
        auto_promote: false,
    };
    until_done("add a learner", || async {
        match context.asking().cluster().add_learner(request.clone()).await {
            Err(error) if error.code != tonic::Code::AlreadyExists => Err(error),
            _ => Ok(()),
        }
    })
    .await
}

/// Makes it a voter, or a read replica again.
async fn set_voter(context: &FaultContext, id: u64, votes: bool) -> Result<(), RunError> {
    until_done(if votes { "promote a learner" } else { "demote a voter" }, || async {
        let client = context.asking();
        let request = v1::MemberRequest { node_id: id, even_so: false };
        let done = if votes { client.cluster().promote(request).await } else { client.cluster().demote(request).await };
        match done {
            Ok(_) => Ok(()),
            // The answer to the try before may have been lost.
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

/// Nothing where nobody can say.
async fn is_voter(context: &FaultContext, id: u64) -> Option<bool> {
    context.status().await.ok()?.members.iter().find(|member| member.node_id == id).map(|member| member.voter)
}

async fn remove(context: &FaultContext, id: u64) -> Result<(), RunError> {
    until_done("take a member out", || async {
        match context.asking().cluster().remove(v1::MemberRequest { node_id: id, even_so: false }).await {
            Err(error) if error.code != tonic::Code::NotFound => Err(error),
            _ => Ok(()),
        }
    })
    .await
}

/// Changes of members are refused while there is no leader, or a learner lacks too much: asked again until the time is up.
async fn until_done<F: Future<Output = Result<(), proto_client::ClientError>>>(
    doing: &'static str,
    ask: impl Fn() -> F,
) -> Result<(), RunError> {
    let deadline = Instant::now() + MEMBER_CHANGE;
    loop {
        match ask().await {
            Ok(()) => return Ok(()),
            Err(error) if Instant::now() > deadline => return Err(RunError::call(doing)(error)),
            Err(_) => tokio::time::sleep(TRY_AGAIN).await,
        }
    }
}
