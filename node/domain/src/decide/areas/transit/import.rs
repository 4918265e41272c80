//! Keys that somebody brings from elsewhere, and their versions.

use super::{check_next, check_version, create, done, known, permit_bringing, permitted};
use crate::areas::AreaEvent;
use crate::areas::transit::{Brought, Deed, KeyVersion, Making, Target, Terms, TransitEvent};
use crate::decide::{Decided, Desk};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::operation::ENTITIES_LEVEL;
use crate::rejection::Rejection;
use std::sync::Arc;

/// That the caller may bring a key, or a version of one, from elsewhere.
pub(super) fn permit(desk: &Desk<'_>, environment: &EnvironmentName, key: &SecretPath, deed: Deed) -> Result<Target, Rejection> {
    desk.state.check_feature(ENTITIES_LEVEL, "an imported key")?;
    let on = permitted(desk, environment, key, deed)?;
    permit_bringing(desk, &on, Making::Restored)?;
    Ok(on)
}

pub(super) fn import(desk: &Desk<'_>, on: Target, terms: &Terms, version: &KeyVersion, brought: &Brought) -> Decided {
    check_public(version, !brought.public_only.is_empty())?;
    let (mut events, answer) = create(desk.state, on.clone(), Making::Asked, terms, std::slice::from_ref(version))?;
    // The second record names the same version, and says that it comes from elsewhere.
    events.push(Event::Area(AreaEvent::Transit(imported(on, version, brought.clone()))));
    Ok((events, answer))
}

pub(super) fn import_version(desk: &Desk<'_>, on: Target, version: &KeyVersion, is_public: bool) -> Decided {
    let key = known(desk.state, &on)?;
    let Some(brought) = &key.brought else {
        return Err(Rejection::invalid("the import_version endpoint can only be used with an imported key"));
    };
    let mut brought = Brought::clone(brought);
    match key.versions.get(&version.number) {
        // It had only its public key until now.
        Some(found) if brought.public_only.contains(&version.number) && !is_public => {
            if found.public != version.public {
                return Err(Rejection::invalid("the private key does not belong to the public key of this version"));
            }
            brought.public_only.retain(|number| *number != version.number);
        }
        _ => {
            check_next(&on, key, version.number)?;
            brought.public_only.extend(is_public.then_some(version.number));
        }
    }
    check_public(version, is_public)?;
    check_version(desk.state, &on, version)?;
    done(imported(on, version, brought))
}

fn check_public(version: &KeyVersion, is_public: bool) -> Result<(), Rejection> {
    if is_public && version.public.is_empty() {
        return Err(Rejection::invalid("keys of this type have no public key"));
    }
    Ok(())
}

fn imported(on: Target, version: &KeyVersion, brought: Brought) -> TransitEvent {
    let version = Arc::new(KeyVersion { created: Stamp(0), ..version.clone() });
    TransitEvent::Imported { on, version, brought }
}
