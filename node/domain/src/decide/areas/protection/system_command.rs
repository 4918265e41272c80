//! The leader's own protection commands. Each step follows from the state, so a new leader continues where the old one stopped.

use super::{response, to_event};
use crate::areas::protection::{
    Action, Escalation, Finding, Measure, ProtectionEvent, ProtectionSystemCommand, RuleKind, measure_path,
};
use crate::decide::{CommandReply, Context, DecideResult, Trigger, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::{EnvironmentName, SecretId, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::rotation::RotationEvent;
use crate::secret::Secret;
use crate::state::State;

impl State {
    /// The escalations and ends of measures that are due at `now`.
    pub fn protection_due(&self, now: Stamp) -> impl Iterator<Item = ProtectionSystemCommand> + '_ {
        let protection = &self.areas.protection;
        let escalations = protection.escalations().filter(move |waiting| waiting.due <= now || self.is_acknowledged(waiting));
        let ended = protection.open_measures().filter(move |measure| measure.ends <= now);
        let escalations = escalations.map(|waiting| ProtectionSystemCommand::Escalate { alert: waiting.alert });
        escalations.chain(ended.map(|measure| ProtectionSystemCommand::End { id: measure.id }))
    }

    /// Whether a finding on the journal is still to be reported.
    #[must_use]
    pub fn needs_report(&self, finding: &Finding) -> bool {
        let protection = &self.areas.protection;
        let rule = self.areas.protection.rule(finding.rule);
        // Ten denials within a minute have raised their own alert, and a second one would add nothing.
        let is_duplicate = rule.kind == RuleKind::Denials
            && rule.actions.is_empty()
            && rule.escalate_after_ms == 0
            && self.guard.outbox.find_duplicate(AlertKind::Refusals, &finding.subject, finding.at).is_some();
        let is_new = protection.progress().reported < Some(finding.position());
        rule.enabled && !rule.kind.is_decided_with_read() && is_new && !is_duplicate
    }

    /// The secret of a version that was read, if readers still get that version and no rotation is about to replace it.
    #[must_use]
    pub fn still_exposed(&self, environment: &EnvironmentName, secret: SecretId, version: u64) -> Option<&Secret> {
        let found = self.environments.get(environment)?.secret_by_id(secret)?;
        let rotation = self.rotation.environment(environment);
        let is_running = rotation.runs.get(&secret).is_some_and(|run| !run.is_published() && !run.is_given_up);
        let is_rotating = is_running || rotation.queued.contains_key(&secret);
        (found.newest == version && !is_rotating && !self.areas.protection.is_canary(secret)).then_some(&**found)
    }

    /// Whether a measure can start a rotation of this secret. The rotation is unattended, so it does not replace a value that a
    /// person chose to keep.
    #[must_use]
    pub fn can_start_rotation(&self, environment: &EnvironmentName, secret: &Secret) -> bool {
        self.keys.check_unsealed(environment).is_ok()
            && self.may_replace(Trigger::Detection, environment, secret)
            && self.may_rotate_now(environment, &secret.path, false).is_ok()
    }

    fn is_acknowledged(&self, waiting: &Escalation) -> bool {
        self.guard.outbox.alert(waiting.alert).is_some_and(|alert| alert.acknowledged.is_some())
    }
}

pub(in crate::decide::areas) fn system_command(
    state: &State,
    context: &Context,
    system_command: &ProtectionSystemCommand,
) -> DecideResult {
    let protection = &state.areas.protection;
    let now = context.stamp;
    let events = match system_command {
        ProtectionSystemCommand::Report(finding) if state.needs_report(finding) => {
            response::finding_records(state, now, state.revision.0 + 1, Finding::clone(finding))
        }
        ProtectionSystemCommand::ReportReplicas(finding) if state.needs_report(finding) => {
            let finding = Finding { counts_replicas: true, ..Finding::clone(finding) };
            response::finding_records(state, now, state.revision.0 + 1, finding)
        }
        ProtectionSystemCommand::Report(finding) | ProtectionSystemCommand::ReportReplicas(finding) => {
            return Err(Rejection::not_found("unreported finding at record", finding.record));
        }
        ProtectionSystemCommand::Escalate { alert } => match protection.escalation(*alert) {
            Some(waiting) if state.is_acknowledged(waiting) => {
                vec![to_event(ProtectionEvent::Settled { subject: format!("alert-{alert}"), alert: *alert })]
            }
            Some(waiting) if waiting.due <= now => response::escalation_records(state, now, waiting),
            _ => return Err(Rejection::not_found("due escalation of alert", alert)),
        },
        ProtectionSystemCommand::End { id } => {
            let measure = protection.measure(*id).filter(|measure| measure.closure.is_none() && measure.ends <= now);
            let measure = measure.ok_or_else(|| Rejection::not_found("due end of measure", id))?;
            end(state, measure, Severity::Note, "")
        }
        ProtectionSystemCommand::Rotate { id, secrets, not_rotated } => {
            let measure = protection.measure(*id).filter(|measure| measure.action == Action::Rotate && measure.is_active(now));
            rotate(state, measure.ok_or_else(|| Rejection::not_found("active rotation measure", id))?, secrets, *not_rotated)?
        }
    };
    Ok((events, CommandReply::Done))
}

fn end(state: &State, measure: &Measure, severity: Severity, result: &str) -> Vec<Event> {
    let id = measure.id;
    let text = format!("measure {id} ({}) has ended{result}", response::summary(measure));
    let raised = alert(state, AlertKind::Protection, severity, &format!("measure {id} ended"), text);
    std::iter::once(to_event(ProtectionEvent::Ended { subject: measure_path(id), id })).chain(raised).collect()
}

/// The rotations keep their grace period, so a false alarm stops no service.
fn rotate(
    state: &State,
    measure: &Measure,
    secrets: &[(EnvironmentName, SecretId, u64)],
    others: Option<u32>,
) -> Result<Vec<Event>, Rejection> {
    if secrets.len() > limits::ROTATE_NOW_MAX {
        return Err(Rejection::Limit(format!("at most {} rotations are started at once", limits::ROTATE_NOW_MAX)));
    }
    let id = measure.id;
    let who = &measure.principal;
    let mut rotations = Vec::new();
    let mut rotated = 0;
    let mut not_rotated = others.unwrap_or(0);
    for (environment, secret, version) in secrets {
        let Some(secret) = state.still_exposed(environment, *secret, *version) else { continue };
        if !state.can_start_rotation(environment, secret) {
            not_rotated += 1;
            continue;
        }
        rotated += 1;
        rotations.push(Event::Rotation(RotationEvent::Wanted {
            environment: environment.clone(),
            path: secret.path.clone(),
            secret: secret.id,
            reason: format!("{who} read v{version}: protective measure {id}"),
            is_emergency: false,
        }));
    }
    let mut events = vec![to_event(ProtectionEvent::RotationsStarted { subject: measure_path(id), id, rotated, not_rotated })];
    events.append(&mut rotations);
    if others.is_some() {
        let rotated = measure.rotated + rotated;
        let left = measure.not_rotated + not_rotated;
        let advice = if left > 0 {
            format!(". Replace them yourself: `holdfast audit seen {who}` lists what was read")
        } else {
            String::new()
        };
        let result = format!(". Rotations started: {rotated}. Secrets that Holdfast cannot rotate: {left}{advice}");
        events.extend(end(state, measure, if left > 0 { Severity::Warning } else { Severity::Note }, &result));
    }
    Ok(events)
}
