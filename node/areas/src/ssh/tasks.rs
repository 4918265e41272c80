//! Re-encrypts the keys of SSH certificate authorities after the key of their environment has been rotated.

use node_core::engine::{Engine, View};
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::ssh::SshSystemCommand;
use node_domain::state::Environment;
use node_services::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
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

fn plan(engine: &Engine, view: &View) -> Vec<AreaSystemCommand> {
    let open = view.state.unsealed_environments();
    open.flat_map(|env| plan_environment(engine, view, env)).take(STEPS_MAX).map(AreaSystemCommand::Ssh).collect()
}

fn plan_environment<'a>(engine: &'a Engine, view: &'a View, env: &'a Environment) -> impl Iterator<Item = SshSystemCommand> + 'a {
    let newest = env.metadata.newest_key();
    let authorities = view.state.areas().ssh.authorities(&env.metadata.name);
    let older = authorities.filter(move |(_, authority)| authority.key.sealed.seal.key_version < newest);
    older.filter_map(move |(name, authority)| {
        let sealed = &authority.key.sealed;
        let rewrapped = engine.barrier.rewrap(&env.metadata, &sealed.seal, sealed.payload.as_ref()?);
        let rewrapped = rewrapped.inspect_err(
            |why| tracing::warn!(authority = %name, %why, "the key of an SSH certificate authority cannot be decrypted"),
        );
        let environment = env.metadata.name.clone();
        let name = name.clone();
        Some(SshSystemCommand::Keep { environment, name, sealed: Box::new(rewrapped.ok()??) })
    })
}
