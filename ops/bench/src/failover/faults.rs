//! The nemesis: injects a fault into the current leader, measures the outage, and heals the fault.

use std::time::Duration;

use chaos_rig::Signal;
use proto_client::v1;
use tokio::time::Instant;

use super::{FaultKind, cluster::Cluster, gaps, traffic::Load};
use crate::{error::BenchError, log_progress, testbed::Rng};

/// How long the cluster may take until every writer's writes are acknowledged again.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The minimum pause before a fault. A random delay of up to the same length is added, so that faults hit every phase of the
/// heartbeat interval.
const PAUSE_MIN_MS: u64 = 300;

/// The results of all rounds of one kind of fault.
#[derive(Clone, Debug)]
pub(super) struct FaultResults {
    pub(super) kind: FaultKind,
    pub(super) rounds: Vec<Round>,
}

/// The outage that one injected fault caused.
#[derive(Clone, Copy, Debug)]
pub(super) struct Round {
    /// The longest time without any acknowledged write.
    pub(super) gap: Duration,
    /// The longest time that a single writer went without an acknowledged write.
    pub(super) writer: Duration,
    /// The longest time without any acknowledged write while the former leader rejoined.
    pub(super) rejoin: Duration,
    /// The number of Raft terms that passed, including during the rejoin.
    pub(super) terms: u64,
}

/// Injects and heals a fault `count` times.
pub(super) async fn rounds(kind: FaultKind, count: u64, cluster: &mut Cluster, load: &Load) -> Result<FaultResults, BenchError> {
    let mut rng = Rng::new(kind as u64);
    let mut rounds = Vec::new();
    for number in 1..=count {
        let round = round(kind, cluster, load, &mut rng).await?;
        log_progress(&format!("{} {number}/{count}: {} ms", kind.title(), round.gap.as_millis()));
        rounds.push(round);
    }
    Ok(FaultResults { kind, rounds })
}

async fn round(kind: FaultKind, cluster: &mut Cluster, load: &Load, rng: &mut Rng) -> Result<Round, BenchError> {
    let history = load.history();
    tokio::time::sleep(Duration::from_millis(PAUSE_MIN_MS + rng.next_u64() % PAUSE_MIN_MS)).await;
    let before = cluster.wait_for_leader().await?;
    let injected_at = history.now();
    inject(kind, before.node, cluster).await?;
    // A partition takes a moment to set up. Writes that started meanwhile can succeed, and must not end the round.
    let recovered_at = wait_for_recovery(kind, history.now(), load).await?;
    let gap = gaps::longest(&history.writes_since(injected_at), history.writers(), injected_at, recovered_at);
    heal(kind, before.node, cluster).await?;
    let after = cluster.wait_until_settled().await?;
    let rejoin = gaps::longest(&history.writes_since(recovered_at), history.writers(), recovered_at, history.now());
    let terms = after.term.saturating_sub(before.term);
    Ok(Round { gap: gap.cluster, writer: gap.writer, rejoin: rejoin.cluster, terms })
}

/// Waits until every writer has an acknowledged write that started after the fault, and returns that time.
async fn wait_for_recovery(kind: FaultKind, injected_at: Duration, load: &Load) -> Result<Duration, BenchError> {
    let history = load.history();
    let deadline = Instant::now() + RECOVERY_TIMEOUT;
    while !gaps::has_recovered(&history.writes_since(injected_at), history.writers(), injected_at) {
        if Instant::now() > deadline {
            let reason = format!("{}: not every writer had a write acknowledged within {RECOVERY_TIMEOUT:?}", kind.title());
            return Err(BenchError::Cluster { action: "wait for the next leader", reason });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(history.now())
}

async fn inject(kind: FaultKind, leader: usize, cluster: &mut Cluster) -> Result<(), BenchError> {
    match kind {
        FaultKind::Kill => cluster.kill(leader).await,
        FaultKind::Pause => cluster.signal(leader, Signal::STOP),
        FaultKind::Cut => cluster.network.partition(leader).await,
        FaultKind::OneWay => cluster.network.partition_outgoing(leader).await,
        FaultKind::LeadershipTransfer => {
            let response = cluster.client().cluster().transfer_leader(v1::MemberRequest::default()).await;
            response.map(drop).map_err(BenchError::cluster("transfer leadership"))
        }
    }
}

async fn heal(kind: FaultKind, leader: usize, cluster: &mut Cluster) -> Result<(), BenchError> {
    match kind {
        FaultKind::Kill => cluster.start(leader),
        FaultKind::Pause => cluster.signal(leader, Signal::CONT),
        FaultKind::Cut => cluster.network.heal(leader).await,
        FaultKind::OneWay => cluster.network.heal_outgoing(leader).await,
        FaultKind::LeadershipTransfer => Ok(()),
    }
}
