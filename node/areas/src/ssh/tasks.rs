//! Re-encrypts the keys of SSH certificate authorities after the key of their environment has been rotated.

use node_core::engine::{Engine, View};
use node_domain::areas::AreaUpkeep;
use node_domain::areas::ssh::SshUpkeep;
use node_domain::state::Environment;
use node_services::tasks::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;

const REWRAP: PeriodicTask = PeriodicTask {
    name: "ssh",
    period: Duration::from_secs(5),
    failed: "the key of an SSH certificate authority could not be re-encrypted",
};

pub(super) async fn rewrap_keys(engine: Arc<Engine>, replica: Replica) {
    run_periodically(engine, replica, REWRAP, plan).await;
}

fn plan(engine: &Engine, view: &View) -> Vec<AreaUpkeep> {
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
        let anew = anew.inspect_err(
            |why| tracing::warn!(authority = %name, %why, "the key of an SSH certificate authority cannot be decrypted"),
        );
        let (environment, name) = (home.about.name.clone(), name.clone());
        Some(SshUpkeep::Keep { environment, name, sealed: Box::new(anew.ok()??) })
    })
}
