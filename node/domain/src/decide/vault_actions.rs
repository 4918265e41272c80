//! Adds an audit record that names the user's action when a Vault API setting changes: `mount.put team`, in addition to the
//! underlying `secret.put vault:mounts/team`.
//!
//! The record is derived from the write, in the same decision, so neither a crash nor a write through another API can omit it.
//! Policies, users and login roles need no such record, because their changes already have native ones.

use crate::event::Event;
use crate::ids::SecretPath;
use crate::operation::Operation::{
    self, AuditDeviceDelete, AuditDevicePut, AuthMethodDelete, AuthMethodPut, IdentityTokenDelete, IdentityTokenPut,
    LoginSettingsDelete, LoginSettingsPut, MountDelete, MountPut, NamespaceDelete, NamespacePut, PasswordPolicyDelete,
    PasswordPolicyPut, QuotaDelete, QuotaPut, TokenRoleDelete, TokenRolePut,
};
use crate::policy::vault_settings::{
    AUTH_MOUNTS, BUILT_IN_MOUNTS, EXTERNAL_AUTH, MACHINES, MOUNTS, SECRET_MOUNT, UNMOUNTED, USERS, VAULT_ENV,
};
use crate::state::State;
use std::collections::BTreeMap;

type Settings = BTreeMap<String, String>;

/// Each folder, with the operations for writing and deleting an entry. Deleting a part of a mount's configuration changes the mount.
const FOLDERS: [(&str, Operation, Operation); 14] = [
    (MOUNTS, MountPut, MountDelete),
    (BUILT_IN_MOUNTS, MountPut, MountDelete),
    ("config/", MountPut, MountPut),
    ("ssh-open/", MountPut, MountPut),
    (AUTH_MOUNTS, AuthMethodPut, AuthMethodDelete),
    (EXTERNAL_AUTH, AuthMethodPut, AuthMethodPut),
    (MACHINES, LoginSettingsPut, LoginSettingsDelete),
    (USERS, LoginSettingsPut, LoginSettingsDelete),
    ("token-roles/", TokenRolePut, TokenRoleDelete),
    ("audits/", AuditDevicePut, AuditDeviceDelete),
    ("quotas/", QuotaPut, QuotaDelete),
    ("password-policies/", PasswordPolicyPut, PasswordPolicyDelete),
    ("oidc/", IdentityTokenPut, IdentityTokenDelete),
    ("namespaces/", NamespacePut, NamespaceDelete),
];

#[derive(Clone, Copy)]
enum Change<'a> {
    /// With the new settings, if the event has them.
    Write(Option<&'a Settings>),
    Delete,
}

/// The records that accompany these events. `state` is the state before them.
pub(crate) fn records(state: &State, events: &[Event]) -> Vec<Event> {
    let mut records = Vec::new();
    for event in events.iter().filter(|event| event.audit_target().environment == VAULT_ENV) {
        let mut add = |path, change| records.extend(record(state, path, change));
        match event {
            Event::SecretVersionAdded { path, about: metadata, .. }
            | Event::SecretMetadataChanged { path, about: metadata, .. } => {
                add(path, Change::Write(metadata.custom.as_ref()));
            }
            Event::SecretVersionsUndeleted { path, .. } => add(path, Change::Write(None)),
            Event::SecretVersionsDeleted { path, versions, .. } | Event::SecretVersionsDestroyed { path, versions, .. }
                if current(state, path).is_some_and(|(version, _)| versions.contains(&version)) =>
            {
                add(path, Change::Delete);
            }
            Event::SecretRenamed { from, to, .. } => {
                add(from, Change::Delete);
                add(to, Change::Write(None));
            }
            _ => {}
        }
    }
    records
}

fn record(state: &State, path: &SecretPath, change: Change<'_>) -> Option<Event> {
    let (folder, put, delete) = FOLDERS.into_iter().find(|(folder, ..)| path.as_str().starts_with(folder))?;
    let name = &path.as_str()[folder.len()..];
    let before = current(state, path).map(|(_, settings)| settings);
    // An event leaves out settings that stay the same.
    let stored = state.environments.get(VAULT_ENV).and_then(|env| env.secrets.get(path)).map(|entry| &entry.about.custom);
    let operation = match change {
        // Before a mount is disabled or moved, it is written unchanged to check the permission.
        Change::Write(after) if [MOUNTS, AUTH_MOUNTS].contains(&folder) && before.is_some() && before == after.or(stored) => {
            return None;
        }
        Change::Write(after) if after.or(stored).is_some_and(is_tombstone) => delete,
        Change::Write(_) => put,
        // Without the tombstone, the built-in mount at this path is back, if there is one.
        Change::Delete if before.is_some_and(is_tombstone) => {
            (folder != MOUNTS || name == SECRET_MOUNT || state.environments.contains_key(name)).then_some(put)?
        }
        Change::Delete => delete,
    };
    Some(Event::Observed { operation, environment: None, subject: name.to_owned() })
}

fn current<'a>(state: &'a State, path: &SecretPath) -> Option<(u64, &'a Settings)> {
    let entry = state.environments.get(VAULT_ENV)?.secrets.get(path)?;
    entry.live().map(|_| (entry.newest, &entry.about.custom))
}

/// Whether an entry only says that a mount is disabled, or a namespace deleted.
fn is_tombstone(settings: &Settings) -> bool {
    settings.contains_key(UNMOUNTED) || settings.contains_key("deleted")
}
