//! Mounts that every environment has: `secret/`, `database/` and, in a namespace, `transit/`, `ssh/` and `pki/`.
//!
//! Enabling and disabling one changes only its settings. Its contents belong to the environment, where other APIs use them too.

use super::tuning::tuned;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::{BUILT_IN_SHELF, DATABASE, LEASE_SECONDS, Mount, TRANSIT};
use crate::vault::reply::{Answer, Refusal};
use crate::vault::settings_store::{HOME, number};
use node_domain::ids::EnvironmentName;
use node_domain::operation::ACL_LEVEL;
use node_domain::policy::Capability;

/// `database/`, once it has been enabled or has a connection.
pub(super) fn listed_databases(vault: &Vault, call: &Call) -> Option<Mount> {
    let mount = vault.built_in_databases(call)?;
    let environment = EnvironmentName::parse(&mount.place.environment).ok()?;
    let has_connections = !vault.door.view().state.rotation().of(&environment).connections.is_empty();
    (has_connections || has_settings(vault, &mount)).then_some(mount)
}

/// Stores the settings of the first request. Scripts that set up a server repeat it, so later ones succeed and change nothing.
pub(super) async fn enable(vault: &Vault, call: &Call, mount: &Mount) -> Result<Answer, Refusal> {
    vault.recognize(call).await?;
    let path = &mount.path;
    let obstacle = if has_settings(vault, mount) {
        format!("{path} is already enabled. Change them with `vault secrets tune`")
    } else if vault.door.view().state.members().level() < ACL_LEVEL {
        "not every node of the cluster runs this release".to_owned()
    } else if !may_configure(vault, call, mount) {
        "the token may not configure mounts".to_owned()
    } else {
        let mut blank = mount.about.clone();
        blank.remove("description");
        return vault.keep_settings(call, mount, tuned(call, blank)?).await.map(|()| Answer::Nothing);
    };
    let asked = tuned(call, mount.about.clone())?;
    let max_seconds = number(&asked, "max_lease_ttl");
    let has_leases = mount.engine().is_some_and(|engine| engine != TRANSIT);
    if has_leases && (1..LEASE_SECONDS).contains(&max_seconds) && max_seconds != mount.lease_seconds("max_lease_ttl") {
        return Err(Refusal::bad(format!("max_lease_ttl and other settings cannot be stored: {obstacle}")).recorded());
    }
    if asked.iter().any(|(name, text)| mount.about.get(name) != Some(text)) {
        call.warn(format!("the settings were not stored: {obstacle}"));
    }
    Ok(Answer::Nothing)
}

/// Removes the settings.
pub(super) async fn disable(vault: &Vault, call: &Call, mount: &Mount) -> Result<(), Refusal> {
    if has_settings(vault, mount) {
        vault.unshelve(call, BUILT_IN_SHELF, &mount.built_in_name()).await?;
    } else {
        vault.recognize(call).await?;
    }
    let contents = match mount.engine() {
        None => "secrets",
        Some(DATABASE) => "connections and roles",
        Some(TRANSIT) => "keys",
        Some(_) => "keys and roles",
    };
    call.warn(format!("the {contents} were not deleted: they remain in the environment {}", mount.place.environment));
    Ok(())
}

fn has_settings(vault: &Vault, mount: &Mount) -> bool {
    vault.shelved(BUILT_IN_SHELF, &mount.built_in_name()).is_some()
}

fn may_configure(vault: &Vault, call: &Call, mount: &Mount) -> bool {
    vault.could(call, Capability::Create, HOME, &format!("{BUILT_IN_SHELF}/{}", mount.built_in_name()))
}
