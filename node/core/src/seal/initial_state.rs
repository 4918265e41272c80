//! What a new cluster is founded with, whoever makes its keys: a kit, or `operator init`.

use crate::engine::Barrier;
use node_domain::command::BootstrapSpec;
use node_domain::ids::{BadName, EnvironmentName};
use node_domain::keys::{BootstrapKeys, SealMetadata};

/// Environments that every cluster has from its first day.
const DEFAULT_ENVIRONMENTS: [&str; 3] = ["development", "staging", "production"];

/// The members of the first day, in the data directory of every node of a kit without keys.
pub const PLAN_FILE: &str = "plan.json";

/// The first environments, the system's key and the first token.
pub(crate) fn initial_state(barrier: &Barrier, token: &str, seal: SealMetadata) -> Result<BootstrapSpec, BadName> {
    let mut environments = Vec::new();
    for name in DEFAULT_ENVIRONMENTS {
        let (id, wrapped_key) = barrier.new_environment();
        environments.push((EnvironmentName::parse(name)?, id, wrapped_key));
    }
    let keys = BootstrapKeys { system_key: barrier.first_system_key(), seal };
    Ok(BootstrapSpec { environments, root_token: barrier.token_hash(token), keys: Some(keys) })
}
