//! The last check of every run: each node saves its state, and the saved state must load as the same one.

use super::simulator::Simulator;
use node::boot::Node;
use node_domain::State;
use proto_record::codec::{self, Kind};

/// A background task may add a record between reading the state and saving it.
const TRIES_MAX: usize = 20;

/// Returns a violation for each node whose state does not survive a snapshot.
pub(super) async fn check(sim: &Simulator) -> Vec<String> {
    let mut violations = Vec::new();
    for (id, node) in sim.cluster.up() {
        if let Err(reason) = save_and_compare(node).await {
            violations.push(format!("the state of node {id} does not survive a snapshot: {reason}"));
        }
    }
    violations
}

async fn save_and_compare(node: &Node) -> Result<(), String> {
    let snapshots = node.snapshots().ok_or("the node has stopped")?;
    for _ in 0..TRIES_MAX {
        let before = node.state();
        node.replica().trigger_snapshot().await.map_err(|error| format!("saving fails: {error}"))?;
        let after = node.state();
        let loaded = snapshots.read_newest().map_err(|error| format!("loading fails: {error}"))?;
        if let Some(saved) = [before, after].iter().find(|state| state.revision() == loaded.revision()) {
            return compare(saved, &loaded);
        }
    }
    Err(format!("the state changed during each of {TRIES_MAX} snapshots"))
}

fn compare(saved: &State, loaded: &State) -> Result<(), String> {
    let encode = |state: &State| state.rows().map(|row| codec::encode(Kind::StateRow, &row)).collect::<Vec<_>>();
    let saved = encode(saved);
    let loaded = encode(loaded);
    if saved == loaded {
        return Ok(());
    }
    let equal = saved.iter().zip(&loaded).take_while(|(left, right)| left == right).count();
    Err(format!("{} rows were saved and {} were loaded; only the first {equal} are equal", saved.len(), loaded.len()))
}
