//! The leader's periodic CA maintenance: starts the next CRL in time, removes long-expired certificates, and rewraps CA keys with
//! the newest environment key.

use crate::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use node_core::clock::Clock;
use node_core::engine::{Engine, View};
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::pki::{Authority, PkiSystemCommand};
use node_domain::ids::{PkiName, Times};
use node_domain::limits;
use node_domain::sealed::Sealed;
use node_domain::state::Environment;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;

/// The interval between runs. A CRL is valid for at least a minute.
const PERIOD: Duration = Duration::from_secs(10);

/// Maintains the CAs while this node is the leader.
pub(crate) async fn run(engine: Arc<Engine>, replica: Replica, clock: Arc<dyn Clock>) {
    let task = PeriodicTask { name: "pki", period: PERIOD, failed: "the maintenance of a certificate authority failed" };
    run_periodically(engine, replica, task, move |engine, view| plan(engine, view, clock.times(&view.state))).await;
}

fn plan(engine: &Engine, view: &View, times: Times) -> Vec<AreaSystemCommand> {
    let open = view.state.unsealed_environments();
    let all = open.flat_map(|env| view.state.areas().pki.authorities(&env.metadata.name).map(move |(name, ca)| (env, name, ca)));
    all.flat_map(|(env, name, ca)| due_steps(engine, env, name, ca, times)).take(STEPS_MAX).map(AreaSystemCommand::Pki).collect()
}

/// Returns the maintenance steps that are due for one CA.
fn due_steps(engine: &Engine, env: &Environment, name: &PkiName, ca: &Authority, times: Times) -> Vec<PkiSystemCommand> {
    let ids = || (env.metadata.name.clone(), name.clone());
    let mut steps = Vec::new();
    let keys = rewrap_keys(engine, env, ca);
    if !keys.is_empty() {
        let (environment, authority) = ids();
        steps.push(PkiSystemCommand::Keep { environment, authority, keys });
    }
    if !ca.issuers.is_empty() && ca.settings().is_crl_due(times.clock) {
        let (environment, authority) = ids();
        steps.push(PkiSystemCommand::NextCrl { environment, authority });
    }
    if ca
        .certificates
        .values()
        .any(|certificate| certificate.ends.plus_ms(limits::PKI_RETENTION_MS).as_clock_time() <= times.retention)
    {
        let (environment, authority) = ids();
        steps.push(PkiSystemCommand::Tidy { environment, authority });
    }
    steps
}

/// Rewraps the CA keys that are encrypted with an older environment key.
fn rewrap_keys(engine: &Engine, env: &Environment, ca: &Authority) -> Vec<(PkiName, Sealed)> {
    let newest = env.metadata.newest_key();
    let older = ca.keys.values().filter(|key| key.sealed.seal.key_version < newest);
    let rewrapped = older.filter_map(|key| {
        let sealed = engine.barrier.rewrap(&env.metadata, &key.sealed.seal, key.sealed.payload.as_ref()?);
        let sealed =
            sealed.inspect_err(|error| tracing::warn!(%error, "the key of a certificate authority could not be re-encrypted"));
        Some((key.id.clone(), sealed.ok()??))
    });
    rewrapped.collect()
}
