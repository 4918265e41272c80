//! Background task that maintains transit keys: rewraps them with their environment's newest key, trims surplus versions, and
//! rotates keys that are due. It runs on the leader, and derives the remaining work from the state alone.

use crate::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use crate::transit::{generate_key, seal_version};
use node_core::clock::Clock;
use node_core::engine::{Engine, View};
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::transit::{TransitKey, TransitSystemCommand};
use node_domain::ids::{SecretPath, Stamp};
use node_domain::limits;
use node_domain::state::Environment;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;

/// Polling interval. No key rotates more often than once an hour.
const PERIOD: Duration = Duration::from_secs(5);

/// Maintains the keys while this node is the leader.
pub(crate) async fn run(engine: Arc<Engine>, replica: Replica, clock: Arc<dyn Clock>) {
    let task = PeriodicTask { name: "transit", period: PERIOD, failed: "the maintenance of a transit key failed" };
    run_periodically(engine, replica, task, move |engine, view| due_commands(engine, view, clock.log_time(&view.state))).await;
}

/// Returns the next maintenance commands, only a few at a time because a rewrap processes every version of a key.
fn due_commands(engine: &Engine, view: &View, now: Stamp) -> Vec<AreaSystemCommand> {
    let unsealed = view.state.unsealed_environments();
    let keys =
        unsealed.flat_map(|env| view.state.areas().transit.keys(&env.metadata.name).map(move |(name, key)| (env, name, key)));
    let due = keys.filter_map(|(env, name, key)| {
        let trim = || {
            let environment = env.metadata.name.clone();
            let key = name.clone();
            let oldest = view.state.areas().transit.trim_point(&environment, &key)?;
            Some(Ok(TransitSystemCommand::Trim { environment, key, oldest }))
        };
        let command = rewrap_command(engine, env, name, key).transpose().or_else(trim).or_else(|| {
            let is_below_limit = key.versions.len() < limits::TRANSIT_VERSIONS_MAX;
            let is_due =
                is_below_limit && view.state.areas().transit.rotation_due(&env.metadata.name, name).is_some_and(|due| due <= now);
            is_due.then(|| rotate_command(engine, env, name, key))
        })?;
        command.inspect_err(|why| tracing::warn!(key = %name, why, "the maintenance of a transit key failed")).ok()
    });
    due.take(STEPS_MAX).map(AreaSystemCommand::Transit).collect()
}

/// Rewraps the versions that are encrypted with an older environment key. Returns `None` if there are none.
fn rewrap_command(
    engine: &Engine,
    env: &Environment,
    name: &SecretPath,
    key: &TransitKey,
) -> Result<Option<TransitSystemCommand>, String> {
    let newest = env.metadata.newest_key();
    let mut versions = Vec::new();
    for version in key.versions.values().filter(|version| version.sealed.seal.key_version < newest) {
        let Some(payload) = &version.sealed.payload else { continue };
        let sealed = engine.barrier.rewrap(&env.metadata, &version.sealed.seal, payload);
        versions.extend(sealed.map_err(|error| error.to_string())?.map(|sealed| (version.number, sealed)));
    }
    let environment = env.metadata.name.clone();
    let key = name.clone();
    Ok((!versions.is_empty()).then_some(TransitSystemCommand::Keep { environment, key, versions }))
}

fn rotate_command(
    engine: &Engine,
    env: &Environment,
    name: &SecretPath,
    key: &TransitKey,
) -> Result<TransitSystemCommand, String> {
    let barrier = &engine.barrier;
    let (secret, public) = generate_key(&key.settings, barrier.entropy())?;
    let version =
        seal_version(barrier, &env.metadata, key.next_version(), secret.expose(), public).map_err(|error| error.to_string())?;
    Ok(TransitSystemCommand::Rotate { environment: env.metadata.name.clone(), key: name.clone(), version: Box::new(version) })
}
