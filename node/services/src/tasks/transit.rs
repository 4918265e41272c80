//! Keys that encrypt for others: bringing them under the newest key of their environment, and rotating those that are old enough. The
//! leader's work. What is left of it follows from the state alone.

use super::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use crate::transit::{draw, sealed};
use node_core::clock::Clock;
use node_core::engine::{Engine, View};
use node_domain::areas::AreaUpkeep;
use node_domain::areas::transit::{TransitKey, TransitUpkeep};
use node_domain::ids::{SecretPath, Stamp};
use node_domain::limits;
use node_domain::state::Environment;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;

/// How often it looks whether there is something to do. No key rotates oftener than once an hour.
const PERIOD: Duration = Duration::from_secs(5);

/// Looks after the keys while this node leads.
pub(super) async fn run(engine: Arc<Engine>, replica: Replica, clock: Arc<dyn Clock>) {
    let task = PeriodicTask { name: "transit", period: PERIOD, failed: "the maintenance of a transit key failed" };
    run_periodically(engine, replica, task, move |engine, view| gather(engine, view, clock.log_time(&view.state))).await;
}

/// What there is to do, a handful at a time: each version of a key is opened for it.
fn gather(engine: &Engine, view: &View, now: Stamp) -> Vec<AreaUpkeep> {
    let open = view.state.open_environments();
    let all = open.flat_map(|home| view.state.areas().transit.keys(&home.about.name).map(move |(name, key)| (home, name, key)));
    let due = all.filter_map(|(home, name, key)| {
        let trimmed = || {
            let (environment, key) = (home.about.name.clone(), name.clone());
            let oldest = view.state.areas().transit.surplus(&environment, &key)?;
            Some(Ok(TransitUpkeep::Trim { environment, key, oldest }))
        };
        let upkeep = kept(engine, home, name, key).transpose().or_else(trimmed).or_else(|| {
            let has_room = key.versions.len() < limits::TRANSIT_VERSIONS_MAX;
            let is_due = has_room && view.state.areas().transit.due(&home.about.name, name).is_some_and(|due| due <= now);
            is_due.then(|| rotated(engine, home, name, key))
        })?;
        upkeep.inspect_err(|why| tracing::warn!(key = %name, why, "the maintenance of a transit key failed")).ok()
    });
    due.take(STEPS_MAX).map(AreaUpkeep::Transit).collect()
}

/// The versions of a key that an older key of the environment seals, sealed by the newest.
fn kept(engine: &Engine, home: &Environment, name: &SecretPath, key: &TransitKey) -> Result<Option<TransitUpkeep>, String> {
    let newest = home.about.newest_key();
    let mut versions = Vec::new();
    for version in key.versions.values().filter(|version| version.sealed.seal.key_version < newest) {
        let Some(payload) = &version.sealed.payload else { continue };
        let sealed = engine.sealing.rewrap(&home.about, &version.sealed.seal, payload);
        versions.extend(sealed.map_err(|error| error.to_string())?.map(|sealed| (version.number, sealed)));
    }
    let (environment, key) = (home.about.name.clone(), name.clone());
    Ok((!versions.is_empty()).then_some(TransitUpkeep::Keep { environment, key, versions }))
}

fn rotated(engine: &Engine, home: &Environment, name: &SecretPath, key: &TransitKey) -> Result<TransitUpkeep, String> {
    let sealing = &engine.sealing;
    let (secret, public) = draw(&key.terms, sealing.entropy())?;
    let version = sealed(sealing, &home.about, key.next_version(), secret.expose(), public).map_err(|error| error.to_string())?;
    Ok(TransitUpkeep::Rotate { environment: home.about.name.clone(), key: name.clone(), version: Box::new(version) })
}
