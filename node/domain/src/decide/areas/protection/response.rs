//! What a finding leads to: its record, the measures of its rule, and one alert that explains them.

use proto_time::duration::single_unit;

use super::to_event;
use crate::areas::protection::measure_path;
use crate::areas::protection::{Action, ESCALATIONS_MAX, Escalation, Finding, Measure, ProtectionEvent, RuleKind};
use crate::decide::alert;
use crate::event::Event;
use crate::guard::{AlertKind, AlertMessage, Severity, with_manual};
use crate::ids::Stamp;
use crate::limits;
use crate::state::State;
use std::sync::Arc;

const MANUAL: &str = "operate/detection.md#respond-to-an-alert";
/// The explanation is truncated to this length, so that the measures fit in the alert.
const EXPLANATION_BYTES_MAX: usize = 400;
/// An existing measure with less time left than this does not prevent a new one, so that a recurring finding leaves no gap.
const OVERLAP_MS: u64 = 60 * 1000;

/// The records for a finding. `first` is the number that the first of them will have.
pub(super) fn finding_records(state: &State, now: Stamp, first: u64, finding: Finding) -> Vec<Event> {
    let protection = &state.areas.protection;
    let rule = state.areas.protection.rule(finding.rule);
    if finding.is_informational() {
        let subject = format!("{} by replicas: {}", finding.rule.word(), finding.subject);
        let raised = alert(state, AlertKind::Anomaly, Severity::Note, &subject, finding.text.as_str());
        let detected = to_event(ProtectionEvent::Detected {
            finding: Arc::new(Finding { counts_replicas: false, ..finding }),
            escalation: None,
        });
        return std::iter::once(detected).chain(raised).collect();
    }
    let plan = Plan::new(state, now, first + 1, &finding, &rule.actions);
    let kind = if finding.rule == RuleKind::Canary { AlertKind::Canary } else { AlertKind::Anomaly };
    let is_critical = !plan.measures.is_empty() || finding.rule.is_decided_with_read();
    let severity = if is_critical { Severity::Critical } else { Severity::Warning };
    // Alerts with the same subject are deduplicated, so an alert that imposes measures gets a unique subject.
    let suffix = plan.measures.first().map(|measure| format!(" (measure {})", measure.id)).unwrap_or_default();
    let topic =
        limits::truncate(format!("{}: {}", finding.rule.word(), finding.subject), limits::ALERT_SUBJECT_BYTES_MAX - suffix.len());
    let raised = alert(state, kind, severity, &format!("{topic}{suffix}"), plan.text(&finding.text));
    let is_unseen = |(kind, subject)| state.guard.outbox.find_duplicate(kind, subject, now).is_none();
    let is_new = matches!(&raised, Some(Event::Guard(event)) if event.alert_key().is_some_and(is_unseen));
    if !is_new && finding.rule.is_decided_with_read() {
        // A client can repeat these as fast as it likes. Its read or denial has a record already.
        return raised.into_iter().filter(|_| finding.rule == RuleKind::Canary).collect();
    }
    let escalates = is_new && rule.escalate_after_ms > 0 && protection.escalations().len() < ESCALATIONS_MAX;
    let escalation = escalates.then(|| (plan.alert, now.plus_ms(rule.escalate_after_ms)));
    plan.records(ProtectionEvent::Detected { finding: Arc::new(finding), escalation }, raised)
}

/// The records for an alert that nobody has acknowledged in time.
pub(super) fn escalation_records(state: &State, now: Stamp, Escalation { alert: id, finding, .. }: &Escalation) -> Vec<Event> {
    let rule = state.areas.protection.rule(finding.rule);
    let plan = Plan::new(state, now, state.revision.0 + 2, finding, &rule.escalate_actions);
    let text = plan.text(&format!("nobody has acknowledged alert {id}: {}", finding.text));
    let raised = alert(state, AlertKind::Escalation, Severity::Critical, &format!("alert {id} is unacknowledged"), text);
    plan.records(ProtectionEvent::Escalated { subject: format!("alert-{id}"), alert: *id }, raised)
}

/// What a measure does, in a few words.
pub(super) fn summary(measure: &Measure) -> String {
    let who = &measure.principal;
    match (&measure.environment, measure.action) {
        (Some(environment), _) => format!("seal of {environment}"),
        (None, Action::RateLimit) => format!("limit of {} reads a minute for {who}", measure.reads_per_minute),
        (None, Action::Rotate) => format!("rotation of what {who} has read"),
        (None, _) => format!("suspension of {who}"),
    }
}

/// The measures for one finding, and why others are not imposed.
struct Plan {
    measures: Vec<Measure>,
    withheld: Vec<String>,
    /// The id of the alert, whose record follows those of the measures.
    alert: u64,
}

impl Plan {
    /// `first` is the number that the record of the first measure will have.
    fn new(state: &State, now: Stamp, first: u64, finding: &Finding, actions: &[Action]) -> Plan {
        let mut measures = Vec::new();
        let mut withheld = Vec::new();
        for action in actions {
            match measure(state, now, finding, *action) {
                Ok(measure) => measures.push(Measure { id: first + measures.len() as u64, ..measure }),
                Err(why) => withheld.push(format!("No new {} measure: {why}", action.word())),
            }
        }
        let alert = first + measures.len() as u64;
        measures.iter_mut().for_each(|measure| measure.alert = alert);
        Plan { measures, withheld, alert }
    }

    fn text(&self, explanation: &str) -> AlertMessage {
        let imposed = self.measures.iter().map(|measure| {
            let id = measure.id;
            let time = single_unit(measure.ends.as_ms() - measure.begins.as_ms());
            match measure.action {
                Action::Rotate => format!("Measure {id}: {}", summary(measure)),
                _ => format!("Measure {id}: {} for {time}; `holdfast protect lift {id}` ends it", summary(measure)),
            }
        });
        let explanation = limits::truncate(explanation.to_owned(), EXPLANATION_BYTES_MAX);
        let sentences: Vec<_> = std::iter::once(explanation).chain(imposed).chain(self.withheld.iter().cloned()).collect();
        with_manual(&sentences.join(". "), MANUAL)
    }

    fn records(self, first: ProtectionEvent, raised: Option<Event>) -> Vec<Event> {
        let imposed =
            |measure: Measure| ProtectionEvent::Imposed { subject: measure_path(measure.id), measure: Arc::new(measure) };
        std::iter::once(first).chain(self.measures.into_iter().map(imposed)).map(to_event).chain(raised).collect()
    }
}

/// The measure for one action, without its ids; or why there is none.
fn measure(state: &State, now: Stamp, finding: &Finding, action: Action) -> Result<Measure, String> {
    let protection = &state.areas.protection;
    let rule = state.areas.protection.rule(finding.rule);
    let principal = finding.principal.as_ref().ok_or("it was caused by several principals, by a store, or under break-glass")?;
    let environment = match action {
        Action::Seal => Some(finding.environment.clone().ok_or("the principal has read in no environment")?),
        _ => None,
    };
    let existing = match &environment {
        Some(environment) => protection.seal_of(environment, now),
        None => protection.measure_against(principal, action, now),
    };
    if let Some(existing) = existing.filter(|existing| existing.ends > now.plus_ms(OVERLAP_MS.min(rule.duration_ms / 2))) {
        return Err(format!("measure {} is active", existing.id));
    }
    if action == Action::Suspend && state.is_last_administrator(principal, now) {
        return Err(format!("{principal} is the last administrator"));
    }
    if !protection.has_measure_capacity() {
        return Err("too many measures are active".to_owned());
    }
    Ok(Measure {
        id: 0,
        action,
        rule: finding.rule,
        principal: principal.clone(),
        environment,
        text: finding.text.clone(),
        alert: 0,
        begins: now,
        // A rotate measure is closed once its rotations have started. Give it a fixed duration, so that it does not expire before
        // that.
        ends: now.plus_ms(if action == Action::Rotate { limits::LATE_MS } else { rule.duration_ms }),
        reads_per_minute: if action == Action::RateLimit { rule.reads_per_minute } else { 0 },
        minute: (Stamp(0), 0),
        rotated: 0,
        not_rotated: 0,
        closure: None,
    })
}
