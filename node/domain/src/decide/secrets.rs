//! Decides commands on secrets: read, write, roll back, copy, move, delete and destroy.

use super::areas::protection::ReadBudget;
use super::guard::Incoming;
use super::guard::inspection::Inspection;
use super::{CommandReply, DecideResult, Readable, RequestContext};
use crate::command::{Expectation, Selection};
use crate::event::{Cause, Event};
use crate::ids::{EnvironmentName, SecretId, SecretPath, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Reason, Rejection, RejectionKind};
use crate::rotation::RotationEvent;
use crate::sealed::{Sealed, StoredValueCheck};
use crate::secret::{MetadataPatch, Secret, SecretMetadata, Version, VersionState};
use crate::state::{Environment, Permit};
use std::sync::Arc;

impl RequestContext<'_> {
    pub(super) fn put(
        &self,
        environment: EnvironmentName,
        path: SecretPath,
        sealed: Sealed,
        expect: Option<Expectation>,
        metadata: MetadataPatch,
        patch: bool,
    ) -> DecideResult {
        let cause = if patch { Cause::Patch } else { Cause::Put };
        let permit =
            if patch { self.permit(Capability::Update, &environment, path)? } else { self.permit_put(&environment, path)? };
        let path = permit.subject;
        if patch && !matches!(expect, Some(Expectation::Version(_))) {
            return Err(Rejection::invalid("a patch must specify the version that it is based on"));
        }
        let existing = self.state.environment(&environment)?.secrets.get(&path);
        check_expectation(&path, existing, expect)?;
        let merged = if patch {
            let secret = existing.ok_or_else(|| Rejection::missing(ObjectKind::Secret, &path))?;
            Some((secret, secret.readable(None)?.number))
        } else {
            None
        };
        let metadata = metadata.normalized()?;
        let read = match merged {
            Some((secret, version)) => {
                let kind = metadata.kind.unwrap_or(secret.about.kind);
                self.inspect(&Inspection { environment: &environment, secret, version, to: &path, kind })?
            }
            None => None,
        };
        let event_index = usize::from(read.is_some());
        let (added, reply) =
            self.add_version(NewVersion { environment, path, existing, sealed, metadata, cause, event_index })?;
        Ok((read.into_iter().chain(added).collect(), reply))
    }

    /// Requires `update` to overwrite a secret, and `create` otherwise. A caller with neither gets the same error whether or not
    /// the secret exists.
    pub(super) fn permit_write(&self, environment: &EnvironmentName, path: SecretPath) -> Result<Permit<SecretPath>, Rejection> {
        let exists = self.state.environments.get(environment).is_some_and(|env| env.secrets.contains_key(&path));
        let permit = |capability| self.permit(capability, environment, path.clone());
        let needed = permit(if exists { Capability::Update } else { Capability::Create });
        if needed.is_ok() {
            return needed;
        }
        let (update, create) = if exists { (needed, permit(Capability::Create)) } else { (permit(Capability::Update), needed) };
        match (update, create) {
            (Err(update), Err(create)) if update.kind() == RejectionKind::Denied && create.kind() == RejectionKind::Denied => {
                Err(update.with_access(|access| access.capability = "write".into()))
            }
            (update, _) if exists => update,
            (_, create) => create,
        }
    }

    /// Validates a new version, and returns the event that adds it.
    pub(crate) fn add_version(&self, new: NewVersion<'_>) -> DecideResult {
        let NewVersion { environment, path, existing, mut sealed, metadata, cause, event_index } = new;
        let env = self.state.environment(&environment)?;
        self.permit_target_value(&environment, &path, existing.map(|secret| &**secret))?;
        check_sealed(&sealed, &env.metadata.keys)?;
        let version = env.next_version(&path);
        let mut after = existing.map_or_else(SecretMetadata::default, |secret| SecretMetadata::clone(&secret.about));
        after.apply(&metadata);
        self.check_mount(&environment, &path, existing, &after)?;
        self.check_auth_mount(&environment, &path, existing.map(|secret| &**secret), &after)?;
        self.permit_mount_retention(&environment, path.as_str(), Some(&after))?;
        let metadata = match existing {
            Some(secret) => self.permit_metadata_change(&environment, secret, metadata, &after)?,
            None => {
                self.permit_first_metadata(&environment, &path, &after)?;
                metadata
            }
        };
        let metadata = self.with_writers(&environment, &path, existing, &cause, metadata);
        let expires = after.expiry(self.context.stamp);
        let checked = sealed.checked.take();
        let alert = self.state.check_value_rules(
            self.token.principal.as_str(),
            &Incoming {
                environment: &environment,
                path: &path,
                kind: after.kind,
                checked: checked.as_deref(),
                reuse: sealed.reuse.whole(),
                created: self.context.stamp,
                expires,
            },
        )?;
        let secret = existing.map(|secret| &**secret);
        let own_stamp = Stamp(self.context.stamp.0 + event_index as u64);
        let origin = self.origin(&environment, secret, &sealed.reuse, &cause);
        sealed.reuse = sealed.reuse.with_origin(origin);
        let oldest_kept = self.oldest_kept(&environment, secret, version, after.versions_kept(), own_stamp);
        let event = Event::SecretVersionAdded {
            secret: existing.map_or(SecretId(self.seq(event_index).0), |secret| secret.id),
            oldest_kept,
            environment,
            path,
            version,
            sealed,
            expires,
            about: metadata,
            cause,
        };
        Ok((std::iter::once(event).chain(alert).collect(), CommandReply::Written { version, expires }))
    }

    pub(super) fn read(&self, environment: EnvironmentName, path: SecretPath, version: Option<u64>) -> DecideResult {
        let (event, readable) = self.read_one(environment, path, version, 0)?;
        let mut events = vec![event];
        self.record_first_reads(&mut events);
        Ok((events, CommandReply::Readable(vec![Ok(readable)])))
    }

    pub(super) fn read_many(&self, environment: EnvironmentName, items: Vec<(SecretPath, Option<u64>)>) -> DecideResult {
        if items.is_empty() || items.len() > limits::READ_MANY_MAX {
            return Err(Rejection::invalid(format!("a request can read 1 to {} secrets", limits::READ_MANY_MAX)));
        }
        let mut events = Vec::with_capacity(items.len());
        let mut results = Vec::with_capacity(items.len());
        let mut budget = ReadBudget::new(self.state, self.token, self.context.stamp);
        for (path, version) in items {
            let subject = path.to_string();
            let read = self.read_one(environment.clone(), path, version, events.len());
            match read.and_then(|read| budget.charge(&read.0).map(|()| read)) {
                Ok((event, readable)) => {
                    events.push(event);
                    results.push(Ok(readable));
                }
                Err(rejection) => {
                    let environment = environment.to_string();
                    let rejection = rejection.sanitize();
                    events.push(Event::Refused {
                        operation: Operation::SecretRead,
                        environment,
                        subject,
                        rejection: rejection.clone(),
                    });
                    results.push(Err(rejection));
                }
            }
        }
        self.record_first_reads(&mut events);
        Ok((events, CommandReply::Readable(results)))
    }

    /// Adds a `FirstRead` event for each read that a rotation schedule is waiting for.
    fn record_first_reads(&self, events: &mut Vec<Event>) {
        let first = |event: &Event| {
            let Event::SecretRead { environment, path, secret, version } = event else { return None };
            let found = self.state.environments.get(environment)?.secrets.get(path)?;
            let is_awaited = self.state.rotation.environment(environment).awaits_read(found, *version);
            let environment = environment.clone();
            let path = path.clone();
            is_awaited.then(|| RotationEvent::FirstRead { environment, path, secret: *secret, version: *version })
        };
        let mut reads: Vec<RotationEvent> = events.iter().filter_map(first).collect();
        reads.dedup();
        events.extend(reads.into_iter().map(Event::Rotation));
    }

    pub(super) fn read_one(
        &self,
        environment: EnvironmentName,
        path: SecretPath,
        version: Option<u64>,
        event_index: usize,
    ) -> Result<(Event, Readable), Rejection> {
        let admitted = self.gate().admit(&environment, &path)?;
        let version = self.state.served_version(&environment, admitted.secret, version, self.context.stamp)?;
        Ok(admitted.disclose(version, self.seq(event_index)))
    }

    pub(super) fn set_metadata(
        &self,
        environment: EnvironmentName,
        path: SecretPath,
        metadata: MetadataPatch,
        value_check: Option<&StoredValueCheck>,
    ) -> DecideResult {
        let path = self.permit(Capability::Metadata, &environment, path)?.subject;
        let secret = self.state.environment(&environment)?.secret(&path)?;
        if metadata.is_empty() {
            return Err(Rejection::invalid("name at least one thing to change"));
        }
        let metadata = metadata.normalized()?;
        let mut after = SecretMetadata::clone(&secret.about);
        after.apply(&metadata);
        self.check_mount(&environment, &path, Some(secret), &after)?;
        self.check_auth_mount(&environment, &path, Some(secret), &after)?;
        let metadata = self.permit_setting_metadata(&environment, secret, metadata)?;
        self.permit_retention(&environment, secret, &after, 0)?;
        self.permit_mount_retention(&environment, path.as_str(), Some(&after))?;
        self.permit_rescheduling(&environment, secret, &after)?;
        let (read, alert) = match metadata.kind.filter(|kind| *kind != secret.about.kind) {
            Some(kind) => self.check_stored_value(&environment, &path, kind, secret, value_check)?,
            None => (None, None),
        };
        let event = Event::SecretMetadataChanged { environment, secret: secret.id, path, about: metadata };
        Ok((read.into_iter().chain([event]).chain(alert).collect(), CommandReply::Done))
    }

    pub(super) fn history(&self, environment: EnvironmentName, path: SecretPath) -> DecideResult {
        let path = self.permit(Capability::List, &environment, path)?.subject;
        self.state.environment(&environment)?.secret(&path)?;
        let subject = path.to_string();
        Ok((
            vec![Event::Observed { operation: Operation::SecretHistory, environment: Some(environment), subject }],
            CommandReply::Done,
        ))
    }

    pub(super) fn rollback(
        &self,
        environment: EnvironmentName,
        path: SecretPath,
        to: u64,
        sealed: Sealed,
        expect: Option<Expectation>,
    ) -> DecideResult {
        let path = self.permit(Capability::Update, &environment, path)?.subject;
        let env = self.state.environment(&environment)?;
        let secret = env.secret(&path)?;
        check_expectation(&path, Some(secret), expect)?;
        let source = secret.readable(Some(to))?;
        check_same_value(&path, source, &sealed)?;
        let kind = secret.about.kind;
        let read = self.inspect(&Inspection { environment: &environment, secret, version: to, to: &path, kind })?;
        let metadata = MetadataPatch::default();
        let cause = Cause::Rollback { to };
        let at = usize::from(read.is_some());
        let existing = Some(secret);
        let (added, reply) =
            self.add_version(NewVersion { environment, existing, path, sealed, metadata, cause, event_index: at })?;
        Ok((read.into_iter().chain(added).collect(), reply))
    }

    pub(super) fn copy(
        &self,
        environment: EnvironmentName,
        from: SecretPath,
        to: SecretPath,
        sealed: Sealed,
        expect: Option<Expectation>,
    ) -> DecideResult {
        let from = self.permit(Capability::Read, &environment, from)?.subject;
        let to = self.permit_write(&environment, to)?.subject;
        let env = self.state.environment(&environment)?;
        let source = env.secret(&from)?;
        let newest = source.readable(None)?;
        check_not_expired(source, newest, self.context.stamp)?;
        check_same_value(&from, newest, &sealed)?;
        let existing = env.secrets.get(&to);
        check_expectation(&to, existing, Some(expect.unwrap_or(Expectation::Absent)))?;
        let metadata = MetadataPatch::from_metadata(&source.about);
        // A copy is recorded as a read of its source.
        let read = self.gate().admit(&environment, &from)?.record(newest.number);
        let cause = Cause::Copy { from, version: newest.number };
        let (mut events, reply) =
            self.add_version(NewVersion { environment, existing, path: to, sealed, metadata, cause, event_index: 1 })?;
        events.insert(0, read);
        Ok((events, reply))
    }

    pub(super) fn rename(
        &self,
        environment: EnvironmentName,
        from: SecretPath,
        to: SecretPath,
        value_check: Option<&StoredValueCheck>,
    ) -> DecideResult {
        let from = self.permit(Capability::Delete, &environment, from)?.subject;
        // Without `read`, a caller could move the secret to a path that they may read.
        let from = self.permit(Capability::Read, &environment, from)?.subject;
        let to = self.permit(Capability::Create, &environment, to)?.subject;
        [&from, &to].into_iter().try_for_each(|path| self.check_setting_transfer(&environment, path))?;
        self.check_move_protection(&environment, &from, &to)?;
        let env = self.state.environment(&environment)?;
        let secret = env.secret(&from)?;
        if env.secrets.contains_key(&to) {
            return Err(Rejection::existing(ObjectKind::Secret, to));
        }
        self.permit_target_value(&environment, &to, None)?;
        self.check_movable(&environment, secret, &to)?;
        check_move_target(env, secret, &to)?;
        let (read, alert) = self.check_stored_value(&environment, &to, secret.about.kind, secret, value_check)?;
        let reply = CommandReply::Versions(vec![secret.newest]);
        let event = Event::SecretRenamed { environment, secret: secret.id, from, to };
        Ok((read.into_iter().chain([event]).chain(alert).collect(), reply))
    }

    pub(super) fn delete(&self, environment: EnvironmentName, path: SecretPath, versions: &Selection) -> DecideResult {
        let (path, secret) = self.secret_to_change(Capability::Delete, &environment, path)?;
        let versions = select(secret, versions, VersionState::Live)?;
        let event = Event::SecretVersionsDeleted { environment, path, secret: secret.id, versions: versions.clone() };
        Ok((vec![event], CommandReply::Versions(versions)))
    }

    pub(super) fn undelete(&self, environment: EnvironmentName, path: SecretPath, versions: &Selection) -> DecideResult {
        let (path, secret) = self.secret_to_change(Capability::Delete, &environment, path)?;
        self.check_setting_transfer(&environment, &path)?;
        let versions = select(secret, versions, VersionState::Deleted)?;
        let event = Event::SecretVersionsUndeleted { environment, path, secret: secret.id, versions: versions.clone() };
        Ok((vec![event], CommandReply::Versions(versions)))
    }

    pub(super) fn destroy(&self, environment: EnvironmentName, path: SecretPath, versions: &Selection) -> DecideResult {
        let (path, secret) = self.secret_to_change(Capability::Destroy, &environment, path)?;
        let versions = select_any(secret, versions)?;
        let event = Event::SecretVersionsDestroyed { environment, path, secret: secret.id, versions: versions.clone() };
        Ok((vec![event], CommandReply::Versions(versions)))
    }

    fn secret_to_change(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        path: SecretPath,
    ) -> Result<(SecretPath, &Arc<Secret>), Rejection> {
        let path = self.permit(capability, environment, path)?.subject;
        let secret = self.state.environment(environment)?.secret(&path)?;
        Ok((path, secret))
    }
}

/// Version numbers at a path never decrease, so that a conditional write or approval for v3 cannot match the v3 of another
/// secret.
fn check_move_target(env: &Environment, secret: &Secret, to: &SecretPath) -> Result<(), Rejection> {
    let before = env.tombstones_at(to).find(|former| former.secret != secret.id && former.newest >= secret.newest);
    if let Some(former) = before {
        return Err(Rejection::Conflict {
            path: secret.path.to_string(),
            found: format!("v{}", secret.newest),
            expected: format!("above v{}, the last version that {to} had: copy it there instead", former.newest),
        });
    }
    if env.vacated.len() >= limits::VACATED_PATHS_MAX && !env.vacated.contains_key(to) {
        return Err(Rejection::Limit(format!(
            "the limit of {} paths that secrets were moved away from is reached: copy and delete instead, or reuse one of those \
             paths",
            limits::VACATED_PATHS_MAX
        )));
    }
    Ok(())
}

/// A version about to be added.
pub(crate) struct NewVersion<'a> {
    pub(crate) environment: EnvironmentName,
    pub(crate) path: SecretPath,
    pub(crate) existing: Option<&'a Arc<Secret>>,
    pub(crate) sealed: Sealed,
    pub(crate) metadata: MetadataPatch,
    pub(crate) cause: Cause,
    /// The index of its event within the decision.
    pub(crate) event_index: usize,
}

pub(crate) fn check_not_expired(secret: &Secret, version: &Version, now: Stamp) -> Result<(), Rejection> {
    match secret.expires_at(version).filter(|end| *end <= now) {
        Some(end) => {
            Err(Reason::VersionExpired { path: secret.path.to_string(), version: version.number, expired_ms: end.as_ms() }.into())
        }
        None => Ok(()),
    }
}

pub(super) fn check_expectation(
    path: &SecretPath,
    existing: Option<&Arc<Secret>>,
    expect: Option<Expectation>,
) -> Result<(), Rejection> {
    let newest = existing.map_or(0, |secret| secret.newest);
    let (met, expected) = match expect {
        None => return Ok(()),
        Some(Expectation::Absent) => (existing.is_none_or(|secret| secret.live().is_none()), 0),
        Some(Expectation::Version(expected)) => (newest == expected, expected),
    };
    if met { Ok(()) } else { Err(Rejection::conflict(path, newest, expected)) }
}

/// Validates an encrypted value. Any key version that the environment still has is accepted, because nodes learn of a new one
/// with a delay.
pub(super) fn check_sealed(sealed: &Sealed, keys: &[(u32, bytes::Bytes)]) -> Result<(), Rejection> {
    if sealed.seal.size_bytes as usize > limits::VALUE_BYTES_MAX || sealed.payload_bytes() > limits::SEALED_BYTES_MAX {
        return Err(Rejection::Limit(format!("a value can be at most {} bytes", limits::VALUE_BYTES_MAX)));
    }
    if !sealed.is_intact() {
        return Err(Rejection::invalid("the encrypted value is truncated"));
    }
    if !keys.iter().any(|(version, _)| *version == sealed.seal.key_version) {
        return Err(Rejection::invalid("the value is encrypted with a key that the environment does not have"));
    }
    Ok(())
}

/// Checks that ciphertext which the API layer read from its local state is still the intended version. The value id identifies
/// the plaintext, even after its data key was rewrapped.
fn check_same_value(path: &SecretPath, version: &Version, sealed: &Sealed) -> Result<(), Rejection> {
    let stored = &version.seal;
    let given = &sealed.seal;
    if (stored.value_id, stored.size_bytes, stored.structured) == (given.value_id, given.size_bytes, given.structured) {
        return Ok(());
    }
    Err(Rejection::Conflict {
        path: path.to_string(),
        found: format!("v{}", version.number),
        expected: "the version that this change started from".into(),
    })
}

fn select(secret: &Secret, selection: &Selection, wanted: VersionState) -> Result<Vec<u64>, Rejection> {
    let is_wanted = |number: &u64| secret.version(*number).is_some_and(|version| version.state == wanted);
    let numbers = version_numbers(secret, selection)?;
    let all = *selection == Selection::All;
    let chosen: Vec<u64> = numbers.iter().copied().filter(is_wanted).collect();
    if chosen.is_empty() || (!all && chosen.len() != numbers.len()) {
        let mismatch = numbers.iter().rev().find(|number| !is_wanted(number)).and_then(|number| secret.version(*number));
        let found =
            mismatch.map_or_else(|| "no version".to_owned(), |version| format!("v{} ({})", version.number, version.state.word()));
        return Err(Rejection::Conflict { path: secret.path.to_string(), found, expected: wanted.word().into() });
    }
    Ok(chosen)
}

fn select_any(secret: &Secret, selection: &Selection) -> Result<Vec<u64>, Rejection> {
    let numbers: Vec<u64> = version_numbers(secret, selection)?
        .into_iter()
        .filter(|number| secret.version(*number).is_some_and(|version| version.state != VersionState::Destroyed))
        .collect();
    if numbers.is_empty() {
        return Err(Rejection::Conflict {
            path: secret.path.to_string(),
            found: "destroyed".into(),
            expected: "a version with a value".into(),
        });
    }
    Ok(numbers)
}

fn version_numbers(secret: &Secret, selection: &Selection) -> Result<Vec<u64>, Rejection> {
    let mut numbers = match selection {
        Selection::These(none) if none.is_empty() => return Err(Rejection::invalid("name at least one version")),
        Selection::Newest => vec![secret.newest],
        Selection::All => secret.versions.iter().map(|version| version.number).collect(),
        Selection::These(numbers) => numbers.clone(),
    };
    numbers.sort_unstable();
    numbers.dedup();
    match numbers.iter().find(|number| secret.version(**number).is_none()) {
        Some(missing) => Err(Rejection::missing(ObjectKind::Version, format!("{} v{missing}", secret.path))),
        None => Ok(numbers),
    }
}
