//! Background tasks of the cycle. The next step of a scheduled cycle follows from the state, so a new leader continues it.

use super::steps;
use crate::posture::service::PostureContext;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::posture::{CycleStep, Phase, PostureSystemCommand};
use node_domain::recovery::RecoverySystemCommand;
use node_services::periodic::submit;
use node_services::request::Reply;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const TICK: Duration = Duration::from_secs(1);
/// The pause after a phase that could not be recorded.
const RETRY: Duration = Duration::from_secs(10);
/// How long a scheduled cycle waits for its tasks.
const TASKS_WAIT_MS: u64 = 10 * 60 * 1000;

/// Runs scheduled cycles while this node leads.
pub(in crate::posture) async fn run_schedule(shared: Arc<PostureContext>) {
    loop {
        tokio::time::sleep(TICK).await;
        if shared.context.replica.is_leader()
            && let Err(why) = advance(&shared).await
        {
            tracing::warn!(why, "a phase of the scheduled PDCA cycle was not recorded; it will be retried");
            tokio::time::sleep(RETRY).await;
        }
    }
}

/// Saves the snapshots that cycles ask this node for. A failure is recorded, which fails the cycle's task.
pub(in crate::posture) async fn save_snapshots(shared: Arc<PostureContext>) {
    loop {
        shared.snapshot_wanted.notified().await;
        let Some(snapshots) = shared.parts.get().and_then(|parts| parts.snapshots.upgrade()) else { continue };
        let Err(error) = snapshots.save(false).await else { continue };
        let failed =
            RecoverySystemCommand::Failed { to: snapshots.location().unwrap_or("backup.to").to_owned(), why: error.to_string() };
        if let Err(error) = snapshots.record(failed).await {
            tracing::error!(%error, "a failed snapshot could not be recorded in the journal");
        }
    }
}

async fn advance(shared: &PostureContext) -> Result<(), String> {
    let Some(step) = next_step(shared).await.map_err(|refused| refused.to_string())? else { return Ok(()) };
    let started = if let CycleStep::Do { id, .. } = step { Some(id) } else { None };
    submit(shared.services(), "pdca", AreaSystemCommand::Posture(PostureSystemCommand::Cycle(step))).await?;
    if let Some(id) = started {
        steps::after_do(shared, &shared.services().view().state, id);
    }
    Ok(())
}

async fn next_step(shared: &PostureContext) -> Reply<Option<CycleStep>> {
    let view = shared.services().view();
    let posture = &view.state.areas().posture;
    let now = shared.now(&view.state);
    let step = match posture.last_scheduled_cycle().map(|cycle| (cycle, cycle.phase())) {
        Some((cycle, Phase::Plan)) => steps::execute(shared, view.clone(), cycle.id).await?,
        Some((cycle, Phase::Do)) => {
            if steps::is_waiting(&view.state, cycle) && now < cycle.time_of(Phase::Do).plus_ms(TASKS_WAIT_MS) {
                return Ok(None);
            }
            steps::check(shared, view.clone(), cycle.id).await?
        }
        Some((cycle, Phase::Check)) => CycleStep::Act { id: cycle.id },
        _ if posture.next_cycle_at(now) == Some(now) => {
            steps::plan(shared, view.clone(), posture.pdca().apply, BTreeSet::new()).await?
        }
        _ => return Ok(None),
    };
    Ok(Some(step))
}
