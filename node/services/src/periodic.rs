//! A task that the leader runs at a fixed interval. Its work follows from the state alone, so a new leader needs no handover.

use node_core::engine::{Engine, View};
use node_domain::areas::AreaSystemCommand;
use node_domain::command::{Command, SystemCommand};
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of steps that one run should plan, because each may decrypt a key.
pub const STEPS_MAX: usize = 64;
/// How long the cluster may take to record one step.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// The settings of one periodic task.
pub struct PeriodicTask {
    /// Its name in the audit log.
    pub name: &'static str,
    /// The pause between two runs.
    pub period: Duration,
    /// The log message for a step that fails.
    pub failed: &'static str,
}

/// Submits the steps that `plan` returns, for as long as this node leads. A failed step ends the run, and the next run plans again.
pub async fn run_periodically<P>(engine: Arc<Engine>, replica: Replica, task: PeriodicTask, plan: P)
where
    P: Fn(&Engine, &View) -> Vec<AreaSystemCommand> + Clone + Send + 'static,
{
    loop {
        tokio::time::sleep(task.period).await;
        if !replica.is_leader() {
            continue;
        }
        let planning_engine = engine.clone();
        let view = engine.view();
        let plan = plan.clone();
        let Ok(steps) = raft::offload(move || plan(&planning_engine, &view)).await else { continue };
        for step in steps {
            if let Err(why) = submit(&engine, task.name, step).await {
                tracing::warn!(why, "{}; it will be retried", task.failed);
                break;
            }
        }
    }
}

/// Submits one step of the task `name`.
///
/// # Errors
/// If it is rejected, or has no outcome.
pub async fn submit(engine: &Engine, name: &str, step: AreaSystemCommand) -> Result<(), String> {
    let command = Command::System(Box::new(SystemCommand::Area(step)));
    let (decided, _) = engine.submit_system(name, command, STEP_TIMEOUT).await.map_err(|lost| lost.to_string())?;
    decided.answer.map(drop).map_err(|rejection| rejection.to_string())
}
