//! Who may export the index of stored values, report matches, and consent to the indexing of guessable values.

use crate::areas::AreaEvent;
use crate::areas::exposures::{Access, ExposureCause, VersionId};
use crate::areas::scan::{Consent, ScanCommand, ScanEvent, ScanSystemCommand, Scope};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext, alert, quota};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::{EnvironmentName, SecretPath};
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::state::State;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &ScanCommand) -> DecideResult {
    permit(ctx, command)?;
    let consents = &ctx.state.areas().scan;
    let observed = |operation, environment: &EnvironmentName, prefix: &String| Event::Observed {
        operation,
        environment: Some(environment.clone()),
        subject: prefix.clone(),
    };
    let event = match command {
        ScanCommand::Export { environment, prefix } => observed(Operation::ScanExport, environment, prefix),
        ScanCommand::Report { environment, prefix } => observed(Operation::ScanReport, environment, prefix),
        ScanCommand::ListConsents { environment, prefix } => observed(Operation::ScanConsentList, environment, prefix),
        ScanCommand::RecordLeak { environment, path, version, is_current } => {
            return record_leak(ctx, environment, path, *version, *is_current);
        }
        ScanCommand::Consent(consent) => {
            if !consents.contains(consent) {
                let scopes = consents.scopes(&consent.environment).map(Scope::as_str);
                quota::SCAN_CONSENTS.check_folder(consents.count(), consent.scope.as_str(), scopes)?;
            }
            event(ScanEvent::ConsentGiven(consent.clone()))
        }
        ScanCommand::Withdraw(consent) if !consents.contains(consent) => {
            return Err(Rejection::not_found("scan consent", consent.scope.as_str()));
        }
        ScanCommand::Withdraw(consent) => event(ScanEvent::ConsentWithdrawn(consent.clone())),
    };
    Ok((vec![event], CommandReply::Done))
}

pub(super) fn system_command(_state: &State, _context: &Context, system_command: &ScanSystemCommand) -> DecideResult {
    match *system_command {}
}

/// Checks the permissions of a command, also when it is repeated.
pub(super) fn permit(ctx: &RequestContext<'_>, command: &ScanCommand) -> Result<(), Rejection> {
    let (capability, environment, prefix) = match command {
        ScanCommand::Export { environment, prefix } | ScanCommand::Report { environment, prefix } => {
            (Capability::Scan, environment, prefix)
        }
        ScanCommand::ListConsents { environment, prefix } => (Capability::List, environment, prefix),
        ScanCommand::RecordLeak { environment, path, .. } => {
            return ctx.permit_operation(Operation::ScanLeak, environment, path.clone());
        }
        ScanCommand::Consent(consent) | ScanCommand::Withdraw(consent) => return permit_consent(ctx, consent),
    };
    let permit = ctx.state.authorize_under(&ctx.access(), capability, environment, prefix.clone());
    permit.map_err(|rejection| ctx.classify_denial(environment, prefix, rejection))?;
    ctx.state.environment(environment)?;
    match command {
        ScanCommand::ListConsents { .. } => ctx.state.check_unsealed_at(environment, prefix),
        _ => ctx.gate().check_unsealed(environment, prefix),
    }
}

/// An index lets its holder guess a weak value, so only a caller who may read all values in the scope can allow it.
fn permit_consent(ctx: &RequestContext<'_>, Consent { environment, scope }: &Consent) -> Result<(), Rejection> {
    for capability in [Capability::Metadata, Capability::Read] {
        match scope.prefix() {
            Some(prefix) => {
                let permit = ctx.state.authorize_all_under(&ctx.access(), capability, environment, prefix);
                permit.map_err(|rejection| ctx.classify_denial(environment, prefix, rejection))?;
            }
            None => drop(ctx.permit(capability, environment, SecretPath::parse(scope.as_str())?)?),
        }
    }
    ctx.state.environment(environment)?;
    ctx.state.check_unsealed_at(environment, scope.prefix().unwrap_or(scope.as_str()))
}

/// A leak starts no rotation: otherwise every reader could cause an outage by reporting a value.
fn record_leak(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    path: &SecretPath,
    version: u64,
    is_current: bool,
) -> DecideResult {
    let secret = ctx.state.environment(environment)?.secret(path)?;
    let (severity, advice) = if !is_current {
        (Severity::Warning, "it has been replaced; make sure that it no longer works".to_owned())
    } else if ctx.state.custody(environment, secret).is_rotatable() {
        (Severity::Critical, format!("replace it with `holdfast rotate now {path} -e {environment} --emergency --reason leaked`"))
    } else {
        (Severity::Critical, format!("revoke it, and store a new one with `holdfast secret put {path} -e {environment}`"))
    };
    let text = format!("a scan by {} found the value of {path} v{version} in {environment}: {advice}", ctx.token.principal);
    let raised = alert(ctx.state, AlertKind::Leak, severity, &format!("{environment}:{path} v{version}"), text);
    let found = ScanEvent::LeakFound { environment: environment.clone(), path: path.clone(), secret: secret.id, version };
    let versions = vec![(VersionId { secret: secret.id, number: version }, Access::Read)];
    let opened = super::exposures::opened_event(ExposureCause::Leak, versions);
    Ok((std::iter::once(event(found)).chain(raised).chain(opened).collect(), CommandReply::Done))
}

fn event(event: ScanEvent) -> Event {
    Event::Area(AreaEvent::Scan(event))
}
