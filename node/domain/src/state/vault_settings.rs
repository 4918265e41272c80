//! Checks based on the Vault API's stored settings: sealed mounts and exposed role ids.

use super::State;
use crate::identity::Machine;
use crate::ids::{EnvironmentName, IdentityName};
use crate::policy::vault_settings::{MACHINES, NO_SECRET_ID, ROLE_ID, UNRECORDED, VAULT_ENV, is_in_mount, split_engine};
use crate::rejection::Rejection;
use crate::role_ids;

impl State {
    /// Refuses a path whose environment is sealed. The mounts of a namespace are stored in the environment `vault`, and are sealed with
    /// the namespace.
    ///
    /// # Errors
    /// When the environment is sealed, or the namespace of the mount that the path belongs to.
    pub fn check_unsealed_at(&self, environment: &EnvironmentName, path: &str) -> Result<(), Rejection> {
        self.keys.check_unsealed(environment)?;
        if environment.as_str() != VAULT_ENV || self.keys.sealed.is_empty() {
            return Ok(());
        }
        let Some((engine, name)) = split_engine(path) else { return Ok(()) };
        let mounts = self.mount_entries_above(engine, name).into_iter().filter(|(_, settings)| is_in_mount(settings, path));
        let mut namespaces = mounts.filter_map(|(mount, _)| self.environments.get(mount.split_once('/')?.0));
        namespaces.try_for_each(|namespace| self.keys.check_unsealed(&namespace.metadata.name))
    }

    /// The roles that log in by a role id alone, and have one that an earlier release wrote to the journal.
    #[must_use]
    pub fn roles_with_recorded_ids(&self) -> Vec<&Machine> {
        let roles =
            self.live_settings(MACHINES).into_iter().map(|role| (&role.path.as_str()[MACHINES.len()..], &role.about.custom));
        let open = roles.filter(|(_, settings)| settings.contains_key(NO_SECRET_ID));
        open.filter_map(|(name, settings)| {
            let machine = self.identity.machine(&IdentityName::parse(name).ok()?)?;
            // The generated id still logs in after another one was chosen.
            let is_chosen_recorded = settings.contains_key(ROLE_ID) && !settings.contains_key(UNRECORDED);
            (is_chosen_recorded || !role_ids::is_unrecorded(&machine.role_id)).then_some(machine)
        })
        .collect()
    }
}
