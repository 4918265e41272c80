//! Lets only their own routes of the Vault API change the settings of auth mounts and their external roles.
//!
//! These settings are stored as secrets. Their routes keep three things in step: the encrypted value that logins use, the metadata
//! that describes it to approvers, and the issuers that the two-person rule watches. The domain cannot decrypt a value, so it
//! cannot do that for any other write. The check looks at events, so that it covers every command.

use super::RequestContext;
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::acl::Scope;
use crate::policy::vault_settings::is_login_setting;
use crate::rejection::Rejection;
use crate::secret::SecretMetadata;
use crate::state::State;

const USE_THE_ROUTE: &str =
    "only a holder of the policy root may change a login setting as a secret: use sys/auth/ or auth/ of the Vault API instead";

/// Rejects a change of a login setting through the secret API, unless the caller holds root.
pub(super) fn check_effects(ctx: &RequestContext<'_>, events: &[Event]) -> Result<(), Rejection> {
    let Some(path) = first_changed(ctx.state, events) else { return Ok(()) };
    // Only a node can attach a Vault API request. The KV endpoints, where the client chooses the path, have another scope.
    let is_own_route = ctx.context.vault.as_ref().is_some_and(|request| request.scope == Scope::Other);
    if is_own_route || ctx.holds_root() { Ok(()) } else { Err(ctx.write_denied("setting", path.as_str(), USE_THE_ROUTE)) }
}

/// Rejects a step of a rotation that would replace a login setting.
pub(super) fn check_rotation(state: &State, events: &[Event]) -> Result<(), Rejection> {
    match first_changed(state, events) {
        Some(path) => Err(Rejection::invalid(format!("{path} is a login setting, and cannot be rotated: remove its schedule"))),
        None => Ok(()),
    }
}

fn first_changed<'e>(state: &State, events: &'e [Event]) -> Option<&'e SecretPath> {
    events.iter().find_map(|event| changed_setting(state, event))
}

/// The login setting whose effect the event changes. Descriptions, tags and old versions have no effect on logins.
fn changed_setting<'e>(state: &State, event: &'e Event) -> Option<&'e SecretPath> {
    let is_setting = |environment: &EnvironmentName, path: &SecretPath| is_login_setting(environment, path.as_str());
    let stored = |environment: &EnvironmentName, path: &SecretPath| state.environments.get(environment)?.secrets.get(path);
    match event {
        Event::SecretVersionAdded { environment, path, .. } | Event::SecretVersionsUndeleted { environment, path, .. } => {
            is_setting(environment, path).then_some(path)
        }
        Event::SecretRenamed { environment, from, to, .. } => [from, to].into_iter().find(|path| is_setting(environment, path)),
        Event::SecretMetadataChanged { environment, path, about, .. } if is_setting(environment, path) => {
            let before = &stored(environment, path)?.about;
            let mut after = SecretMetadata::clone(before);
            after.apply(about);
            (after.custom != before.custom || after.ttl_ms != before.ttl_ms).then_some(path)
        }
        Event::SecretVersionsDeleted { environment, path, versions, .. }
        | Event::SecretVersionsDestroyed { environment, path, versions, .. }
            if is_setting(environment, path) =>
        {
            versions.contains(&stored(environment, path)?.live()?.number).then_some(path)
        }
        _ => None,
    }
}
