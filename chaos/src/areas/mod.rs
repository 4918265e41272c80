//! Workloads of the feature areas, one [`Area`] each.
//!
//! With `areas = true` in its `[workload]`, a plan also repeats a full round of each of these features during the faults. A round
//! that the cluster cannot finish is dropped, but a lost request, approval, run or token is a violation. After healing, one
//! more must finish within two minutes, and the newest 200 are checked again. The plans `everything`, `disk`, `network` and
//! `power` have this setting; `smoke` does not.
//!
//! | round | invariant |
//! |---|---|
//! | break-glass: request, approvals, activation, a read, ending the grant | No activation with one approval. The token stays revoked, and the report lists the version that was read |
//! | pipeline: open a run, read, end it | A retry returns the same run, and its identity token opens no other. The run stays ended, and its token revoked |
//! | a write to a folder that is pushed to a store, which is a separate one-node cluster | The store is never behind the version that is reported as synced. Nothing drifts, and every write arrives |
//! | a checkpoint | It covers all earlier records and has a majority of signers. `holdfast audit verify` confirms that the final log extends it |

mod break_glass;
pub(crate) mod calls;
mod checkpoints;
mod pipelines;
mod sync;

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use chaos_history::CheckResult;
use tokio::{sync::watch, task::JoinSet};

use crate::{cluster::LocalCluster, error::RunError, nemesis::FaultContext, recorder::Recorder, results::Results};
use calls::Cluster;

const UNIT: &str = "rounds";
/// How long an area may take to work again after healing. A store's circuit breaker alone waits up to 30 s.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(120);
/// The newest rounds that are checked again at the end. The cluster keeps 500 break-glass requests, dropped rounds included.
const RECHECKED_MAX: usize = 200;
/// A node waits a quarter of a second before it refuses a revoked token, so rounds are checked concurrently.
const CONCURRENT_RECHECKS: usize = 8;

/// Why a round or a check did not pass.
#[derive(Debug)]
enum Failure {
    /// The cluster did not respond, or returned an error that is allowed during a fault.
    Incomplete(RunError),
    /// The cluster violated the area's invariant.
    Violated(String),
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Failure {
        Failure::Incomplete(error)
    }
}

fn require(holds: bool, violation: impl FnOnce() -> String) -> Result<(), Failure> {
    if holds { Ok(()) } else { Err(Failure::Violated(violation())) }
}

/// The workload and the invariant of one feature area.
trait Area: Send + Sync + 'static {
    /// The responses of a finished round, which `recheck` verifies later.
    type Round: Send + Sync;
    /// The invariant's description in the report.
    const INVARIANT: &'static str;
    /// The wait between two rounds.
    const PAUSE: Duration = Duration::from_millis(700);

    /// Uses the feature once, from start to end.
    fn round(&self) -> impl Future<Output = Result<Self::Round, Failure>> + Send;

    /// Checks that the responses of a round are still true in the healed cluster.
    fn recheck(&self, round: &Self::Round) -> impl Future<Output = Result<(), Failure>> + Send;
}

/// The running workloads.
pub(crate) struct Areas {
    healed: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl Areas {
    /// Creates the users, the pipeline and the store, and starts the rounds. No fault may be injected before it returns.
    pub(crate) async fn start(local_cluster: &LocalCluster, context: &FaultContext) -> Result<Areas, RunError> {
        let FaultContext { client, recorder, results, secrets, .. } = context;
        let cluster = Cluster { root: client.clone(), environment: secrets.environment.clone() };
        let (break_glass, pipelines, sync) = tokio::try_join!(
            break_glass::BreakGlass::set_up(cluster.clone()),
            pipelines::Pipelines::set_up(cluster.clone()),
            sync::StoreSync::set_up(cluster.clone(), local_cluster),
        )?;
        let (healed, is_healed) = watch::channel(false);
        let mut tasks = JoinSet::new();
        tasks.spawn(exercise(break_glass, recorder.clone(), results.clone(), is_healed.clone()));
        tasks.spawn(exercise(pipelines, recorder.clone(), results.clone(), is_healed.clone()));
        tasks.spawn(exercise(sync, recorder.clone(), results.clone(), is_healed.clone()));
        tasks.spawn(exercise(
            checkpoints::Checkpoints::set_up(cluster, local_cluster)?,
            recorder.clone(),
            results.clone(),
            is_healed,
        ));
        Ok(Areas { healed, tasks })
    }

    /// Stops the rounds once the cluster is healed, and rechecks the newest. Dropping the workloads stops them without that.
    pub(crate) async fn finish(self) {
        self.healed.send_replace(true);
        self.tasks.join_all().await;
    }
}

async fn exercise<A: Area>(area: A, recorder: Recorder, results: Results, mut is_healed: watch::Receiver<bool>) {
    let mut rounds = VecDeque::new();
    while !*is_healed.borrow() {
        let before = recorder.epoch();
        let outcome = area.round().await;
        // Responses may be untrue while all disks fail: see `Recorder::begin_power_failure`.
        if before.is_some() && before == recorder.epoch() {
            match outcome {
                Ok(round) => rounds.push_back(round),
                Err(Failure::Violated(violation)) => results.add_one(A::INVARIANT, UNIT, Some(violation)),
                Err(Failure::Incomplete(_)) => {}
            }
        }
        if rounds.len() >= RECHECKED_MAX {
            rounds.pop_front();
            results.add_one(A::INVARIANT, UNIT, None);
        }
        let _ = tokio::time::timeout(A::PAUSE, is_healed.changed()).await;
    }
    let outcomes = final_checks(&area, rounds.into(), Instant::now() + RECOVERY_TIMEOUT).await;
    results.add_excusable(CheckResult::new(A::INVARIANT, outcomes.len(), UNIT).with_violations(outcomes.into_iter().flatten()));
}

/// Runs a last round and rechecks all `rounds`. Returns one entry per round: its violation, or `None`.
async fn final_checks<A: Area>(area: &A, mut rounds: Vec<A::Round>, deadline: Instant) -> Vec<Option<String>> {
    match eventually(deadline, || area.round()).await {
        Ok(round) => rounds.push(round),
        Err(violation) => return vec![Some(violation)],
    }
    let mut violations = Vec::new();
    for batch in rounds.chunks(CONCURRENT_RECHECKS) {
        let checks: Vec<_> = batch.iter().map(|round| eventually(deadline, move || area.recheck(round))).collect();
        violations.extend(futures::future::join_all(checks).await.into_iter().map(Result::err));
    }
    violations
}

/// Retries an incomplete attempt until the deadline. A violation is not retried.
async fn eventually<T, F: Future<Output = Result<T, Failure>>>(deadline: Instant, attempt: impl Fn() -> F) -> Result<T, String> {
    loop {
        match attempt().await {
            Ok(value) => return Ok(value),
            Err(Failure::Violated(violation)) => return Err(violation),
            Err(Failure::Incomplete(error)) if Instant::now() >= deadline => return Err(format!("after healing: {error}")),
            Err(Failure::Incomplete(_)) => tokio::time::sleep(calls::RETRY_PAUSE).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn violation(outcome: Result<(), Failure>) -> String {
        match outcome {
            Err(Failure::Violated(violation)) => violation,
            other => panic!("no violation: {other:?}"),
        }
    }

    /// A fake area. Each round is a flag that says whether its recheck passes.
    struct Scripted {
        works: bool,
    }

    impl Area for Scripted {
        type Round = bool;
        const INVARIANT: &'static str = "scripted";

        async fn round(&self) -> Result<bool, Failure> {
            if self.works { Ok(true) } else { Err(RunError::invalid("the area", "it is down").into()) }
        }

        async fn recheck(&self, is_true: &bool) -> Result<(), Failure> {
            require(*is_true, || "it was lost".to_owned())
        }
    }

    #[tokio::test]
    async fn a_round_that_is_no_longer_true_at_the_end_is_a_violation() {
        let violations = final_checks(&Scripted { works: true }, vec![true, false], Instant::now()).await;
        assert_eq!(violations, [None, Some("it was lost".to_owned()), None]);
    }

    #[tokio::test]
    async fn an_area_that_does_not_work_after_healing_is_a_violation() {
        let violations = final_checks(&Scripted { works: false }, vec![true], Instant::now()).await;
        assert_eq!(violations, [Some("after healing: the area: it is down".to_owned())]);
    }
}
