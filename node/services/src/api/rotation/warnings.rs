//! Warns a caller about the effects of their change on rotations and leases.
//!
//! Warnings about a secret name no connection and no user: the caller may be allowed to write it and nothing else.

use crate::rotation::calendar::Calendar;
use node_domain::State;
use node_domain::areas::leases;
use node_domain::decide::{SYSTEM_PRINCIPAL, Trigger, ValueAt};
use node_domain::folder::Folder;
use node_domain::ids::{CredsRoleName, EnvironmentName, PrincipalName};
use node_domain::rotation::{Connection, Phase, Schedule, Target, When};
use node_domain::secret::Secret;
use proto::v1::WriteWarning;

/// The maximum number of secrets examined for one warning, because this runs on an async worker thread.
const EXAMINED_MAX: usize = 5_000;

/// The warning for a new version of a secret that has an earlier one.
pub(crate) fn for_write(state: &State, environment: &EnvironmentName, path: &str) -> Option<String> {
    classify_write(state, environment, path).map(|warning| warning.text(path))
}

fn classify_write(state: &State, environment: &EnvironmentName, path: &str) -> Option<WriteWarning> {
    let secret = connected_secret(state, environment, path)?;
    let rotation = state.rotation().environment(environment);
    let target = rotation.schedule(secret).and_then(|schedule| schedule.outside.as_ref());
    if target.is_some_and(|target| rotation.issuer(&target.connection).is_some()) {
        return Some(WriteWarning::IssuedByConnection);
    }
    if rotation.runs.get(&secret.id).is_some_and(|run| run.beginning.account.is_some() && run.phase != Phase::Waiting) {
        return Some(WriteWarning::RotationInProgress);
    }
    if rotation.administered_by(&secret.path).next().is_some() {
        return Some(WriteWarning::UsedByConnection);
    }
    target.map(|_| WriteWarning::RotatedByConnection)
}

/// The warning for the version that has just been added to a secret, in the state after it.
pub(crate) fn for_new_version(state: &State, environment: &str, path: &str) -> Option<WriteWarning> {
    let environment = EnvironmentName::parse(environment).ok()?;
    connected_secret(state, &environment, path)?.live().filter(|newest| newest.number > 1)?;
    classify_write(state, &environment, path)
}

/// The warning for a secret whose newest version is deleted or destroyed.
pub(crate) fn for_removal(state: &State, environment: &EnvironmentName, path: &str) -> Option<String> {
    let secret = connected_secret(state, environment, path)?;
    let rotation = state.rotation().environment(environment);
    if rotation.administered_by(&secret.path).next().is_some() {
        return Some(format!(
            "a connection logs in with {path}. While its newest version is destroyed, no rotation runs and no lease ends there"
        ));
    }
    let is_issued = rotation.issuer(&rotation.schedule(secret)?.outside.as_ref()?.connection).is_some();
    let left = if is_issued { "key stays valid at its issuer" } else { "password stays valid in the database" };
    Some(format!("{path} is not rotated while it has no value, and its last {left}"))
}

/// The warning for what has just been done to a secret, in the state after it.
pub(crate) fn for_change(state: &State, environment: &str, path: &str) -> Option<String> {
    let environment = EnvironmentName::parse(environment).ok()?;
    match connected_secret(state, &environment, path)?.live() {
        None => for_removal(state, &environment, path),
        Some(newest) if newest.number > 1 => for_write(state, &environment, path),
        Some(_) => None,
    }
}

/// The warning for a schedule that has just been stored.
pub(super) fn for_schedule(state: &State, environment: &EnvironmentName, schedule: &Schedule) -> Option<String> {
    let warnings = [
        for_due(state, environment, schedule),
        for_skipped(state, environment, schedule),
        for_no_expiry(state, environment, schedule),
    ];
    warnings.into_iter().flatten().reduce(|first, second| format!("{first}; {second}"))
}

/// Warns that a rotate-before-expiry schedule never rotates values without an expiry. The schedule is still accepted, because a
/// later version may have one.
fn for_no_expiry(state: &State, environment: &EnvironmentName, schedule: &Schedule) -> Option<String> {
    let secrets = state.environment(environment).ok().filter(|_| matches!(schedule.when, When::BeforeExpiry(_)))?;
    let lacks_expiry = |secret: &Secret| {
        state.active_schedule(environment, secret).is_some_and(|applied| applied.target == schedule.target)
            && secret.live().is_some_and(|newest| state.areas().posture.expiry().schedule_date_of(secret, newest).is_none())
    };
    let subject = if let Target::Secret(path) = &schedule.target {
        lacks_expiry(secrets.secrets.get(path)?).then(|| path.to_string())?
    } else {
        let folder = Folder::parse(schedule.target.prefix()).ok()?;
        let count = secrets.under(&folder, "").take(EXAMINED_MAX).filter(|secret| lacks_expiry(secret)).count();
        (count > 0).then(|| format!("at least {count} of its secrets"))?
    };
    Some(format!(
        "the schedule never rotates {subject}, because the value has no expiry date: set a TTL or a type, or use `--every`"
    ))
}

fn for_skipped(state: &State, environment: &EnvironmentName, schedule: &Schedule) -> Option<String> {
    let secrets = state.environment(environment).ok().filter(|_| schedule.when != When::Never)?;
    let skip_reason = |secret: &Secret| {
        secret.live()?;
        state.rotation().environment(environment).schedule(secret).filter(|applied| applied.target == schedule.target)?;
        state.objection(Trigger::Schedule, environment, secret)
    };
    if let Target::Secret(path) = &schedule.target {
        return skip_reason(secrets.secrets.get(path)?).map(|why| format!("the schedule skips {path}: {why}"));
    }
    let folder = Folder::parse(schedule.target.prefix()).ok()?;
    let mut below = secrets.under(&folder, "");
    let count = below.by_ref().take(EXAMINED_MAX).filter(|secret| skip_reason(secret).is_some()).count();
    let skips = match (count, below.next()) {
        (0, None) => return None,
        (_, None) => format!("skips {count}"),
        (_, Some(_)) => "may skip some".to_owned(),
    };
    Some(format!(
        "the schedule {skips} of its secrets, and `holdfast rotate status` shows why. A value that Holdfast did not generate is \
         replaced only with a connection or with `--generate`"
    ))
}

/// Warns about secrets that are already due. A schedule's interval starts at each secret's newest version, so old values rotate
/// as soon as the schedule exists.
fn for_due(state: &State, environment: &EnvironmentName, schedule: &Schedule) -> Option<String> {
    let secrets = state.environment(environment).ok()?;
    let rotation = state.rotation().environment(environment);
    let calendar = Calendar::new(schedule).ok()?;
    let now = state.stamp();
    let is_due = |secret: &Secret| {
        state.active_schedule(environment, secret).is_some_and(|applied| applied.target == schedule.target)
            && calendar.next_due(rotation, state.areas().posture.expiry(), secret).is_some_and(|due| due <= now)
    };
    let when = if calendar.earliest_start(now) <= now { "now" } else { "when the window opens" };
    if let Target::Secret(path) = &schedule.target {
        return is_due(secrets.secrets.get(path)?)
            .then(|| format!("{path} is already due, counted from its newest version, and is rotated {when}"));
    }
    let folder = Folder::parse(schedule.target.prefix()).ok()?;
    let mut below = secrets.under(&folder, "");
    let count = below.by_ref().take(EXAMINED_MAX).filter(|secret| is_due(secret)).count();
    match (count, below.next()) {
        (_, Some(_)) => Some(format!("secrets that are already due, counted from their newest version, are rotated {when}")),
        (0, None) => None,
        (_, None) => {
            Some(format!("{count} of its secrets are already due, counted from their newest version, and are rotated {when}"))
        }
    }
}

/// The warning for an exposed value that a client wrote, and that is replaced without a connection.
pub(super) fn for_exposed(state: &State, value: &ValueAt<'_>) -> Option<String> {
    let rotation = state.rotation().environment(value.environment);
    let secret = value.secret;
    // The rotation may have added its version already.
    let is_generated = rotation.generated.get(&secret.id).is_some_and(|(version, _)| *version >= value.version)
        || secret.version(value.version)?.created_by.as_str() == SYSTEM_PRINCIPAL;
    (!is_generated && rotation.schedule(secret)?.outside.is_none())
        .then(|| format!("{} is replaced only in Holdfast: if another system issued its value, revoke it there", secret.path))
}

/// Warns if a connection with leases now points to another server. Leases refer to their connection by name, so they will be
/// revoked on the new server.
pub(super) fn for_moved_connection(
    state: &State,
    environment: &EnvironmentName,
    old: &Connection,
    new: &Connection,
) -> Option<String> {
    if (old.kind, old.servers().0) == (new.kind, new.servers().0) {
        return None;
    }
    let mut existing = state.areas().leases.with_prefix(environment, "", "");
    existing.any(|lease| lease.beginning.connection == new.name).then(|| {
        format!(
            "leases were created at {}, and are now ended at {}. Unless that is the same database, remove their users by hand",
            old.address, new.address
        )
    })
}

/// The number of a role's leases that are still valid.
pub(crate) fn count_role_leases(state: &State, environment: &EnvironmentName, role: &CredsRoleName) -> u64 {
    let prefix = format!("{role}/");
    state.areas().leases.with_prefix(environment, &prefix, "").filter(|lease| lease.phase != leases::Phase::Ending).count() as u64
}

/// The number of a principal's leases that become invalid because a token was revoked between the two states.
pub(crate) fn count_revoked_leases(before: &State, after: &State, principal: &PrincipalName) -> u64 {
    let now = after.stamp();
    let held = before.areas().leases.owned_by(principal);
    held.filter(|lease| before.revocation_reason(lease, now).is_none() && after.revocation_reason(lease, now).is_some()).count()
        as u64
}

/// Returns the secret at a path, unless its environment has no connections.
fn connected_secret<'a>(state: &'a State, environment: &EnvironmentName, path: &str) -> Option<&'a Secret> {
    if state.rotation().environment(environment).connections.is_empty() {
        return None;
    }
    state.environment(environment).ok()?.secrets.get(path).map(|secret| &**secret)
}
