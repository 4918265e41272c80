//! Authorizes and decides commands on transit keys.

mod import;

use crate::areas::AreaEvent;
use crate::areas::transit::{
    CreationMode, KEYS, KeyKind, KeyOperation, KeySettings, KeySettingsChange, KeyVersion, Target, TransitCommand, TransitEvent,
    TransitKey, TransitSystemCommand,
};
use crate::decide::secrets::check_sealed;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use std::sync::Arc;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &TransitCommand) -> DecideResult {
    match command {
        TransitCommand::Create { environment, key, creation: origin, terms: settings, versions } => {
            let target = authorize(ctx, environment, key, origin.key_operation())?;
            if matches!(origin, CreationMode::Restored | CreationMode::Replaced) {
                permit_external_key(ctx, &target, *origin)?;
            }
            create(ctx.state, target, *origin, settings, versions)
        }
        TransitCommand::Configure { environment, key, change } => {
            let target = authorize(ctx, environment, key, KeyOperation::Configure)?;
            let settings = updated_settings(find_key(ctx.state, &target)?, change)?;
            done(TransitEvent::Configured { on: target, terms: settings })
        }
        TransitCommand::Rotate { environment, key, version } => {
            let target = authorize(ctx, environment, key, KeyOperation::Rotate)?;
            rotate(ctx.state, target, version)
        }
        TransitCommand::Trim { environment, key, oldest } => {
            let target = authorize(ctx, environment, key, KeyOperation::Trim)?;
            check_trim(&find_key(ctx.state, &target)?.settings, *oldest)?;
            done(TransitEvent::Trimmed { on: target, oldest: *oldest })
        }
        TransitCommand::Delete { environment, key, even_so: force } => {
            let target = authorize(ctx, environment, key, KeyOperation::Delete)?;
            if !find_key(ctx.state, &target)?.settings.deletion_allowed && !force {
                return Err(Rejection::invalid("deletion is not allowed for this key"));
            }
            done(TransitEvent::Deleted { on: target })
        }
        TransitCommand::Use { environment, key, operation, version, texts } => {
            if !operation.is_use() {
                return Err(Rejection::invalid("this operation changes the key and must be sent as a separate request"));
            }
            let target = authorize(ctx, environment, key, *operation)?;
            record_use(ctx.state, target, *version, *texts)
        }
        TransitCommand::List { environment, prefix } => list(ctx, environment, prefix),
        TransitCommand::Import { environment, key, terms: settings, version, imported: import } => {
            let target = import::permit(ctx, environment, key, KeyOperation::Import)?;
            import::import(ctx, target, settings, version, import)
        }
        TransitCommand::ImportVersion { environment, key, version, is_public } => {
            let target = import::permit(ctx, environment, key, KeyOperation::ImportVersion)?;
            import::import_version(ctx, target, version, *is_public)
        }
    }
}

pub(super) fn system_command(state: &State, context: &Context, system_command: &TransitSystemCommand) -> DecideResult {
    match system_command {
        TransitSystemCommand::Keep { environment, key, versions } => {
            let target = Target::new(environment, key, KeyOperation::Keep)?;
            let existing = find_key(state, &target)?;
            let keys = &state.environment(environment)?.metadata.keys;
            // Skips versions that were deleted or already re-encrypted.
            let is_renewal = |number: u32, seal: &crate::sealed::SealRef| {
                existing.versions.get(&number).is_some_and(|version| version.sealed.seal.is_rewrapped_as(seal))
            };
            let versions: Vec<_> =
                versions.iter().filter(|(number, sealed)| is_renewal(*number, &sealed.seal)).cloned().collect();
            versions.iter().try_for_each(|(_, sealed)| check_sealed(sealed, keys))?;
            if versions.is_empty() {
                return Err(Rejection::invalid("the key's versions changed while they were being re-encrypted"));
            }
            done(TransitEvent::Kept { on: target, versions })
        }
        TransitSystemCommand::Rotate { environment, key, version } => {
            let target = Target::new(environment, key, KeyOperation::Rotate)?;
            find_key(state, &target)?;
            if state.areas.transit.rotation_due(environment, key).is_none_or(|due| due > context.stamp) {
                return Err(Rejection::invalid("the key is not due for rotation yet"));
            }
            rotate(state, target, version)
        }
        TransitSystemCommand::Trim { environment, key, oldest } => {
            let target = Target::new(environment, key, KeyOperation::Trim)?;
            let existing = find_key(state, &target)?;
            if state.areas.transit.trim_point(environment, key) != Some(*oldest) {
                return Err(Rejection::invalid("the key has no versions that can be trimmed"));
            }
            let settings = KeySettings { min_decryption: *oldest, min_encryption: *oldest, ..existing.settings.clone() };
            let events = [
                TransitEvent::Configured { on: target.clone(), terms: settings },
                TransitEvent::Trimmed { on: target, oldest: *oldest },
            ];
            Ok((events.map(|event| Event::Area(AreaEvent::Transit(event))).into(), CommandReply::Done))
        }
    }
}

fn done(event: TransitEvent) -> DecideResult {
    Ok((vec![Event::Area(AreaEvent::Transit(event))], CommandReply::Done))
}

/// Authorizes an operation on a key, whether or not the key exists.
fn authorize(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    key: &SecretPath,
    operation: KeyOperation,
) -> Result<Target, Rejection> {
    let target = Target::new(environment, key, operation)?;
    ctx.permit_operation(operation.operation(), environment, target.subject.clone())?;
    Ok(target)
}

/// A caller who supplies key material can decrypt what others encrypt with it, so they need the backup permission. Replacing a
/// key destroys it, so that also needs the delete permission.
fn permit_external_key(ctx: &RequestContext<'_>, target: &Target, origin: CreationMode) -> Result<(), Rejection> {
    authorize(ctx, &target.environment, &target.key, KeyOperation::Backup)?;
    if origin == CreationMode::Replaced && find_key(ctx.state, target).is_ok() {
        authorize(ctx, &target.environment, &target.key, KeyOperation::Delete)?;
    }
    Ok(())
}

fn find_key<'a>(state: &'a State, target: &Target) -> Result<&'a Arc<TransitKey>, Rejection> {
    let found = state.areas.transit.key(&target.environment, &target.key);
    found.ok_or_else(|| Rejection::missing(ObjectKind::Key, format!("{} in {}", target.key, target.environment)))
}

fn create(state: &State, target: Target, origin: CreationMode, settings: &KeySettings, versions: &[KeyVersion]) -> DecideResult {
    target.check_new()?;
    let exists = find_key(state, &target).is_ok();
    if exists && origin != CreationMode::Replaced {
        return Err(Rejection::existing(ObjectKind::Key, format!("{} in {}", target.key, target.environment)));
    }
    if !exists && state.areas.transit.count(&target.environment) >= limits::TRANSIT_KEYS_MAX {
        return Err(Rejection::Limit(format!(
            "{} has reached the limit of {} keys",
            target.environment,
            limits::TRANSIT_KEYS_MAX
        )));
    }
    check_settings(settings)?;
    let is_new = matches!(origin, CreationMode::Asked | CreationMode::Needed);
    let numbers: Vec<u32> = versions.iter().map(|version| version.number).collect();
    if numbers.is_empty() || (is_new && numbers != [1]) || !numbers.is_sorted_by(|one, next| one < next) {
        return Err(Rejection::invalid("key versions must start at 1 and be in ascending order"));
    }
    let newest = numbers.last().copied().unwrap_or(0);
    let is_in_range = newest <= limits::TRANSIT_VERSION_MAX;
    if numbers[0] == 0 || !is_in_range || settings.min_decryption > newest || settings.min_encryption > newest {
        return Err(Rejection::invalid("the key has no version that could be used"));
    }
    if versions.len() > limits::TRANSIT_VERSIONS_MAX {
        return Err(too_many_versions());
    }
    versions.iter().try_for_each(|version| check_version(state, &target, version))?;
    let versions = versions.iter().cloned().map(Arc::new).collect();
    let deleted = exists.then(|| TransitEvent::Deleted { on: target.clone() });
    let events = deleted.into_iter().chain([TransitEvent::Created { on: target, terms: settings.clone(), versions }]);
    Ok((events.map(|event| Event::Area(AreaEvent::Transit(event))).collect(), CommandReply::Done))
}

fn rotate(state: &State, target: Target, version: &KeyVersion) -> DecideResult {
    let key = find_key(state, &target)?;
    if !key.may_rotate() {
        return Err(Rejection::invalid(
            "the key was imported without allow_rotation: import its next version instead of rotating it",
        ));
    }
    check_next_version(&target, key, version.number)?;
    check_version(state, &target, version)?;
    let version = KeyVersion { created: Stamp(0), ..version.clone() };
    done(TransitEvent::Rotated { on: target, version: Arc::new(version) })
}

/// Checks that `number` is the key's next version, and that the version limit is not reached.
fn check_next_version(target: &Target, key: &TransitKey, number: u32) -> Result<(), Rejection> {
    let newest = key.newest();
    if number != key.next_version() {
        return Err(Rejection::outdated(format!("key {}", target.key), newest.into(), u64::from(number).saturating_sub(1)));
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

fn check_version(state: &State, target: &Target, version: &KeyVersion) -> Result<(), Rejection> {
    if version.varying_bytes() > limits::TRANSIT_VERSION_BYTES_MAX {
        return Err(Rejection::Limit(format!("a version of a key is at most {} bytes", limits::TRANSIT_VERSION_BYTES_MAX)));
    }
    check_sealed(&version.sealed, &state.environment(&target.environment)?.metadata.keys)
}

fn check_settings(settings: &KeySettings) -> Result<(), Rejection> {
    if settings.convergent && !settings.derived {
        return Err(Rejection::invalid("convergent encryption requires derivation to be enabled"));
    }
    if (settings.derived && !settings.kind.derives()) || (settings.convergent && !settings.kind.is_symmetric()) {
        let kind = settings.kind.word();
        let why = format!("key derivation and convergent encryption not supported for keys of type {kind}");
        return Err(Rejection::invalid(why));
    }
    let sizes = limits::HMAC_KEY_BYTES_MIN..=limits::HMAC_KEY_BYTES_MAX;
    match settings.kind {
        KeyKind::Hmac if !sizes.contains(&settings.size_bytes) => {
            return Err(Rejection::invalid(format!("invalid key_size {}", settings.size_bytes)));
        }
        KeyKind::Hmac => {}
        kind if settings.size_bytes != 0 => {
            return Err(Rejection::invalid(format!("key_size is not valid for algorithm {}", kind.word())));
        }
        _ => {}
    }
    check_period(settings.rotate_every_ms)
}

fn check_period(every_ms: u64) -> Result<(), Rejection> {
    if every_ms == 0 || (limits::TRANSIT_PERIOD_MS_MIN..=limits::ROTATION_MS_MAX).contains(&every_ms) {
        return Ok(());
    }
    Err(Rejection::invalid("auto rotate period must be 0 to disable or at least an hour"))
}

/// Returns the key's settings after this change. The error messages match Vault's.
fn updated_settings(key: &TransitKey, change: &KeySettingsChange) -> Result<KeySettings, Rejection> {
    let mut settings = key.settings.clone();
    let newest = key.newest();
    let refused = |why: String| Err(Rejection::invalid(why));
    if let Some(requested) = change.min_decryption {
        if requested > newest {
            return refused(format!("cannot set min decryption version of {requested}, latest key version is {newest}"));
        }
        settings.min_decryption = requested.max(1);
    }
    if let Some(requested) = change.min_encryption {
        if requested > newest {
            return refused(format!("cannot set min encryption version of {requested}, latest key version is {newest}"));
        }
        settings.min_encryption = requested;
    }
    let encryption = settings.min_encryption;
    let decryption = settings.min_decryption;
    if encryption > 0 && encryption < decryption {
        return refused(format!(
            "cannot set min encryption/decryption values; min encryption version of {encryption} must be greater than or equal to min \
             decryption version of {decryption}"
        ));
    }
    settings.deletion_allowed = change.deletion_allowed.unwrap_or(settings.deletion_allowed);
    settings.exportable |= change.exportable;
    settings.plaintext_backup |= change.plaintext_backup;
    if let Some(every_ms) = change.rotate_every_ms {
        check_period(every_ms)?;
        settings.rotate_every_ms = every_ms;
    }
    if settings != key.settings && settings.min_available > encryption {
        return refused("min encryption version should not be less than min available version".into());
    }
    if settings != key.settings && settings.min_available > decryption {
        return refused("min decryption version should not be less then min available version".into());
    }
    Ok(settings)
}

fn check_trim(settings: &KeySettings, oldest: u32) -> Result<(), Rejection> {
    let why = if oldest < settings.min_available {
        "minimum available version cannot be decremented"
    } else if settings.min_encryption == 0 {
        "minimum available version cannot be set when minimum encryption version is not set"
    } else if oldest > settings.min_encryption {
        "minimum available version cannot be greater than minmum encryption version"
    } else if oldest > settings.min_decryption {
        "minimum available version cannot be greater than minimum decryption version"
    } else if oldest == 0 {
        "minimum available version should be positive"
    } else {
        return Ok(());
    };
    Err(Rejection::invalid(why))
}

/// Records a use of the key, and replies with the resolved version (0 selects the newest).
fn record_use(state: &State, target: Target, version: u32, texts: u32) -> DecideResult {
    let key = find_key(state, &target)?;
    if target.deed.is_export() && !key.settings.exportable {
        let why = if target.deed == KeyOperation::Backup {
            "exporting is disallowed on the policy"
        } else {
            "private key material is not exportable"
        };
        return Err(Rejection::invalid(why));
    }
    if target.deed == KeyOperation::Backup && !key.settings.plaintext_backup {
        return Err(Rejection::invalid("plaintext backup is disallowed on the policy"));
    }
    let version = if version == 0 { key.newest() } else { version };
    let event = Event::Area(AreaEvent::Transit(TransitEvent::Used { on: target, version, texts }));
    Ok((vec![event], CommandReply::Versions(vec![u64::from(version)])))
}

fn list(ctx: &RequestContext<'_>, environment: &EnvironmentName, prefix: &str) -> DecideResult {
    if prefix.len() > limits::TRANSIT_NAME_BYTES_MAX {
        return Err(Rejection::invalid(format!("the name of a key is at most {} bytes", limits::TRANSIT_NAME_BYTES_MAX)));
    }
    ctx.list(environment.clone(), format!("{KEYS}{prefix}"), Operation::TransitList)
}
