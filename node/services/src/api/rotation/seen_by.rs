//! Selects the secrets of `rotate now --seen-by` and of an offboarding, and records their values as exposed.

use super::copies::SeenValues;
use crate::api::audit::coverage::SearchDepth;
use crate::api::audit::index_error;
use crate::api::known_values::{self, KnownValues};
use crate::api::people;
use crate::request::{Caller, Reply, ServiceContext};
use node_core::journal_index;
use node_domain::areas::AreaCommand;
use node_domain::areas::exposures::{Access, BATCH_SIZE, ExposureCause, ExposuresCommand};
use node_domain::decide::Trigger;
use node_domain::ids::{EnvironmentName, PrincipalName, SecretId, SecretPath, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::state::{ExposedCredential, ExposureView, ValueLocation};
use node_domain::{Command, State, limits};
use proto::v1;
use std::collections::BTreeSet;

/// A version of a secret.
pub(super) type SelectedVersion = (EnvironmentName, SecretId, u64);

/// Selects the values that a person has had access to. This queries the audit log, and is recorded as such a query.
pub(super) async fn select(services: &ServiceContext, caller: &Caller, message: &v1::RotateNowRequest) -> Reply<SeenValues> {
    let reader: String = message.seen_by.chars().take(limits::QUOTE_BYTES_MAX).collect();
    let caller = caller.follow_up().with_operation(Operation::AuditQuery);
    let command = Command::Audit { operation: caller.operation, subject: format!("what {reader} has read") };
    let query = services.submit(&caller, message, Ok(command)).await?;
    let state = &query.view.state;
    let since = Stamp(message.from_ms.saturating_mul(1000));
    let logins = people::resolve_logins(services, &caller, state, &message.seen_by, SearchDepth::Archive).await?;
    let access = caller.access(&query.view, caller.token_for_reply(&query.view)?);
    let exposures = ExposureView::for_caller(state, &access);
    let mut seen = BTreeSet::new();
    for login in &logins {
        let known = if message.offboarding {
            known_values::for_leaver(services, login, since).await?
        } else {
            known_values::for_principal(services, login, since).await?
        };
        if message.offboarding {
            seen.extend(select_open(state, &exposures, login, &known, message.emergency));
        } else {
            let reads = journal_index::count_since(services, since, |start| journal_index::read_by(services, login, start)).await;
            let reads = reads.map_err(index_error)?;
            seen.extend(reads.into_iter().map(|read| (read.environment, read.secret, read.version)));
            seen.extend(select_current(&exposures, &known));
            // A compromised user is offboarded first, so an emergency rotation includes a leaver's open exposures.
            let open = exposures
                .list(|cause| message.emergency && message.from_ms == 0 && *cause == ExposureCause::Leaver(login.clone()));
            let open = open.into_iter().filter(ExposedCredential::is_open).map(|exposed| exposed.location);
            seen.extend(open.filter(|at| state.may_replace(Trigger::Reader, at.environment, at.secret)).map(to_selected));
        }
        // The rotation matters more than recording the exposure.
        if let Err(why) = record_exposures(services, &caller, message, login, &known).await {
            caller.warn(format!("what {login} knows was not recorded as exposed: {why}"));
        }
    }
    if message.from_ms > 0 && journal_index::countable_since(services, since) > since {
        caller.warn("that time is in the archived part of the audit log, so earlier reads are included too");
    }
    let coverage = known_values::coverage_for(services, &logins, message.from_ms).await?;
    let gaps = coverage.gaps.iter().map(|gap| format!("{reader} may have read more: {}", gap.text)).collect();
    Ok(SeenValues { query, seen, gaps })
}

/// Returns the selected paths in one environment. For an offboarding, the list is cut to the request limit, and secrets whose
/// rotation can start now come first.
pub(super) fn paths(reads: &SeenValues, environment: &EnvironmentName, message: &v1::RotateNowRequest) -> Reply<Vec<SecretPath>> {
    let state = &reads.query.view.state;
    let env = state.environment(environment)?;
    let rotation = state.rotation().environment(environment);
    let mut secrets: Vec<_> = reads.seen.iter().filter_map(|(_, secret, _)| env.secret_by_id(*secret)).collect();
    if message.offboarding {
        secrets.sort_by_cached_key(|secret| {
            rotation.queued.contains_key(&secret.id) || !state.may_replace(Trigger::Offboarding, environment, secret)
        });
        secrets.truncate(limits::ROTATE_NOW_MAX);
    }
    Ok(secrets.into_iter().map(|secret| secret.path.clone()).collect())
}

/// Refuses the selected values that are still in use in other environments, so that the answer does not look complete.
pub(super) fn in_other_environments(caller: &Caller, reads: &SeenValues, here: &EnvironmentName) -> Vec<v1::RotationRefusal> {
    let view = &reads.query.view;
    let Ok(token) = caller.token_for_reply(view) else { return Vec::new() };
    let access = caller.access(view, token);
    let refusal = |(environment, id, version): &SelectedVersion| {
        let secret = view.state.still_exposed(environment, *id, *version).filter(|secret| secret.live().is_some())?;
        let may = |capability| view.state.authorize(&access, capability, Some(environment), secret.path.as_str()).is_ok();
        (environment != here && (may(Capability::Audit) || may(Capability::Update))).then(|| v1::RotationRefusal {
            path: format!("{environment}:{}", secret.path),
            why: format!("it is in another environment: repeat the command with `-e {environment}`"),
        })
    };
    reads.seen.iter().filter_map(refusal).take(limits::ROTATE_NOW_MAX).collect()
}

/// Selects the secrets that still use a value to which the leaver (the offboarded person) had access, unless the exposure was
/// signed off. An emergency also selects a replaced value whose rotation is still under way, to end its grace period.
fn select_open(
    state: &State,
    exposures: &ExposureView<'_>,
    leaver: &PrincipalName,
    known: &KnownValues,
    is_emergency: bool,
) -> Vec<SelectedVersion> {
    let cause = ExposureCause::Leaver(leaver.clone());
    let recorded = exposures.list(|other| other.principal() == Some(leaver));
    let open = recorded.into_iter().filter(ExposedCredential::is_open).map(|exposed| exposed.location);
    let new = known.keys().filter(|value| !state.is_exposed_by(**value, &cause)).flat_map(|value| exposures.uses_of(*value));
    let is_idle =
        |location: &ValueLocation<'_>| !state.rotation().environment(location.environment).runs.contains_key(&location.secret.id);
    open.chain(new)
        .filter(|location| {
            location.is_current() || if is_idle(location) { state.is_revoked_by_rotation(*location) } else { is_emergency }
        })
        .map(to_selected)
        .collect()
}

/// The secrets that were read and have not changed since. Their records may be archived.
fn select_current(exposures: &ExposureView<'_>, known: &KnownValues) -> Vec<SelectedVersion> {
    let locations = known.keys().flat_map(|value| exposures.uses_of(*value));
    locations
        .filter(|location| location.is_current() && known.get(&location.value) == Some(&Access::Read))
        .map(to_selected)
        .collect()
}

fn to_selected(location: ValueLocation<'_>) -> SelectedVersion {
    (location.environment.clone(), location.secret.id, location.secret.newest)
}

/// Records the known values as exposed, so that those which an emergency or an offboarding cannot rotate stay listed.
async fn record_exposures(
    services: &ServiceContext,
    caller: &Caller,
    message: &v1::RotateNowRequest,
    login: &PrincipalName,
    known: &KnownValues,
) -> Reply<()> {
    let cause = match (message.emergency, message.offboarding) {
        (_, true) => ExposureCause::Leaver(login.clone()),
        (true, false) if !message.reason.trim().is_empty() => ExposureCause::Compromised(login.clone()),
        _ => return Ok(()),
    };
    let versions = known_values::versions_to_record(&services.view().state, known, &cause);
    for batch in versions.chunks(BATCH_SIZE) {
        let command = AreaCommand::Exposures(ExposuresCommand::Report { cause: cause.clone(), versions: batch.to_vec() });
        services
            .submit(&caller.follow_up().with_operation(Operation::ExposureReport), message, Ok(Command::Area(Box::new(command))))
            .await?;
    }
    Ok(())
}
