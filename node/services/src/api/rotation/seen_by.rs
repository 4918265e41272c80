//! Selects the secrets of `rotate now --seen-by` and of an offboarding, and records their values as exposed.

use super::copies::Reads;
use crate::api::audit::coverage::Reach;
use crate::api::known_values::{self, KnownValues};
use crate::api::people;
use crate::request::{Caller, Reply, ServiceContext};
use node_core::journal_index;
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::exposures::{Access, BATCH_SIZE, ExposureCause, ExposuresCommand};
use node_domain::decide::Trigger;
use node_domain::ids::{EnvironmentName, PrincipalName, SecretId, SecretPath, Stamp};
use node_domain::operation::Operation;
use node_domain::state::{Exposed, ExposureView, ValuePlace};
use node_domain::{Command, State, limits};
use proto::v1;
use std::collections::BTreeSet;

/// A version of a secret.
pub(super) type Selected = (EnvironmentName, SecretId, u64);

/// What a person knows. That is a query of the audit log, and is recorded as one.
pub(super) async fn select(services: &ServiceContext, caller: &Caller, message: &v1::RotateNowRequest) -> Reply<Reads> {
    let reader: String = message.seen_by.chars().take(limits::QUOTE_BYTES_MAX).collect();
    let caller = caller.again().doing(Operation::AuditQuery);
    let command = Command::Audit { operation: caller.operation, subject: format!("what {reader} has read") };
    let asked = services.submit(&caller, message, Ok(command)).await?;
    let (state, since) = (&asked.view.state, Stamp(message.from_ms.saturating_mul(1000)));
    let logins = people::logins(services, &caller, state, &message.seen_by, Reach::Archive).await?;
    let asking = caller.asking(&asked.view, caller.token_of_answer(&asked.view)?);
    let (exposures, mut seen) = (ExposureView::of(state, &asking), BTreeSet::new());
    for login in &logins {
        let known = known_values::of(services, login, since).await?;
        if message.offboarding {
            seen.extend(still_open(state, &exposures, login, &known));
        } else {
            let reads = journal_index::count_since(services, since, |start| journal_index::seen_by(services, login, start)).await;
            let reads = reads.map_err(|why| Refused::unavailable(why.to_string()))?;
            seen.extend(reads.into_iter().map(|read| (read.environment, read.secret, read.version)));
            seen.extend(still_current(&exposures, &known));
            // An offboarding recommends this command to skip the grace period.
            let open = exposures
                .list(|cause| message.emergency && message.from_ms == 0 && *cause == ExposureCause::Leaver(login.clone()));
            let open = open.into_iter().filter(Exposed::is_open).map(|exposed| exposed.place);
            seen.extend(open.filter(|at| state.may_replace(Trigger::Schedule, at.environment, at.secret)).map(selected));
        }
        // The rotation matters more than the list.
        if let Err(why) = report(services, &caller, message, login, &known).await {
            caller.warn(format!("what {login} knows was not recorded as exposed: {why}"));
        }
    }
    if message.from_ms > 0 && journal_index::countable(services, since) > since {
        caller.warn("that time is in the archived part of the audit log, so earlier reads are included too");
    }
    let covered = known_values::covered(services, &logins, message.from_ms).await?;
    let gaps = covered.gaps.iter().map(|gap| format!("{reader} may have read more: {}", gap.text)).collect();
    Ok(Reads { asked, seen, gaps })
}

/// The selected paths in one environment. An offboarding gets as many as fit into a request, first those that it can start to rotate.
pub(super) fn paths(reads: &Reads, environment: &EnvironmentName, message: &v1::RotateNowRequest) -> Reply<Vec<SecretPath>> {
    let state = &reads.asked.view.state;
    let (home, rotation) = (state.environment(environment)?, state.rotation().of(environment));
    let mut secrets: Vec<_> = reads.seen.iter().filter_map(|(_, secret, _)| home.secret_by_id(*secret)).collect();
    if message.offboarding {
        secrets.sort_by_cached_key(|secret| {
            rotation.wishes.contains_key(&secret.id) || !state.may_replace(Trigger::Schedule, environment, secret)
        });
        secrets.truncate(limits::ROTATE_NOW_MAX);
    }
    Ok(secrets.into_iter().map(|secret| secret.path.clone()).collect())
}

/// The secrets that use a value which the leaver knows, and which nobody has signed off.
fn still_open(state: &State, exposures: &ExposureView<'_>, leaver: &PrincipalName, known: &KnownValues) -> Vec<Selected> {
    let cause = ExposureCause::Leaver(leaver.clone());
    let recorded = exposures.list(|other| other.principal() == Some(leaver));
    let open = recorded.into_iter().filter(Exposed::is_open).map(|exposed| exposed.place);
    let new = known.keys().filter(|value| !state.is_exposed_by(**value, &cause)).flat_map(|value| exposures.uses_of(*value));
    let is_idle = |place: &ValuePlace<'_>| !state.rotation().of(place.environment).runs.contains_key(&place.secret.id);
    open.chain(new)
        .filter(|place| place.is_current() || (is_idle(place) && state.is_revoked_by_rotation(*place)))
        .map(selected)
        .collect()
}

/// The secrets that were read and have not changed since. Their records may be archived.
fn still_current(exposures: &ExposureView<'_>, known: &KnownValues) -> Vec<Selected> {
    let places = known.keys().flat_map(|value| exposures.uses_of(*value));
    places.filter(|place| place.is_current() && known.get(&place.value) == Some(&Access::Read)).map(selected).collect()
}

fn selected(place: ValuePlace<'_>) -> Selected {
    (place.environment.clone(), place.secret.id, place.secret.newest)
}

/// Keeps listed what an emergency or an offboarding cannot rotate.
async fn report(
    services: &ServiceContext,
    caller: &Caller,
    message: &v1::RotateNowRequest,
    login: &PrincipalName,
    known: &KnownValues,
) -> Reply<()> {
    let cause = match (message.emergency, message.offboarding) {
        (true, _) if !message.reason.trim().is_empty() => ExposureCause::Compromised(login.clone()),
        (false, true) => ExposureCause::Leaver(login.clone()),
        _ => return Ok(()),
    };
    let versions = known_values::to_record(&services.view().state, known, &cause);
    for batch in versions.chunks(BATCH_SIZE) {
        let command = AreaCommand::Exposures(ExposuresCommand::Report { cause: cause.clone(), versions: batch.to_vec() });
        services.submit(&caller.again().doing(Operation::ExposureReport), message, Ok(Command::Area(Box::new(command)))).await?;
    }
    Ok(())
}
