//! What may be done with named keys, by whom.

mod import;

use crate::areas::AreaEvent;
use crate::areas::transit::{
    Deed, KEYS, KeyKind, KeyVersion, Making, Target, Terms, TermsChange, TransitCommand, TransitEvent, TransitKey, TransitUpkeep,
};
use crate::decide::secrets::check_sealed;
use crate::decide::{Answer, Context, Decided, Desk};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;
use std::sync::Arc;

pub(super) fn decide(desk: &Desk<'_>, command: &TransitCommand) -> Decided {
    match command {
        TransitCommand::Create { environment, key, making, terms, versions } => {
            let on = permitted(desk, environment, key, making.deed())?;
            if matches!(making, Making::Restored | Making::Replaced) {
                permit_bringing(desk, &on, *making)?;
            }
            create(desk.state, on, *making, terms, versions)
        }
        TransitCommand::Configure { environment, key, change } => {
            let on = permitted(desk, environment, key, Deed::Configure)?;
            let terms = changed(known(desk.state, &on)?, change)?;
            done(TransitEvent::Configured { on, terms })
        }
        TransitCommand::Rotate { environment, key, version } => {
            let on = permitted(desk, environment, key, Deed::Rotate)?;
            rotate(desk.state, on, version)
        }
        TransitCommand::Trim { environment, key, oldest } => {
            let on = permitted(desk, environment, key, Deed::Trim)?;
            check_trim(&known(desk.state, &on)?.terms, *oldest)?;
            done(TransitEvent::Trimmed { on, oldest: *oldest })
        }
        TransitCommand::Delete { environment, key, even_so } => {
            let on = permitted(desk, environment, key, Deed::Delete)?;
            if !known(desk.state, &on)?.terms.deletion_allowed && !even_so {
                return Err(Rejection::invalid("deletion is not allowed for this key"));
            }
            done(TransitEvent::Deleted { on })
        }
        TransitCommand::Use { environment, key, deed, version, texts } => {
            if !deed.is_use() {
                return Err(Rejection::invalid("this operation changes the key and must be sent as a separate request"));
            }
            let on = permitted(desk, environment, key, *deed)?;
            make_use(desk.state, on, *version, *texts)
        }
        TransitCommand::List { environment, prefix } => list(desk, environment, prefix),
        TransitCommand::Import { environment, key, terms, version, brought } => {
            let on = import::permit(desk, environment, key, Deed::Import)?;
            import::import(desk, on, terms, version, brought)
        }
        TransitCommand::ImportVersion { environment, key, version, is_public } => {
            let on = import::permit(desk, environment, key, Deed::ImportVersion)?;
            import::import_version(desk, on, version, *is_public)
        }
    }
}

pub(super) fn upkeep(state: &State, context: &Context, upkeep: &TransitUpkeep) -> Decided {
    match upkeep {
        TransitUpkeep::Keep { environment, key, versions } => {
            let on = Target::new(environment, key, Deed::Keep)?;
            let (known, keys) = (known(state, &on)?, &state.environment(environment)?.about.keys);
            // Versions that are gone, or were brought along before, are left out.
            let fits = |number: u32, seal: &crate::sealed::SealRef| {
                known.versions.get(&number).is_some_and(|version| version.sealed.seal.is_renewed_by(seal))
            };
            let versions: Vec<_> = versions.iter().filter(|(number, sealed)| fits(*number, &sealed.seal)).cloned().collect();
            versions.iter().try_for_each(|(_, sealed)| check_sealed(sealed, keys))?;
            if versions.is_empty() {
                return Err(Rejection::invalid("the key's versions changed while they were being re-encrypted"));
            }
            done(TransitEvent::Kept { on, versions })
        }
        TransitUpkeep::Rotate { environment, key, version } => {
            let on = Target::new(environment, key, Deed::Rotate)?;
            known(state, &on)?;
            if state.areas.transit.due(environment, key).is_none_or(|due| due > context.stamp) {
                return Err(Rejection::invalid("the key is not due for rotation yet"));
            }
            rotate(state, on, version)
        }
        TransitUpkeep::Trim { environment, key, oldest } => {
            let on = Target::new(environment, key, Deed::Trim)?;
            let known = known(state, &on)?;
            if state.areas.transit.surplus(environment, key) != Some(*oldest) {
                return Err(Rejection::invalid("the key has no versions that can be trimmed"));
            }
            let terms = Terms { min_decryption: *oldest, min_encryption: *oldest, ..known.terms.clone() };
            let events = [TransitEvent::Configured { on: on.clone(), terms }, TransitEvent::Trimmed { on, oldest: *oldest }];
            Ok((events.map(|event| Event::Area(AreaEvent::Transit(event))).into(), Answer::Done))
        }
    }
}

fn done(event: TransitEvent) -> Decided {
    Ok((vec![Event::Area(AreaEvent::Transit(event))], Answer::Done))
}

/// That the caller may do this with the key, whether it exists or not.
fn permitted(desk: &Desk<'_>, environment: &EnvironmentName, key: &SecretPath, deed: Deed) -> Result<Target, Rejection> {
    let on = Target::new(environment, key, deed)?;
    desk.permit_operation(deed.operation(), environment, on.subject.clone())?;
    Ok(on)
}

/// Whoever brings a key knows it, and reads what others encrypt by it: so may only somebody who could take it out. What it replaces is gone
/// for good.
fn permit_bringing(desk: &Desk<'_>, on: &Target, making: Making) -> Result<(), Rejection> {
    permitted(desk, &on.environment, &on.key, Deed::Backup)?;
    if making == Making::Replaced && known(desk.state, on).is_ok() {
        permitted(desk, &on.environment, &on.key, Deed::Delete)?;
    }
    Ok(())
}

fn known<'a>(state: &'a State, on: &Target) -> Result<&'a Arc<TransitKey>, Rejection> {
    let found = state.areas.transit.key(&on.environment, &on.key);
    found.ok_or_else(|| Rejection::not_found("key", format!("{} in {}", on.key, on.environment)))
}

fn create(state: &State, on: Target, making: Making, terms: &Terms, versions: &[KeyVersion]) -> Decided {
    on.check_new()?;
    let exists = known(state, &on).is_ok();
    if exists && making != Making::Replaced {
        return Err(Rejection::Exists { what: "key".into(), name: format!("{} in {}", on.key, on.environment) });
    }
    if !exists && state.areas.transit.count(&on.environment) >= limits::TRANSIT_KEYS_MAX {
        return Err(Rejection::Limit(format!("{} has reached the limit of {} keys", on.environment, limits::TRANSIT_KEYS_MAX)));
    }
    check_terms(terms)?;
    let is_new = matches!(making, Making::Asked | Making::Needed);
    let numbers: Vec<u32> = versions.iter().map(|version| version.number).collect();
    if numbers.is_empty() || (is_new && numbers != [1]) || !numbers.is_sorted_by(|one, next| one < next) {
        return Err(Rejection::invalid("key versions must start at 1 and be in ascending order"));
    }
    let newest = numbers.last().copied().unwrap_or(0);
    let has_room = newest <= limits::TRANSIT_VERSION_MAX;
    if numbers[0] == 0 || !has_room || terms.min_decryption > newest || terms.min_encryption > newest {
        return Err(Rejection::invalid("the key has no version that could be used"));
    }
    if versions.len() > limits::TRANSIT_VERSIONS_MAX {
        return Err(too_many_versions());
    }
    versions.iter().try_for_each(|version| check_version(state, &on, version))?;
    let versions = versions.iter().cloned().map(Arc::new).collect();
    let gone = exists.then(|| TransitEvent::Deleted { on: on.clone() });
    let events = gone.into_iter().chain([TransitEvent::Created { on, terms: terms.clone(), versions }]);
    Ok((events.map(|event| Event::Area(AreaEvent::Transit(event))).collect(), Answer::Done))
}

fn rotate(state: &State, on: Target, version: &KeyVersion) -> Decided {
    let key = known(state, &on)?;
    if !key.may_rotate() {
        return Err(Rejection::invalid(
            "the key was imported without allow_rotation: import its next version instead of rotating it",
        ));
    }
    check_next(&on, key, version.number)?;
    check_version(state, &on, version)?;
    let version = KeyVersion { created: Stamp(0), ..version.clone() };
    done(TransitEvent::Rotated { on, version: Arc::new(version) })
}

/// That the key has room for another version, and that this is the number of its next one.
fn check_next(on: &Target, key: &TransitKey, number: u32) -> Result<(), Rejection> {
    let newest = key.newest();
    if number != key.next_version() {
        return Err(Rejection::Conflict {
            path: format!("key {}", on.key),
            found: format!("v{newest}"),
            expected: format!("v{}", i64::from(number) - 1),
        });
    }
    if key.versions.len() >= limits::TRANSIT_VERSIONS_MAX {
        return Err(too_many_versions());
    }
    Ok(())
}

fn too_many_versions() -> Rejection {
    Rejection::Limit(format!(
        "a key can have at most {} versions: trim the ones that are no longer needed",
        limits::TRANSIT_VERSIONS_MAX
    ))
}

fn check_version(state: &State, on: &Target, version: &KeyVersion) -> Result<(), Rejection> {
    if version.varying_bytes() > limits::TRANSIT_VERSION_BYTES_MAX {
        return Err(Rejection::Limit(format!("a version of a key is at most {} bytes", limits::TRANSIT_VERSION_BYTES_MAX)));
    }
    check_sealed(&version.sealed, &state.environment(&on.environment)?.about.keys)
}

fn check_terms(terms: &Terms) -> Result<(), Rejection> {
    if terms.convergent && !terms.derived {
        return Err(Rejection::invalid("convergent encryption requires derivation to be enabled"));
    }
    if (terms.derived && !terms.kind.derives()) || (terms.convergent && !terms.kind.is_symmetric()) {
        let kind = terms.kind.word();
        let why = format!("key derivation and convergent encryption not supported for keys of type {kind}");
        return Err(Rejection::invalid(why));
    }
    let sizes = limits::HMAC_KEY_BYTES_MIN..=limits::HMAC_KEY_BYTES_MAX;
    match terms.kind {
        KeyKind::Hmac if !sizes.contains(&terms.size_bytes) => {
            return Err(Rejection::invalid(format!("invalid key_size {}", terms.size_bytes)));
        }
        KeyKind::Hmac => {}
        kind if terms.size_bytes != 0 => {
            return Err(Rejection::invalid(format!("key_size is not valid for algorithm {}", kind.word())));
        }
        _ => {}
    }
    check_period(terms.rotate_every_ms)
}

fn check_period(every_ms: u64) -> Result<(), Rejection> {
    if every_ms == 0 || (limits::TRANSIT_PERIOD_MS_MIN..=limits::ROTATION_MS_MAX).contains(&every_ms) {
        return Ok(());
    }
    Err(Rejection::invalid("auto rotate period must be 0 to disable or at least an hour"))
}

/// The terms after this change. What a refusal says is what clients of Vault know.
fn changed(key: &TransitKey, change: &TermsChange) -> Result<Terms, Rejection> {
    let (mut terms, newest) = (key.terms.clone(), key.newest());
    let refused = |why: String| Err(Rejection::invalid(why));
    if let Some(asked) = change.min_decryption {
        if asked > newest {
            return refused(format!("cannot set min decryption version of {asked}, latest key version is {newest}"));
        }
        terms.min_decryption = asked.max(1);
    }
    if let Some(asked) = change.min_encryption {
        if asked > newest {
            return refused(format!("cannot set min encryption version of {asked}, latest key version is {newest}"));
        }
        terms.min_encryption = asked;
    }
    let (encryption, decryption) = (terms.min_encryption, terms.min_decryption);
    if encryption > 0 && encryption < decryption {
        return refused(format!(
            "cannot set min encryption/decryption values; min encryption version of {encryption} must be greater than or equal to min \
             decryption version of {decryption}"
        ));
    }
    terms.deletion_allowed = change.deletion_allowed.unwrap_or(terms.deletion_allowed);
    terms.exportable |= change.exportable;
    terms.plaintext_backup |= change.plaintext_backup;
    if let Some(every_ms) = change.rotate_every_ms {
        check_period(every_ms)?;
        terms.rotate_every_ms = every_ms;
    }
    if terms != key.terms && terms.min_available > encryption {
        return refused("min encryption version should not be less than min available version".into());
    }
    if terms != key.terms && terms.min_available > decryption {
        return refused("min decryption version should not be less then min available version".into());
    }
    Ok(terms)
}

fn check_trim(terms: &Terms, oldest: u32) -> Result<(), Rejection> {
    let why = if oldest < terms.min_available {
        "minimum available version cannot be decremented"
    } else if terms.min_encryption == 0 {
        "minimum available version cannot be set when minimum encryption version is not set"
    } else if oldest > terms.min_encryption {
        "minimum available version cannot be greater than minmum encryption version"
    } else if oldest > terms.min_decryption {
        "minimum available version cannot be greater than minimum decryption version"
    } else if oldest == 0 {
        "minimum available version should be positive"
    } else {
        return Ok(());
    };
    Err(Rejection::invalid(why))
}

/// The record of a use. The answer names the version that was meant.
fn make_use(state: &State, on: Target, version: u32, texts: u32) -> Decided {
    let key = known(state, &on)?;
    if on.deed.is_export() && !key.terms.exportable {
        let why = if on.deed == Deed::Backup {
            "exporting is disallowed on the policy"
        } else {
            "private key material is not exportable"
        };
        return Err(Rejection::invalid(why));
    }
    if on.deed == Deed::Backup && !key.terms.plaintext_backup {
        return Err(Rejection::invalid("plaintext backup is disallowed on the policy"));
    }
    let version = if version == 0 { key.newest() } else { version };
    let event = Event::Area(AreaEvent::Transit(TransitEvent::Used { on, version, texts }));
    Ok((vec![event], Answer::Versions(vec![u64::from(version)])))
}

fn list(desk: &Desk<'_>, environment: &EnvironmentName, prefix: &str) -> Decided {
    if prefix.len() > limits::TRANSIT_NAME_BYTES_MAX {
        return Err(Rejection::invalid(format!("the name of a key is at most {} bytes", limits::TRANSIT_NAME_BYTES_MAX)));
    }
    desk.state.check_level(Operation::TransitList)?;
    desk.list(environment.clone(), format!("{KEYS}{prefix}"), Operation::TransitList)
}
