//! One finding for each secret with an open exposure, also if it is deleted or one of Holdfast's own credentials.

use super::finding::{Finding, Kind};
use super::subject::{Fix, Subject};
use super::{Inputs, Survey};
use node_domain::areas::exposures::ExposureCause;
use node_domain::areas::posture::Action;
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::Stamp;
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::is_setting;
use node_domain::state::{CredentialStatus, ExposedCredential, ExposureView, ValueLocation};

/// An emergency rotation that takes longer has stalled, even if nothing has failed.
const STALLED_MS: u64 = 5 * 60 * 1000;

pub(super) fn check(Inputs { viewer, scope, .. }: &Inputs<'_>, survey: &mut Survey) {
    let state = viewer.state();
    let access = viewer.access_context();
    let view = access.as_ref().map_or_else(|| ExposureView::public(state), |access| ExposureView::for_caller(state, access));
    if let Some(why) = state.exposure_gap().or_else(|| view.gap(|_| true)) {
        survey.skip(format!("some exposures, because {why}"));
    }
    let mut open = view.list(|_| true);
    open.retain(|exposed| {
        exposed.is_open() && scope.owner.as_ref().is_none_or(|owner| *owner == exposed.location.secret.about.owner)
    });
    // Keep only the most severe exposure of each secret.
    open.sort_by_key(|item| {
        (item.location.secret.id, matches!(item.cause, ExposureCause::Leaver(_)), item.status != CredentialStatus::Current)
    });
    open.dedup_by_key(|exposed| exposed.location.secret.id);
    for env in state.environments().filter(|env| scope.environment.as_ref().is_none_or(|only| *only == env.metadata.name)) {
        let is_visible = viewer.secret_filter(env);
        for exposed in
            open.iter().filter(|item| *item.location.environment == env.metadata.name && is_visible(item.location.secret))
        {
            let ValueLocation { environment, secret, .. } = exposed.location;
            let may = |capability| viewer.may(capability, Some(environment), secret.path.as_str());
            let Some(version) = secret.versions.last().filter(|_| may(Capability::Audit) || may(Capability::Update)) else {
                continue;
            };
            let subject = Subject { state, environment, secret, version };
            survey.findings.push(finding(&subject, exposed, may(Capability::Audit), viewer.now));
        }
    }
}

/// Builds the finding for an exposure. Only auditors see who read the value.
///
/// A PDCA cycle gets no rotation task for a value that is exposed to a principal, who might be able to read the new value too.
fn finding(subject: &Subject<'_>, open: &ExposedCredential<'_>, may_audit: bool, now: Stamp) -> Finding {
    let Subject { state, environment, secret, .. } = *subject;
    let how = open.cause.describe(open.exposure.access, |name| if may_audit { state.label(name) } else { "someone".to_owned() });
    let run = subject.rotation().runs.get(&secret.id);
    let is_rotating = run.is_some() || subject.rotation().queued.contains_key(&secret.id);
    let is_on_time = run.is_none_or(|run| run.failures == 0) && now < open.exposure.since.plus_ms(STALLED_MS);
    let (severity, flags) = match open.cause {
        ExposureCause::Leaver(_) => (Severity::Warning, ""),
        ExposureCause::Emergency if is_rotating && is_on_time => (Severity::Warning, " --emergency --reason exposed"),
        _ => (Severity::Critical, " --emergency --reason exposed"),
    };
    let is_current = open.status == CredentialStatus::Current;
    let what = if is_current { "its current value is exposed" } else { "an earlier value is exposed, and not revoked" };
    let is_stalled = *open.cause == ExposureCause::Emergency && is_rotating && !is_on_time;
    let with_fix = |fix| Finding {
        alert: is_stalled.then_some(AlertKind::Rotation),
        ..subject.finding(Kind::Exposed, severity, format!("{what}: {how}"), fix)
    };
    if !is_current && is_rotating {
        return with_fix(subject.command("rotate status", ""));
    }
    if is_setting(environment, &secret.path) || !(is_current || state.is_revoked_by_rotation(open.location)) {
        let fix = format!("holdfast exposure sign-off {environment}:{} --reason revoked", secret.path);
        return with_fix(Fix::new(fix)).needs("its revocation in the system that accepts it");
    }
    let found = with_fix(subject.replace_command(flags));
    match open.cause {
        ExposureCause::Leak | ExposureCause::BreakGlass(_) if is_current => subject.with_rotation(found, Action::RotateExposed),
        _ => found,
    }
}
