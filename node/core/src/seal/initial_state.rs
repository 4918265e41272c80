//! The initial state of a new cluster, whether a kit or `operator init` generates its keys.

use crate::engine::Barrier;
use node_domain::command::BootstrapSpec;
use node_domain::ids::{BadName, EnvironmentName};
use node_domain::keys::{BootstrapKeys, SealMetadata};

/// The environments that every cluster starts with.
const DEFAULT_ENVIRONMENTS: [&str; 3] = ["development", "staging", "production"];

/// The file that lists the initial members. Every node of a kit without keys has it in its data directory.
pub const PLAN_FILE: &str = "plan.json";

/// Builds the default environments, the system key and the hash of the root token.
pub(crate) fn initial_state(barrier: &Barrier, token: &str, seal: SealMetadata) -> Result<BootstrapSpec, BadName> {
    let mut environments = Vec::new();
    for name in DEFAULT_ENVIRONMENTS {
        let (id, wrapped_key) = barrier.new_environment();
        environments.push((EnvironmentName::parse(name)?, id, wrapped_key));
    }
    let keys = BootstrapKeys { system_key: barrier.first_system_key(), seal };
    Ok(BootstrapSpec { environments, root_token: barrier.token_hash(token), keys: Some(keys) })
}
