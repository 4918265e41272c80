//! Roles whose only credential is a role id that an earlier release wrote to the journal, where every auditor can read it.

use super::Indicator;
use super::indicators::warn;
use node_domain::State;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// How often the roles are checked: there may be 100,000.
const INTERVAL: Duration = Duration::from_secs(5);
/// How many of them the warning names.
const NAMED_MAX: usize = 10;

/// The last result, and when it was computed.
#[derive(Default)]
pub(super) struct RoleIdWatch(Mutex<Option<(Instant, Option<Indicator>)>>);

impl RoleIdWatch {
    /// A warning, or `None` if no role is exposed.
    pub(super) fn indicator(&self, state: &State) -> Option<Indicator> {
        let mut last = self.0.lock();
        match &*last {
            Some((checked, found)) if checked.elapsed() < INTERVAL => found.clone(),
            _ => last.insert((Instant::now(), warning(state))).1.clone(),
        }
    }
}

fn warning(state: &State) -> Option<Indicator> {
    let roles = state.roles_with_recorded_ids();
    if roles.is_empty() {
        return None;
    }
    let names: Vec<&str> = roles.iter().take(NAMED_MAX).map(|role| role.name.as_str()).collect();
    let why = format!(
        "these AppRole roles log in by a role id that old journal records contain: {}. Delete and recreate each with a new role id, or \
         set bind_secret_id=true",
        names.join(", ")
    );
    Some(warn("role-ids", "some credentials should be replaced".to_owned()).because(why).with(roles.len() as f64, "roles"))
}
