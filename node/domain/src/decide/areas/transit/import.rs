//! Imports external transit keys and key versions (BYOK).

use super::{authorize, check_next_version, check_version, create, done, find_key, permit_external_key};
use crate::areas::AreaEvent;
use crate::areas::transit::{CreationMode, ImportState, KeyOperation, KeySettings, KeyVersion, Target, TransitEvent};
use crate::decide::{DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::rejection::Rejection;
use std::sync::Arc;

/// Authorizes the import of a key or key version.
pub(super) fn permit(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    key: &SecretPath,
    operation: KeyOperation,
) -> Result<Target, Rejection> {
    let target = authorize(ctx, environment, key, operation)?;
    permit_external_key(ctx, &target, CreationMode::Restored)?;
    Ok(target)
}

pub(super) fn import(
    ctx: &RequestContext<'_>,
    target: Target,
    settings: &KeySettings,
    version: &KeyVersion,
    details: &ImportState,
) -> DecideResult {
    check_public(version, !details.public_only.is_empty())?;
    let (mut events, reply) = create(ctx.state, target.clone(), CreationMode::Asked, settings, std::slice::from_ref(version))?;
    // The second record marks the same version as imported.
    events.push(Event::Area(AreaEvent::Transit(imported_event(target, version, details.clone()))));
    Ok((events, reply))
}

pub(super) fn import_version(ctx: &RequestContext<'_>, target: Target, version: &KeyVersion, is_public: bool) -> DecideResult {
    let key = find_key(ctx.state, &target)?;
    let Some(details) = &key.import else {
        return Err(Rejection::invalid("the import_version endpoint can only be used with an imported key"));
    };
    let mut details = ImportState::clone(details);
    match key.versions.get(&version.number) {
        // It had only its public key until now.
        Some(found) if details.public_only.contains(&version.number) && !is_public => {
            if found.public != version.public {
                return Err(Rejection::invalid("the private key does not belong to the public key of this version"));
            }
            details.public_only.retain(|number| *number != version.number);
        }
        _ => {
            check_next_version(&target, key, version.number)?;
            details.public_only.extend(is_public.then_some(version.number));
        }
    }
    check_public(version, is_public)?;
    check_version(ctx.state, &target, version)?;
    done(imported_event(target, version, details))
}

fn check_public(version: &KeyVersion, is_public: bool) -> Result<(), Rejection> {
    if is_public && version.public.is_empty() {
        return Err(Rejection::invalid("keys of this type have no public key"));
    }
    Ok(())
}

fn imported_event(target: Target, version: &KeyVersion, details: ImportState) -> TransitEvent {
    let version = Arc::new(KeyVersion { created: Stamp(0), ..version.clone() });
    TransitEvent::Imported { on: target, version, brought: details }
}
