//! Decides guard commands: alerts, sinks, environment settings, promotions and value rules.

pub(crate) mod alerts;
mod approvals;
mod event_alerts;
pub(crate) mod inspection;
pub(super) mod isolation;
mod promotions;
mod value_rules;
mod visibility;

pub use approvals::Approvals;
pub(super) use value_rules::Incoming;

use super::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::guard::{
    AlertKind, AlertMessage, EnvironmentChange, GuardCommand, GuardEvent, GuardSystemCommand, Severity, Sink, SinkSpec,
};
use crate::ids::{EnvironmentName, SinkName};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;

impl RequestContext<'_> {
    pub(crate) fn decide_guard(&self, command: GuardCommand) -> DecideResult {
        match command {
            GuardCommand::ListAlerts => self.list_system(Capability::Alerts, Operation::AlertList),
            GuardCommand::Acknowledge { alert } => self.acknowledge(alert),
            GuardCommand::TestAlert { severity, text } => self.test_alert(severity, text),
            GuardCommand::ListSinks => self.observe_system(Capability::Alerts, Operation::SinkList, String::new()),
            GuardCommand::PutSink(spec) => self.put_sink(spec, Vec::new()),
            GuardCommand::PutRoutedSink { sink, kinds } => self.put_sink(sink, kinds),
            GuardCommand::DeleteSink { name } => self.delete_sink(name),
            GuardCommand::SetEnvironment { environment, change } => self.set_environment(environment, change),
            GuardCommand::PlanPromotion { from, to, items } => self.plan_promotion(from, to, items),
            GuardCommand::ReadPromotion { id } => self.read_promotion(id),
            GuardCommand::ListPromotions => self.list_promotions(),
            GuardCommand::ApprovePromotion { id } => self.approve_promotion(id),
            GuardCommand::RejectPromotion { id, reason } => self.reject_promotion(id, reason),
            GuardCommand::CancelPromotion { id } => self.cancel_promotion(id),
            GuardCommand::ApplyPromotion { id, sealed } => self.apply_promotion(id, sealed),
            GuardCommand::PutRule(rule) => self.put_rule(*rule),
            GuardCommand::DeleteRule { name } => self.delete_rule(name),
            GuardCommand::ListRules => self.observe_system(Capability::Governance, Operation::RuleList, String::new()),
            GuardCommand::CheckRules { environment } => self.check_rules(environment),
        }
    }

    fn acknowledge(&self, alert: u64) -> DecideResult {
        self.permit_system(Capability::Alerts, &format!("alert-{alert}"))?;
        let outbox = &self.state.guard.outbox;
        let found = outbox.alert(alert).ok_or_else(|| Rejection::missing(ObjectKind::Alert, alert))?;
        if let Some((by, _)) = &found.acknowledged {
            return Err(Rejection::Exists { what: "acknowledgement of alert".into(), name: format!("{alert} by {by}") });
        }
        Ok((vec![Event::Guard(GuardEvent::AlertAcknowledged { alert })], CommandReply::Done))
    }

    fn test_alert(&self, severity: Severity, text: String) -> DecideResult {
        self.permit_system(Capability::Alerts, "test")?;
        if text.len() > limits::ALERT_TEXT_BYTES_MAX {
            return Err(Rejection::invalid(format!("the text of an alert is at most {} bytes", limits::ALERT_TEXT_BYTES_MAX)));
        }
        // A unique subject prevents deduplication, so that every test alert is delivered.
        let subject = format!("test {} by {}", self.seq(0).0, self.token.principal);
        let raised = alerts::alert(self.state, AlertKind::Test, severity, &subject, text);
        Ok((raised.into_iter().collect(), CommandReply::Done))
    }

    fn put_sink(&self, spec: SinkSpec, mut kinds: Vec<AlertKind>) -> DecideResult {
        self.permit_system(Capability::Alerts, spec.name.as_str())?;
        spec.check()?;
        let outbox = &self.state.guard.outbox;
        if outbox.sink(&spec.name).is_none() && outbox.sinks_count() >= limits::SINKS_MAX {
            return Err(Rejection::Limit(format!("the limit of {} alert sinks is reached: delete one", limits::SINKS_MAX)));
        }
        let digest = *blake3::hash(&spec.sealed).as_bytes();
        kinds.sort_unstable();
        kinds.dedup();
        let routed = (!kinds.is_empty()).then(|| GuardEvent::SinkRouted { name: spec.name.clone(), kinds });
        let put = GuardEvent::SinkPut { sink: Box::new(Sink::new(spec)), digest };
        Ok((std::iter::once(put).chain(routed).map(Event::Guard).collect(), CommandReply::Done))
    }

    pub(in crate::decide) fn set_environment(&self, environment: EnvironmentName, change: EnvironmentChange) -> DecideResult {
        self.permit_system(Capability::Governance, environment.as_str())?;
        self.state.environment(&environment)?;
        change.check()?;
        let warning = (change.approvals == Some(0)).then(|| {
            let text = format!("{} allowed promotions to {environment} to be applied without any approval", self.token.principal);
            // The subject must be more specific than the environment: of two alerts with the same subject, only the first is
            // delivered.
            let subject = format!("promotions to {environment}");
            alerts::alert(self.state, AlertKind::Governance, Severity::Warning, &subject, text)
        });
        let set = Event::Guard(GuardEvent::EnvironmentSet { environment, change });
        Ok((std::iter::once(set).chain(warning.flatten()).collect(), CommandReply::Done))
    }

    fn delete_sink(&self, name: SinkName) -> DecideResult {
        self.permit_system(Capability::Alerts, name.as_str())?;
        self.state.guard.outbox.sink(&name).ok_or_else(|| Rejection::missing(ObjectKind::Sink, &name))?;
        Ok((vec![Event::Guard(GuardEvent::SinkDeleted { name })], CommandReply::Done))
    }
}

/// Decides the cluster's own alert commands. They can arrive late, after the alert or sink is gone.
pub(crate) fn system_command(state: &State, _context: &Context, command: &GuardSystemCommand) -> DecideResult {
    let event = match command {
        GuardSystemCommand::Delivered { alert, sink } => {
            check_pending(state, *alert, sink)?;
            GuardEvent::AlertDelivered { alert: *alert, sink: sink.clone() }
        }
        GuardSystemCommand::Attempted { alert, sink, error } => {
            check_pending(state, *alert, sink)?;
            let error = limits::truncate(error.clone(), limits::ALERT_TEXT_BYTES_MAX);
            GuardEvent::AlertAttempted { alert: *alert, sink: sink.clone(), error }
        }
        GuardSystemCommand::Raise { kind, severity, subject, text } => {
            return raise(state, *kind, *severity, subject, text.as_str().into());
        }
        GuardSystemCommand::RaiseWithFacts { kind, severity, subject, message } => {
            return raise(state, *kind, *severity, subject, message.clone());
        }
    };
    Ok((vec![Event::Guard(event)], CommandReply::Done))
}

fn raise(state: &State, kind: AlertKind, severity: Severity, subject: &str, message: AlertMessage) -> DecideResult {
    let limit_reached = || Rejection::Limit(format!("repeats of an alert about {subject} are no longer counted"));
    Ok((vec![alerts::alert(state, kind, severity, subject, message).ok_or_else(limit_reached)?], CommandReply::Done))
}

fn check_pending(state: &State, alert: u64, sink: &SinkName) -> Result<(), Rejection> {
    let is_pending = state.guard.outbox.alert(alert).is_some_and(|alert| alert.owed.contains(sink));
    if is_pending { Ok(()) } else { Err(Rejection::missing(ObjectKind::Alert, format!("{alert} pending for {sink}"))) }
}
