//! What follows from the settings that are stored for Vault's API: sealed mounts and exposed role ids.

use super::{Environment, State};
use crate::folder::Folder;
use crate::identity::Machine;
use crate::ids::{EnvironmentName, IdentityName};
use crate::policy::vault_settings::{HOME, MACHINES, MOUNTS, NO_SECRET_ID, ROLE_ID, UNRECORDED, is_in_mount};
use crate::rejection::Rejection;
use crate::role_ids;
use std::collections::BTreeMap;

impl State {
    /// Refuses a path whose environment is sealed. The mounts of a namespace are stored in the environment `vault`, and are sealed with
    /// the namespace.
    ///
    /// # Errors
    /// When the environment is sealed, or the namespace of the mount that the path belongs to.
    pub fn check_open_at(&self, environment: &EnvironmentName, path: &str) -> Result<(), Rejection> {
        self.keys.check_open(environment)?;
        let Some(home) = (environment.as_str() == HOME).then(|| self.environments.get(HOME)).flatten() else { return Ok(()) };
        let mut sealed = self.environments.keys().filter(|name| self.keys.sealed(name).is_some());
        let owner =
            sealed.find(|name| settings(home, &format!("{MOUNTS}{name}/")).iter().any(|(_, said)| is_in_mount(said, path)));
        owner.map_or(Ok(()), |name| self.keys.check_open(name))
    }

    /// The roles that log in by a role id alone, and have one that an earlier release wrote to the journal.
    #[must_use]
    pub fn roles_with_recorded_ids(&self) -> Vec<&Machine> {
        let roles = self.environments.get(HOME).map(|home| settings(home, MACHINES)).unwrap_or_default();
        let open = roles.into_iter().filter(|(_, said)| said.contains_key(NO_SECRET_ID));
        open.filter_map(|(name, said)| {
            let machine = self.identity.machine(&IdentityName::parse(name).ok()?)?;
            // The generated id still logs in after another one was chosen.
            let is_chosen_recorded = said.contains_key(ROLE_ID) && !said.contains_key(UNRECORDED);
            (is_chosen_recorded || !role_ids::is_unrecorded(&machine.role_id)).then_some(machine)
        })
        .collect()
    }
}

/// The settings in a folder, by name.
fn settings<'a>(home: &'a Environment, folder: &str) -> Vec<(&'a str, &'a BTreeMap<String, String>)> {
    let Ok(parsed) = Folder::parse(folder) else { return Vec::new() };
    let live = home.under(&parsed, "").filter(|setting| setting.live().is_some());
    live.map(|setting| (&setting.path.as_str()[folder.len()..], &setting.about.custom)).collect()
}
