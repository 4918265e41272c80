//! Keys of authorities for SSH: bringing them under the newest key of their environment. The leader's work. What is left of it follows from
//! the state alone.

use super::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use node_core::engine::{Engine, View};
use node_domain::areas::AreaUpkeep;
use node_domain::areas::ssh::SshUpkeep;
use node_domain::state::Environment;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;

/// How often it looks whether there is something to do.
const PERIOD: Duration = Duration::from_secs(5);

/// Looks after the keys while this node leads.
pub(super) async fn run(engine: Arc<Engine>, replica: Replica) {
    let failed = "the key of an SSH authority stays under an older key of its environment";
    run_periodically(engine, replica, PeriodicTask { name: "ssh", period: PERIOD, failed }, gather).await;
}

/// What there is to do, a handful at a time: each key is opened for it.
fn gather(engine: &Engine, view: &View) -> Vec<AreaUpkeep> {
    let open = view.state.open_environments();
    open.flat_map(|home| of_environment(engine, view, home)).take(STEPS_MAX).map(AreaUpkeep::Ssh).collect()
}

fn of_environment<'a>(engine: &'a Engine, view: &'a View, home: &'a Environment) -> impl Iterator<Item = SshUpkeep> + 'a {
    let newest = home.about.newest_key();
    let authorities = view.state.areas().ssh.authorities(&home.about.name);
    let older = authorities.filter(move |(_, authority)| authority.key.sealed.seal.key_version < newest);
    older.filter_map(move |(name, authority)| {
        let sealed = &authority.key.sealed;
        let anew = engine.sealing.rewrap(&home.about, &sealed.seal, sealed.payload.as_ref()?);
        let anew = anew.inspect_err(|why| tracing::warn!(authority = %name, %why, "the key of an SSH authority does not open"));
        let (environment, name) = (home.about.name.clone(), name.clone());
        Some(SshUpkeep::Keep { environment, name, sealed: Box::new(anew.ok()??) })
    })
}
