//! Mounts that every environment has: `secret/`, `database/` and, in a namespace, `transit/`, `ssh/` and `pki/`.
//!
//! Enabling and disabling one changes only its settings. Its contents belong to the environment, where other APIs use them too.

use super::tuning::apply_tuning;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::{BUILT_IN_KIND, DATABASE, LEASE_SECONDS, Mount, TRANSIT};
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{VAULT_ENV, number};
use crate::vault::stored::unconfirmed_policies;
use node_domain::ids::EnvironmentName;
use node_domain::policy::Capability;

/// Returns the built-in `database/` mount if it should be listed: it has been enabled, or has a connection.
pub(super) fn listed_databases(vault: &Vault, call: &Call) -> Option<Mount> {
    let mount = vault.built_in_databases(call)?;
    let environment = EnvironmentName::parse(&mount.location.environment).ok()?;
    let has_connections = !vault.services.view().state.rotation().environment(&environment).connections.is_empty();
    (has_connections || has_settings(vault, &mount)).then_some(mount)
}

/// Enables a built-in mount by storing its settings. Setup scripts repeat this request, so enabling it again normally succeeds
/// and changes nothing.
pub(super) async fn enable(vault: &Vault, call: &Call, mount: &Mount) -> Result<Reply, Refusal> {
    vault.authenticate(call).await?;
    unconfirmed_policies::warn(vault, call);
    let path = &mount.path;
    let reason = if has_settings(vault, mount) {
        format!("{path} is already enabled. Change them with `vault secrets tune`")
    } else if !may_configure(vault, call, mount) {
        "the token may not configure mounts".to_owned()
    } else {
        let mut blank = mount.entry.clone();
        blank.remove("description");
        return vault.store_settings(call, mount, apply_tuning(call, blank)?).await.map(|()| Reply::NoContent);
    };
    let requested = apply_tuning(call, mount.entry.clone())?;
    let max_seconds = number(&requested, "max_lease_ttl");
    let has_leases = mount.engine().is_some_and(|engine| engine != TRANSIT);
    if has_leases && (1..LEASE_SECONDS).contains(&max_seconds) && max_seconds != mount.lease_seconds("max_lease_ttl") {
        return Err(Refusal::invalid(format!("max_lease_ttl and other settings cannot be stored: {reason}")).recorded());
    }
    if requested.iter().any(|(name, text)| mount.entry.get(name) != Some(text)) {
        call.warn(format!("the settings were not stored: {reason}"));
    }
    Ok(Reply::NoContent)
}

/// Disables a built-in mount by removing its settings. Its contents are kept.
pub(super) async fn disable(vault: &Vault, call: &Call, mount: &Mount) -> Result<(), Refusal> {
    if has_settings(vault, mount) {
        vault.delete_entry(call, BUILT_IN_KIND, &mount.built_in_name()).await?;
    } else {
        vault.authenticate(call).await?;
    }
    let contents = match mount.engine() {
        None => "secrets",
        Some(DATABASE) => "connections and roles",
        Some(TRANSIT) => "keys",
        Some(_) => "keys and roles",
    };
    call.warn(format!("the {contents} were not deleted: they remain in the environment {}", mount.location.environment));
    Ok(())
}

fn has_settings(vault: &Vault, mount: &Mount) -> bool {
    vault.entry(BUILT_IN_KIND, &mount.built_in_name()).is_some()
}

fn may_configure(vault: &Vault, call: &Call, mount: &Mount) -> bool {
    vault.is_allowed_under(call, Capability::Create, VAULT_ENV, &format!("{BUILT_IN_KIND}/{}", mount.built_in_name()))
}
