//! Regular work of the leader for one area, such as certificate authorities. What there is to do follows from the state alone, so nothing is
//! kept here.

use node_core::engine::{Engine, View};
use node_domain::areas::AreaUpkeep;
use node_domain::command::{Command, Upkeep};
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;

/// Most steps of one look: each may open a key.
pub(super) const STEPS_MAX: usize = 64;
/// How long the cluster may take to record one step.
const PATIENCE: Duration = Duration::from_secs(10);

/// How an area is looked after.
pub(super) struct Tended {
    /// Its name in records.
    pub(super) who: &'static str,
    /// How often it is looked whether there is something to do.
    pub(super) period: Duration,
    /// What the log says when a step fails.
    pub(super) failed: &'static str,
}

/// Does what `gather` finds while this node leads. After a step that fails, the next look begins anew.
pub(super) async fn tend<G>(engine: Arc<Engine>, replica: Replica, tended: Tended, gather: G)
where
    G: Fn(&Engine, &View) -> Vec<AreaUpkeep> + Clone + Send + 'static,
{
    loop {
        tokio::time::sleep(tended.period).await;
        if !replica.leads() {
            continue;
        }
        let (at, view, gather) = (engine.clone(), engine.view(), gather.clone());
        let Ok(gathered) = raft::offload(move || gather(&at, &view)).await else { continue };
        for upkeep in gathered {
            if let Err(why) = submit(&engine, tended.who, upkeep).await {
                tracing::warn!(why, "{}; it is tried again", tended.failed);
                break;
            }
        }
    }
}

async fn submit(engine: &Engine, who: &str, upkeep: AreaUpkeep) -> Result<(), String> {
    let command = Command::Upkeep(Box::new(Upkeep::Area(upkeep)));
    let (decided, _) = engine.submit_own(who, command, PATIENCE).await.map_err(|lost| lost.to_string())?;
    decided.answer.map(drop).map_err(|rejection| rejection.to_string())
}
