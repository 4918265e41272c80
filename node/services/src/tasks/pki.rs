//! What the node that leads does about certificate authorities by itself: it begins the next list of revoked certificates in time, forgets
//! certificates that have ended long ago, and brings keys under the newest key of their environment.

use super::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use node_core::clock::Clock;
use node_core::engine::{Engine, View};
use node_domain::areas::AreaUpkeep;
use node_domain::areas::pki::{Authority, PkiUpkeep};
use node_domain::ids::{PkiName, Times};
use node_domain::limits;
use node_domain::sealed::Sealed;
use node_domain::state::Environment;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;

/// How often it looks whether there is something to do. A list is good for a minute at least.
const PERIOD: Duration = Duration::from_secs(10);

/// Looks after the authorities while this node leads.
pub(super) async fn run(engine: Arc<Engine>, replica: Replica, clock: Arc<dyn Clock>) {
    let task = PeriodicTask { name: "pki", period: PERIOD, failed: "the maintenance of a certificate authority failed" };
    run_periodically(engine, replica, task, move |engine, view| gather(engine, view, clock.times(&view.state))).await;
}

fn gather(engine: &Engine, view: &View, times: Times) -> Vec<AreaUpkeep> {
    let open = view.state.open_environments();
    let all =
        open.flat_map(|home| view.state.areas().pki.authorities(&home.about.name).map(move |(name, known)| (home, name, known)));
    all.flat_map(|(home, name, known)| due(engine, home, name, known, times)).take(STEPS_MAX).map(AreaUpkeep::Pki).collect()
}

/// What there is to do about one authority.
fn due(engine: &Engine, home: &Environment, name: &PkiName, known: &Authority, times: Times) -> Vec<PkiUpkeep> {
    let place = || (home.about.name.clone(), name.clone());
    let mut upkeep = Vec::new();
    let keys = kept(engine, home, known);
    if !keys.is_empty() {
        let (environment, authority) = place();
        upkeep.push(PkiUpkeep::Keep { environment, authority, keys });
    }
    if !known.issuers.is_empty() && known.terms().is_crl_due(times.clock) {
        let (environment, authority) = place();
        upkeep.push(PkiUpkeep::NextCrl { environment, authority });
    }
    if known
        .certificates
        .values()
        .any(|certificate| certificate.ends.plus_ms(limits::PKI_KEPT_MS).as_clock_time() <= times.retention)
    {
        let (environment, authority) = place();
        upkeep.push(PkiUpkeep::Tidy { environment, authority });
    }
    upkeep
}

/// Keys that an older key of the environment seals, sealed by the newest.
fn kept(engine: &Engine, home: &Environment, known: &Authority) -> Vec<(PkiName, Sealed)> {
    let newest = home.about.newest_key();
    let older = known.keys.values().filter(|key| key.sealed.seal.key_version < newest);
    let anew = older.filter_map(|key| {
        let sealed = engine.sealing.rewrap(&home.about, &key.sealed.seal, key.sealed.payload.as_ref()?);
        let sealed =
            sealed.inspect_err(|error| tracing::warn!(%error, "the key of a certificate authority could not be re-encrypted"));
        Some((key.id.clone(), sealed.ok()??))
    });
    anew.collect()
}
