//! Who may report and sign off exposures, and the records of the leader's searches.

use super::break_glass::parse_line;
use crate::areas::AreaEvent;
use crate::areas::exposures::{
    Access, EXPOSURES_MAX, ExposureCause, ExposuresCommand, ExposuresEvent, ExposuresSystemCommand, Revocation, ValueId,
    VersionId,
};
use crate::areas::offboarding::{ItemKind, Leaver};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::{EnvironmentName, PrincipalName, SecretPath};
use crate::operation::Operation;
use crate::policy::{Capability, ROOT};
use crate::rejection::{ObjectKind, Rejection};
use crate::secret::Secret;
use crate::secret::fingerprints::ValueKind;
use crate::state::{ExposedCredential, ExposureView, State};
use std::collections::BTreeSet;

type Events = Result<Vec<Event>, Rejection>;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &ExposuresCommand) -> DecideResult {
    let events = match command {
        ExposuresCommand::Report { cause, versions } => report(ctx, cause, versions)?,
        ExposuresCommand::SignOff { environment, path, version, causes, reason } => {
            sign_off(ctx, environment, path, *version, causes, reason)?
        }
        ExposuresCommand::SignOffAccount { account, leavers, reason } => sign_off_account(ctx, account, leavers, reason)?,
    };
    Ok((events, CommandReply::Done))
}

pub(super) fn system_command(state: &State, _context: &Context, system_command: &ExposuresSystemCommand) -> DecideResult {
    let events = match system_command.clone() {
        ExposuresSystemCommand::Found { leaver, left, versions, is_last } => {
            // Reject a stale result: the leaver may have been enabled again during the search, and have read more.
            if state.areas.exposures.departure(&leaver).is_none_or(|departure| departure.record != left) {
                return Err(Rejection::not_found("departure of", &leaver));
            }
            check_capacity(state, versions.len())?;
            let found = opened_event(ExposureCause::Leaver(leaver.clone()), versions);
            found.into_iter().chain(is_last.then(|| to_event(ExposuresEvent::Searched { leaver }))).collect()
        }
        ExposuresSystemCommand::Note { facts, archived } => vec![to_event(ExposuresEvent::Noted { facts, archived })],
        ExposuresSystemCommand::Advance { through, is_unread } => vec![to_event(ExposuresEvent::Advanced { through, is_unread })],
        ExposuresSystemCommand::Prune { secrets } => vec![to_event(ExposuresEvent::Pruned { secrets })],
        ExposuresSystemCommand::Parse { secrets } => {
            vec![to_event(ExposuresEvent::Parsed { secrets })]
        }
        ExposuresSystemCommand::Withdraw { leaver, versions } => {
            vec![to_event(ExposuresEvent::Withdrawn { leaver, versions })]
        }
    };
    Ok((events, CommandReply::Done))
}

/// The record that these versions are exposed, if there are any.
pub(super) fn opened_event(cause: ExposureCause, versions: Vec<(VersionId, Access)>) -> Option<Event> {
    (!versions.is_empty()).then(|| to_event(ExposuresEvent::Opened { cause, versions }))
}

/// The exposure that an emergency rotation opens, unless a scan or a compromised principal already accounts for it.
pub(in crate::decide) fn emergency_exposure(state: &State, environment: &EnvironmentName, secrets: &[&Secret]) -> Option<Event> {
    let mut versions = Vec::new();
    for secret in secrets {
        let is_reported = |exposed: &ExposedCredential<'_>| {
            let primary = secret.live().map_or(&[][..], |live| live.reuse.primary());
            exposed.is_open() && exposed.cause.reopens() && primary == [exposed.location.value.fingerprint]
        };
        let current =
            (!ExposureView::public(state).for_secret(environment, secret).iter().any(is_reported)).then_some(secret.newest);
        // Include earlier versions that are not revoked yet: the leaked one may be in its grace period, or have been overwritten
        // manually. Placeholder values are skipped, because they are not credentials.
        let is_unrevoked = |value: ValueId| {
            state.areas.exposures.revocation(value).is_some_and(|row| *row != Revocation::Confirmed)
                && !state.is_exposed_by(value, &ExposureCause::Emergency)
        };
        let earlier = secret.versions.iter().filter(|old| old.reuse.kind() == Some(ValueKind::Credential));
        let earlier = earlier.filter(|old| ValueId::all_in(secret.id, old).any(is_unrevoked));
        let numbers = current.into_iter().chain(earlier.map(|old| old.number));
        versions.extend(numbers.map(|number| (VersionId { secret: secret.id, number }, Access::Read)));
    }
    opened_event(ExposureCause::Emergency, versions)
}

/// Only a caller who could replace a value may declare it exposed.
fn report(ctx: &RequestContext<'_>, cause: &ExposureCause, versions: &[(VersionId, Access)]) -> Events {
    ctx.permit_system(Capability::Audit, "")?;
    let state = ctx.state;
    let access = ctx.access();
    let view = ExposureView::for_caller(state, &access);
    let may_replace = |version: VersionId| {
        let mut locations = state.values_of(version).into_iter().flat_map(|value| view.locations_of(value));
        locations.any(|location| {
            state.authorize(&access, Capability::Update, Some(location.environment), location.secret.path.as_str()).is_ok()
        })
    };
    let versions: Vec<_> = versions.iter().copied().filter(|(version, _)| may_replace(*version)).collect();
    check_capacity(state, versions.len())?;
    let observed = Event::Observed { operation: Operation::ExposureReport, environment: None, subject: String::new() };
    Ok(std::iter::once(observed).chain(opened_event(cause.clone(), versions)).collect())
}

fn sign_off(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    path: &SecretPath,
    expected: Option<u64>,
    wanted: &[ExposureCause],
    reason: &str,
) -> Events {
    ctx.permit_operation(Operation::ExposureSignOff, environment, path.clone())?;
    let state = ctx.state;
    let reason = parse_reason(reason)?;
    let secret = state.environment(environment)?.secret(path)?;
    if let Some(expected) = expected.filter(|expected| *expected != secret.newest) {
        return Err(Rejection::conflict(path, secret.newest, expected));
    }
    let access = ctx.access();
    let mut open = ExposureView::for_caller(state, &access).for_secret(environment, secret);
    open.retain(|exposed| exposed.is_open() && (wanted.is_empty() || wanted.contains(exposed.cause)));
    let replaced = open.first().filter(|first| !first.location.is_current()).and_then(|first| first.location.version());
    let number = replaced.map_or(secret.newest, |version| version.number);
    let causes = Vec::from_iter(open.iter().map(|exposed| exposed.cause.clone()).collect::<BTreeSet<_>>());
    if causes.is_empty() || wanted.iter().any(|cause| !causes.contains(cause)) {
        return Err(Rejection::missing(ObjectKind::Exposure, format!("of the current value of {path}")));
    }
    for cause in &causes {
        let involved = match cause {
            ExposureCause::BreakGlass(id) => state.areas.break_glass.incident(*id).map(|incident| &incident.request.requester),
            cause => cause.principal(),
        };
        involved.map_or(Ok(()), |name| check_independent(ctx, name, environment.as_str(), path.as_str()))?;
    }
    let environment = environment.clone();
    let path = path.clone();
    let version = VersionId { secret: secret.id, number };
    Ok(vec![to_event(ExposuresEvent::SignedOff { environment, path, version, causes, reason })])
}

fn sign_off_account(ctx: &RequestContext<'_>, account: &PrincipalName, leavers: &[PrincipalName], reason: &str) -> Events {
    for name in std::iter::once(account).chain(leavers) {
        ctx.permit_system(Capability::Identities, name.as_str())?;
        check_independent(ctx, name, "the system", account.as_str())?;
    }
    let reason = parse_reason(reason)?;
    let has_set_up = |leaver: &&PrincipalName| {
        let person = Leaver { principals: [(*leaver).clone()].into(), entity: None };
        ctx.state.items_of_kind(&person, ItemKind::Account).iter().any(|item| item.id.name == account.as_str())
    };
    let leavers: Vec<PrincipalName> = leavers.iter().filter(has_set_up).cloned().collect();
    if leavers.is_empty() {
        return Err(Rejection::not_found("among the open accounts of this person,", account));
    }
    Ok(vec![to_event(ExposuresEvent::AccountSignedOff { account: account.clone(), leavers, reason })])
}

/// Rejects a sign-off by the person whom it concerns, even through another login or token. Root is exempt, because it is the
/// creator of many tokens and not a single person.
pub(super) fn check_independent(
    ctx: &RequestContext<'_>,
    involved: &PrincipalName,
    environment: &str,
    subject: &str,
) -> Result<(), Rejection> {
    let logins = ctx.state.leaver(involved).principals;
    let mut callers = ctx.state.lineage_principals(ctx.token).into_iter().chain([&ctx.token.principal]);
    if involved.as_str() == ROOT || !callers.any(|name| logins.contains(name)) {
        return Ok(());
    }
    Err(Rejection::Denied {
        principal: ctx.token.principal.to_string(),
        capability: "sign off".to_owned(),
        subject: subject.to_owned(),
        environment: environment.to_owned(),
        why: format!("it concerns {involved}, so another person must sign it off"),
    })
}

pub(super) fn parse_reason(reason: &str) -> Result<String, Rejection> {
    Some(parse_line("reason", reason)?)
        .filter(|line| !line.is_empty())
        .ok_or_else(|| Rejection::invalid("a sign-off needs a reason"))
}

fn check_capacity(state: &State, added: usize) -> Result<(), Rejection> {
    if added == 0 || state.areas.exposures.count() + added <= EXPOSURES_MAX {
        return Ok(());
    }
    Err(Rejection::Limit(format!(
        "a cluster tracks at most {EXPOSURES_MAX} exposures: replace exposed versions, and destroy them"
    )))
}

fn to_event(event: ExposuresEvent) -> Event {
    Event::Area(AreaEvent::Exposures(event))
}
