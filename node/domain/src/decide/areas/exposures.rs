//! Who may report and sign off exposures, and the records of the leader's searches.

use super::break_glass::one_line;
use crate::areas::AreaEvent;
use crate::areas::exposures::{
    Access, EXPOSURES_MAX, ExposureCause, ExposuresCommand, ExposuresEvent, ExposuresUpkeep, Revocation, ValueId, VersionId,
};
use crate::areas::offboarding::{ItemKind, Leaver};
use crate::decide::{Answer, Context, Decided, Desk};
use crate::event::Event;
use crate::ids::{EnvironmentName, PrincipalName, SecretPath};
use crate::operation::{CREDENTIALS_LEVEL, Operation};
use crate::policy::{Capability, ROOT};
use crate::rejection::Rejection;
use crate::secret::Secret;
use crate::secret::fingerprints::ValueKind;
use crate::state::{Exposed, ExposureView, State};
use std::collections::BTreeSet;

type Events = Result<Vec<Event>, Rejection>;

pub(super) fn decide(desk: &Desk<'_>, command: &ExposuresCommand) -> Decided {
    desk.state.check_level(Operation::ExposureOpen)?;
    let events = match command {
        ExposuresCommand::Report { cause, versions } => report(desk, cause, versions)?,
        ExposuresCommand::SignOff { environment, path, version, causes, reason } => {
            sign_off(desk, (environment, path, *version), causes, reason)?
        }
        ExposuresCommand::SignOffAccount { account, leavers, reason } => sign_off_account(desk, account, leavers, reason)?,
    };
    Ok((events, Answer::Done))
}

pub(super) fn upkeep(state: &State, _context: &Context, upkeep: &ExposuresUpkeep) -> Decided {
    state.check_level(Operation::ExposureIndex)?;
    let events = match upkeep.clone() {
        ExposuresUpkeep::Found { leaver, left, versions, is_last } => {
            // They may have been enabled during the search, and have read more.
            if state.areas.exposures.departure(&leaver).is_none_or(|departure| departure.record != left) {
                return Err(Rejection::not_found("departure of", &leaver));
            }
            check_room(state, versions.len())?;
            let found = opened(state, ExposureCause::Leaver(leaver.clone()), versions);
            found.into_iter().chain(is_last.then(|| recorded(ExposuresEvent::Searched { leaver }))).collect()
        }
        ExposuresUpkeep::Note { facts, archived } => vec![recorded(ExposuresEvent::Noted { facts, archived })],
        ExposuresUpkeep::Advance { through, is_unread } => vec![recorded(ExposuresEvent::Advanced { through, is_unread })],
        ExposuresUpkeep::Prune { secrets } => vec![recorded(ExposuresEvent::Pruned { secrets })],
        ExposuresUpkeep::Parse { secrets } => {
            state.check_feature(CREDENTIALS_LEVEL, "comparing credentials")?;
            vec![recorded(ExposuresEvent::Parsed { secrets })]
        }
    };
    Ok((events, Answer::Done))
}

/// The record that these versions are exposed, if there are any and all members can read it.
pub(super) fn opened(state: &State, cause: ExposureCause, versions: Vec<(VersionId, Access)>) -> Option<Event> {
    let is_recorded = !versions.is_empty() && state.members().level() >= cause.level();
    is_recorded.then(|| recorded(ExposuresEvent::Opened { cause, versions }))
}

/// The exposure that an emergency rotation opens, unless a scan or a compromised principal already accounts for it.
pub(in crate::decide) fn of_emergency(state: &State, environment: &EnvironmentName, secrets: &[&Secret]) -> Option<Event> {
    let mut versions = Vec::new();
    for secret in secrets {
        let is_reported = |exposed: &Exposed<'_>| {
            let primary = secret.live().map_or(&[][..], |live| live.reuse.primary());
            exposed.is_open() && exposed.cause.reopens() && primary == [exposed.place.value.fingerprint]
        };
        let current =
            (!ExposureView::public(state).of_secret(environment, secret).iter().any(is_reported)).then_some(secret.newest);
        // The leaked one may be in its grace period, or have been overwritten by hand. A placeholder is no credential.
        let is_unrevoked = |value: ValueId| {
            state.areas.exposures.revocation(value).is_some_and(|row| *row != Revocation::Confirmed)
                && !state.is_exposed_by(value, &ExposureCause::Emergency)
        };
        let earlier = secret.versions.iter().filter(|old| old.reuse.kind() == Some(ValueKind::Credential));
        let earlier = earlier.filter(|old| ValueId::all_in(secret.id, old).any(is_unrevoked));
        let numbers = current.into_iter().chain(earlier.map(|old| old.number));
        versions.extend(numbers.map(|number| (VersionId { secret: secret.id, number }, Access::Read)));
    }
    opened(state, ExposureCause::Emergency, versions)
}

/// Only a caller who could replace a value may declare it exposed.
fn report(desk: &Desk<'_>, cause: &ExposureCause, versions: &[(VersionId, Access)]) -> Events {
    desk.permit_system(Capability::Audit, "")?;
    let (state, asking) = (desk.state, desk.asking());
    let view = ExposureView::of(state, &asking);
    let may_replace = |version: VersionId| {
        let mut places = state.values_of(version).into_iter().flat_map(|value| view.places_of(value));
        places.any(|at| state.authorize(&asking, Capability::Update, Some(at.environment), at.secret.path.as_str()).is_ok())
    };
    let versions: Vec<_> = versions.iter().copied().filter(|(version, _)| may_replace(*version)).collect();
    check_room(state, versions.len())?;
    let asked = Event::Observed { operation: Operation::ExposureReport, environment: None, subject: String::new() };
    Ok(std::iter::once(asked).chain(opened(state, cause.clone(), versions)).collect())
}

fn sign_off(
    desk: &Desk<'_>,
    (environment, path, expected): (&EnvironmentName, &SecretPath, Option<u64>),
    wanted: &[ExposureCause],
    reason: &str,
) -> Events {
    desk.permit_operation(Operation::ExposureSignOff, environment, path.clone())?;
    let (state, reason) = (desk.state, checked_reason(reason)?);
    let secret = state.environment(environment)?.secret(path)?;
    if let Some(expected) = expected.filter(|expected| *expected != secret.newest) {
        return Err(Rejection::conflict(path, secret.newest, expected));
    }
    let asking = desk.asking();
    let mut open = ExposureView::of(state, &asking).of_secret(environment, secret);
    open.retain(|exposed| exposed.is_open() && (wanted.is_empty() || wanted.contains(exposed.cause)));
    let replaced = open.first().filter(|first| !first.place.is_current()).and_then(|first| first.place.version());
    let number = replaced.map_or(secret.newest, |version| version.number);
    let causes = Vec::from_iter(open.iter().map(|exposed| exposed.cause.clone()).collect::<BTreeSet<_>>());
    if causes.is_empty() || wanted.iter().any(|cause| !causes.contains(cause)) {
        return Err(Rejection::not_found("exposure", format!("of the current value of {path}")));
    }
    for cause in &causes {
        let involved = match cause {
            ExposureCause::BreakGlass(id) => state.areas.break_glass.incident(*id).map(|incident| &incident.request.requester),
            cause => cause.principal(),
        };
        involved.map_or(Ok(()), |name| check_independent(desk, name, (environment.as_str(), path.as_str())))?;
    }
    let (environment, path, version) = (environment.clone(), path.clone(), VersionId { secret: secret.id, number });
    Ok(vec![recorded(ExposuresEvent::SignedOff { environment, path, version, causes, reason })])
}

fn sign_off_account(desk: &Desk<'_>, account: &PrincipalName, leavers: &[PrincipalName], reason: &str) -> Events {
    for name in std::iter::once(account).chain(leavers) {
        desk.permit_system(Capability::Identities, name.as_str())?;
        check_independent(desk, name, ("the system", account.as_str()))?;
    }
    let reason = checked_reason(reason)?;
    let has_set_up = |leaver: &&PrincipalName| {
        let person = Leaver { principals: [(*leaver).clone()].into(), entity: None };
        desk.state.items_of_kind(&person, ItemKind::Account).iter().any(|item| item.id.name == account.as_str())
    };
    let leavers: Vec<PrincipalName> = leavers.iter().filter(has_set_up).cloned().collect();
    if leavers.is_empty() {
        return Err(Rejection::not_found("among the open accounts of this person,", account));
    }
    Ok(vec![recorded(ExposuresEvent::AccountSignedOff { account: account.clone(), leavers, reason })])
}

/// Nobody signs off what concerns themselves, through another login or token either. Root is behind many tokens, and is no one person.
fn check_independent(desk: &Desk<'_>, involved: &PrincipalName, (environment, subject): (&str, &str)) -> Result<(), Rejection> {
    let logins = desk.state.leaver(involved).principals;
    let mut callers = desk.state.names_behind(desk.token).into_iter().chain([&desk.token.principal]);
    if involved.as_str() == ROOT || !callers.any(|name| logins.contains(name)) {
        return Ok(());
    }
    Err(Rejection::Denied {
        principal: desk.token.principal.to_string(),
        capability: "sign off".to_owned(),
        subject: subject.to_owned(),
        environment: environment.to_owned(),
        why: format!("it concerns {involved}, so another person must sign it off"),
    })
}

fn checked_reason(reason: &str) -> Result<String, Rejection> {
    Some(one_line("reason", reason)?)
        .filter(|line| !line.is_empty())
        .ok_or_else(|| Rejection::invalid("a sign-off needs a reason"))
}

fn check_room(state: &State, added: usize) -> Result<(), Rejection> {
    if added == 0 || state.areas.exposures.count() + added <= EXPOSURES_MAX {
        return Ok(());
    }
    Err(Rejection::Limit(format!(
        "a cluster tracks at most {EXPOSURES_MAX} exposures: replace exposed versions, and destroy them"
    )))
}

fn recorded(event: ExposuresEvent) -> Event {
    Event::Area(AreaEvent::Exposures(event))
}
