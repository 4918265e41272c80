//! Secrets: reading, writing, hiding, destroying.

use super::areas::protection::ReadBudget;
use super::guard::Incoming;
use super::guard::inspection::Look;
use super::{Answer, Decided, Desk, Readable};
use crate::command::{Expectation, Selection};
use crate::event::{Cause, Event};
use crate::ids::{EnvironmentName, SecretId, SecretPath, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::rotation::RotationEvent;
use crate::sealed::{Held, Sealed};
use crate::secret::{About, AboutChange, Secret, Version, VersionState};
use crate::state::{Environment, Permit};
use std::sync::Arc;

impl Desk<'_> {
    pub(super) fn put(
        &self,
        environment: EnvironmentName,
        path: SecretPath,
        sealed: Sealed,
        expect: Option<Expectation>,
        about: AboutChange,
        patch: bool,
    ) -> Decided {
        let cause = if patch { Cause::Patch } else { Cause::Put };
        let permit =
            if patch { self.permit(Capability::Update, &environment, path)? } else { self.permit_write(&environment, path)? };
        let path = permit.subject;
        if patch && !matches!(expect, Some(Expectation::Version(_))) {
            return Err(Rejection::invalid("a patch must specify the version that it is based on"));
        }
        let existing = self.state.environment(&environment)?.secrets.get(&path);
        check_expectation(&path, existing, expect)?;
        let merged = if patch {
            let secret = existing.ok_or_else(|| Rejection::not_found("secret", &path))?;
            Some((secret, secret.readable(None)?.number))
        } else {
            None
        };
        let about = about.normalized()?;
        let read = match merged {
            Some((secret, version)) => {
                let kind = about.kind.unwrap_or(secret.about.kind);
                self.look(&Look { environment: &environment, secret, version, to: &path, kind })?
            }
            None => None,
        };
        let at = usize::from(read.is_some());
        let (added, answer) = self.added(Adding { environment, path, existing, sealed, about, cause, at })?;
        Ok((read.into_iter().chain(added).collect(), answer))
    }

    /// Writing over a secret needs `update`; anything else needs `create`. Whoever may do neither is not told which it was: his
    /// refusal is the same whether something stands there or not.
    pub(super) fn permit_write(&self, environment: &EnvironmentName, path: SecretPath) -> Result<Permit<SecretPath>, Rejection> {
        let exists = self.state.environments.get(environment).is_some_and(|home| home.secrets.contains_key(&path));
        let permit = |capability| self.permit(capability, environment, path.clone());
        let needed = permit(if exists { Capability::Update } else { Capability::Create });
        if needed.is_ok() {
            return needed;
        }
        let (update, create) = if exists { (needed, permit(Capability::Create)) } else { (permit(Capability::Update), needed) };
        match (update, create) {
            (Err(Rejection::Denied { principal, subject, environment, why, .. }), Err(Rejection::Denied { .. })) => {
                Err(Rejection::Denied { principal, capability: "write".into(), subject, environment, why })
            }
            (update, _) if exists => update,
            (_, create) => create,
        }
    }

    /// The event that adds the next version of a secret.
    pub(crate) fn added(&self, adding: Adding<'_>) -> Decided {
        let Adding { environment, path, existing, mut sealed, about, cause, at } = adding;
        let home = self.state.environment(&environment)?;
        self.permit_giving(&environment, &path, existing.map(|secret| &**secret))?;
        check_sealed(&sealed, &home.about.keys)?;
        let version = home.next_version(&path);
        let mut after = existing.map_or_else(About::default, |secret| About::clone(&secret.about));
        after.change(&about);
        self.check_mount(&environment, &path, existing, &after)?;
        self.check_login_mount((&environment, &path), existing.map(|secret| &**secret), &after)?;
        self.permit_keeping_in_mount(&environment, path.as_str(), Some(&after))?;
        let about = match existing {
            Some(secret) => self.permit_describing(&environment, secret, about, &after)?,
            None => {
                self.permit_first_metadata(&environment, &path, &after)?;
                about
            }
        };
        let about = self.with_writers((&environment, &path), existing, &cause, about);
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
        let (secret, own_stamp) = (existing.map(|secret| &**secret), Stamp(self.context.stamp.0 + at as u64));
        let origin = self.origin((&environment, secret), &sealed.reuse, &cause);
        sealed.reuse = sealed.reuse.with_origin(origin);
        let oldest_kept = self.oldest_kept(&environment, secret, (version, after.versions_kept()), own_stamp);
        let event = Event::SecretVersionAdded {
            secret: existing.map_or(SecretId(self.seq(at).0), |secret| secret.id),
            oldest_kept,
            environment,
            path,
            version,
            sealed,
            expires,
            about,
            cause,
        };
        Ok((std::iter::once(event).chain(alert).collect(), Answer::Written { version, expires }))
    }

    pub(super) fn read(&self, environment: EnvironmentName, path: SecretPath, version: Option<u64>) -> Decided {
        let (event, readable) = self.read_one(environment, path, version, 0)?;
        let mut events = vec![event];
        self.note_first_reads(&mut events);
        Ok((events, Answer::Readable(vec![Ok(readable)])))
    }

    pub(super) fn read_many(&self, environment: EnvironmentName, items: Vec<(SecretPath, Option<u64>)>) -> Decided {
        if items.is_empty() || items.len() > limits::READ_MANY_MAX {
            return Err(Rejection::invalid(format!("a request can read 1 to {} secrets", limits::READ_MANY_MAX)));
        }
        let mut events = Vec::with_capacity(items.len());
        let mut answers = Vec::with_capacity(items.len());
        let mut budget = ReadBudget::of(self.state, self.token, self.context.stamp);
        for (path, version) in items {
            let subject = path.to_string();
            let read = self.read_one(environment.clone(), path, version, events.len());
            match read.and_then(|read| budget.take(&read.0).map(|()| read)) {
                Ok((event, readable)) => {
                    events.push(event);
                    answers.push(Ok(readable));
                }
                Err(rejection) => {
                    let (environment, rejection) = (environment.to_string(), rejection.quotable());
                    events.push(Event::Refused {
                        operation: Operation::SecretRead,
                        environment,
                        subject,
                        rejection: rejection.clone(),
                    });
                    answers.push(Err(rejection));
                }
            }
        }
        self.note_first_reads(&mut events);
        Ok((events, Answer::Readable(answers)))
    }

    /// Adds what goes along with reads that a schedule waits for.
    fn note_first_reads(&self, events: &mut Vec<Event>) {
        let first = |event: &Event| {
            let Event::SecretRead { environment, path, secret, version } = event else { return None };
            let found = self.state.environments.get(environment)?.secrets.get(path)?;
            let is_awaited = self.state.rotation.of(environment).awaits_read(found, *version);
            let (environment, path) = (environment.clone(), path.clone());
            is_awaited.then(|| RotationEvent::FirstRead { environment, path, secret: *secret, version: *version })
        };
        let mut noted: Vec<RotationEvent> = events.iter().filter_map(first).collect();
        noted.dedup();
        events.extend(noted.into_iter().map(Event::Rotation));
    }

    pub(super) fn read_one(
        &self,
        environment: EnvironmentName,
        path: SecretPath,
        version: Option<u64>,
        at: usize,
    ) -> Result<(Event, Readable), Rejection> {
        let admitted = self.gate().admit(&environment, &path)?;
        let secret = admitted.secret;
        let version = secret.readable(version)?;
        // A value whose successor is late goes on: that it is late is no fault of its readers.
        if let Err(expired) = check_valid(secret, version, self.context.stamp)
            && !self.state.awaits_successor(&environment, secret, version.number)
        {
            return Err(expired);
        }
        super::areas::stores::check_fresh(self.state, &environment, (&path, version.number), self.context.stamp)?;
        Ok(admitted.disclose(version, self.seq(at)))
    }

    pub(super) fn set_metadata(
        &self,
        environment: EnvironmentName,
        path: SecretPath,
        about: AboutChange,
        held: Option<&Held>,
    ) -> Decided {
        let path = self.permit(Capability::Metadata, &environment, path)?.subject;
        let secret = self.state.environment(&environment)?.secret(&path)?;
        if about.is_empty() {
            return Err(Rejection::invalid("name at least one thing to change"));
        }
        let about = about.normalized()?;
        let mut after = About::clone(&secret.about);
        after.change(&about);
        self.check_mount(&environment, &path, Some(secret), &after)?;
        self.check_login_mount((&environment, &path), Some(secret), &after)?;
        let about = self.permit_saying(&environment, secret, about)?;
        self.permit_keeping(&environment, secret, &after, 0)?;
        self.permit_keeping_in_mount(&environment, path.as_str(), Some(&after))?;
        self.permit_rescheduling(&environment, secret, &after)?;
        let (read, alert) = match about.kind.filter(|kind| *kind != secret.about.kind) {
            Some(kind) => self.check_standing(&environment, (&path, kind), secret, held)?,
            None => (None, None),
        };
        let event = Event::SecretMetadataChanged { environment, secret: secret.id, path, about };
        Ok((read.into_iter().chain([event]).chain(alert).collect(), Answer::Done))
    }

    pub(super) fn history(&self, environment: EnvironmentName, path: SecretPath) -> Decided {
        let path = self.permit(Capability::List, &environment, path)?.subject;
        self.state.environment(&environment)?.secret(&path)?;
        let subject = path.to_string();
        Ok((vec![Event::Observed { operation: Operation::SecretHistory, environment: Some(environment), subject }], Answer::Done))
    }

    pub(super) fn rollback(
        &self,
        environment: EnvironmentName,
        path: SecretPath,
        to: u64,
        sealed: Sealed,
        expect: Option<Expectation>,
    ) -> Decided {
        let path = self.permit(Capability::Update, &environment, path)?.subject;
        let home = self.state.environment(&environment)?;
        let secret = home.secret(&path)?;
        check_expectation(&path, Some(secret), expect)?;
        let source = secret.readable(Some(to))?;
        check_same(&path, source, &sealed)?;
        let kind = secret.about.kind;
        let read = self.look(&Look { environment: &environment, secret, version: to, to: &path, kind })?;
        let (about, cause, at) = (AboutChange::default(), Cause::Rollback { to }, usize::from(read.is_some()));
        let existing = Some(secret);
        let (added, answer) = self.added(Adding { environment, existing, path, sealed, about, cause, at })?;
        Ok((read.into_iter().chain(added).collect(), answer))
    }

    pub(super) fn copy(
        &self,
        environment: EnvironmentName,
        from: SecretPath,
        to: SecretPath,
        sealed: Sealed,
        expect: Option<Expectation>,
    ) -> Decided {
        let from = self.permit(Capability::Read, &environment, from)?.subject;
        let to = self.permit_write(&environment, to)?.subject;
        let home = self.state.environment(&environment)?;
        let source = home.secret(&from)?;
        let newest = source.readable(None)?;
        check_valid(source, newest, self.context.stamp)?;
        check_same(&from, newest, &sealed)?;
        let existing = home.secrets.get(&to);
        check_expectation(&to, existing, Some(expect.unwrap_or(Expectation::Absent)))?;
        let about = AboutChange::all_of(&source.about);
        // A copy is a read of its source, and stands in the journal as one.
        let read = self.gate().admit(&environment, &from)?.record(newest.number);
        let cause = Cause::Copy { from, version: newest.number };
        let (mut events, answer) = self.added(Adding { environment, existing, path: to, sealed, about, cause, at: 1 })?;
        events.insert(0, read);
        Ok((events, answer))
    }

    pub(super) fn rename(&self, environment: EnvironmentName, from: SecretPath, to: SecretPath, held: Option<&Held>) -> Decided {
        let from = self.permit(Capability::Delete, &environment, from)?.subject;
        // Whoever could move without reading would read what he moves, where he may.
        let from = self.permit(Capability::Read, &environment, from)?.subject;
        let to = self.permit(Capability::Create, &environment, to)?.subject;
        [&from, &to].into_iter().try_for_each(|at| self.check_brought(&environment, at))?;
        self.permit_exposing(&environment, &from, &to)?;
        let home = self.state.environment(&environment)?;
        let secret = home.secret(&from)?;
        if home.secrets.contains_key(&to) {
            return Err(Rejection::Exists { what: "secret".into(), name: to.to_string() });
        }
        self.permit_giving(&environment, &to, None)?;
        self.check_leaving(&environment, secret, &to)?;
        check_arrival(home, secret, &to)?;
        let (read, alert) = self.check_standing(&environment, (&to, secret.about.kind), secret, held)?;
        let answer = Answer::Versions(vec![secret.newest]);
        let event = Event::SecretRenamed { environment, secret: secret.id, from, to };
        Ok((read.into_iter().chain([event]).chain(alert).collect(), answer))
    }

    pub(super) fn delete(&self, environment: EnvironmentName, path: SecretPath, versions: &Selection) -> Decided {
        let (path, secret) = self.changing(Capability::Delete, &environment, path)?;
        let versions = select(secret, versions, VersionState::Live)?;
        let event = Event::SecretVersionsDeleted { environment, path, secret: secret.id, versions: versions.clone() };
        Ok((vec![event], Answer::Versions(versions)))
    }

    pub(super) fn undelete(&self, environment: EnvironmentName, path: SecretPath, versions: &Selection) -> Decided {
        let (path, secret) = self.changing(Capability::Delete, &environment, path)?;
        self.check_brought(&environment, &path)?;
        let versions = select(secret, versions, VersionState::Deleted)?;
        let event = Event::SecretVersionsUndeleted { environment, path, secret: secret.id, versions: versions.clone() };
        Ok((vec![event], Answer::Versions(versions)))
    }

    pub(super) fn destroy(&self, environment: EnvironmentName, path: SecretPath, versions: &Selection) -> Decided {
        let (path, secret) = self.changing(Capability::Destroy, &environment, path)?;
        let versions = select_any(secret, versions)?;
        let event = Event::SecretVersionsDestroyed { environment, path, secret: secret.id, versions: versions.clone() };
        Ok((vec![event], Answer::Versions(versions)))
    }

    fn changing(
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

/// Numbers at a path never go back: who expects v3 there, or approved it, must not meet the v3 of another secret.
fn check_arrival(home: &Environment, secret: &Secret, to: &SecretPath) -> Result<(), Rejection> {
    let before = home.earlier_at(to).find(|left| left.secret != secret.id && left.newest >= secret.newest);
    if let Some(left) = before {
        return Err(Rejection::Conflict {
            path: secret.path.to_string(),
            found: format!("v{}", secret.newest),
            expected: format!("above v{}, the last version that {to} had: copy it there instead", left.newest),
        });
    }
    if home.left.len() >= limits::PATHS_LEFT_MAX && !home.left.contains_key(to) {
        return Err(Rejection::Limit(format!(
            "the limit of {} paths that secrets were moved away from is reached: copy and delete instead, or reuse one of those \
             paths",
            limits::PATHS_LEFT_MAX
        )));
    }
    Ok(())
}

/// A version about to be added.
pub(crate) struct Adding<'a> {
    pub(crate) environment: EnvironmentName,
    pub(crate) path: SecretPath,
    pub(crate) existing: Option<&'a Arc<Secret>>,
    pub(crate) sealed: Sealed,
    pub(crate) about: AboutChange,
    pub(crate) cause: Cause,
    /// Which event of the decision it will be.
    pub(crate) at: usize,
}

pub(crate) fn check_valid(secret: &Secret, version: &Version, now: Stamp) -> Result<(), Rejection> {
    match secret.end_of(version).filter(|end| *end <= now) {
        Some(end) => Err(Rejection::expired(secret.path.as_str(), version.number, end)),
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

/// Any version of the key that the environment still has will do: the newest is drawn at one node and known at others later.
pub(super) fn check_sealed(sealed: &Sealed, keys: &[(u32, bytes::Bytes)]) -> Result<(), Rejection> {
    if sealed.seal.size_bytes as usize > limits::VALUE_BYTES_MAX || sealed.payload_bytes() > limits::SEALED_BYTES_MAX {
        return Err(Rejection::Limit(format!("a value can be at most {} bytes", limits::VALUE_BYTES_MAX)));
    }
    if !sealed.is_whole() {
        return Err(Rejection::invalid("the encrypted value is truncated"));
    }
    if !keys.iter().any(|(version, _)| *version == sealed.seal.key_version) {
        return Err(Rejection::invalid("the value is encrypted with a key that the environment does not have"));
    }
    Ok(())
}

/// The door fetched sealed bytes from its own state: they must still be the version that is meant. The id tells: bytes sealed under one
/// id open to one value, whichever version of the key wraps their data key by now.
fn check_same(path: &SecretPath, version: &Version, sealed: &Sealed) -> Result<(), Rejection> {
    let (known, given) = (&version.seal, &sealed.seal);
    if (known.value_id, known.size_bytes, known.structured) == (given.value_id, given.size_bytes, given.structured) {
        return Ok(());
    }
    Err(Rejection::Conflict {
        path: path.to_string(),
        found: format!("v{}", version.number),
        expected: "the version that this change started from".into(),
    })
}

fn select(secret: &Secret, selection: &Selection, wanted: VersionState) -> Result<Vec<u64>, Rejection> {
    let fits = |number: &u64| secret.version(*number).is_some_and(|version| version.state == wanted);
    let numbers = numbers(secret, selection)?;
    let all = *selection == Selection::All;
    let chosen: Vec<u64> = numbers.iter().copied().filter(fits).collect();
    if chosen.is_empty() || (!all && chosen.len() != numbers.len()) {
        let which = numbers.iter().rev().find(|number| !fits(number)).and_then(|number| secret.version(*number));
        let found =
            which.map_or_else(|| "no version".to_owned(), |version| format!("v{} ({})", version.number, version.state.word()));
        return Err(Rejection::Conflict { path: secret.path.to_string(), found, expected: wanted.word().into() });
    }
    Ok(chosen)
}

fn select_any(secret: &Secret, selection: &Selection) -> Result<Vec<u64>, Rejection> {
    let numbers: Vec<u64> = numbers(secret, selection)?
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

fn numbers(secret: &Secret, selection: &Selection) -> Result<Vec<u64>, Rejection> {
    let mut numbers = match selection {
        Selection::These(none) if none.is_empty() => return Err(Rejection::invalid("name at least one version")),
        Selection::Newest => vec![secret.newest],
        Selection::All => secret.versions.iter().map(|version| version.number).collect(),
        Selection::These(numbers) => numbers.clone(),
    };
    numbers.sort_unstable();
    numbers.dedup();
    match numbers.iter().find(|number| secret.version(**number).is_none()) {
        Some(missing) => Err(Rejection::not_found("version", format!("{} v{missing}", secret.path))),
        None => Ok(numbers),
    }
}
