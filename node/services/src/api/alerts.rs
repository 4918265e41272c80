//! The `Alerts` gRPC service.

use crate::api::convert;
use crate::request::{Call, Reply, ServiceContext, served};
use crate::tasks::alerts::Target;
use node_core::status::Refused;
use node_domain::guard::{Alert, AlertKind, GuardCommand, Outbox, Severity, Sink, SinkSpec};
use node_domain::ids::SinkName;
use node_domain::operation::Operation;
use node_domain::{Command, ObjectKind, Rejection, State, limits};
use proto::v1;
use std::sync::Arc;

/// Manages alerts and their sinks.
pub(crate) struct AlertsService(pub(crate) Arc<ServiceContext>);

/// The number of alerts listed if the request sets no limit.
const LIMIT_DEFAULT: usize = 100;

fn guard_command(command: GuardCommand) -> Command {
    Command::Guard(Box::new(command))
}

served! { alerts_server::Alerts for AlertsService }

impl AlertsService {
    async fn list(&self, call: Call<v1::ListAlertsRequest>) -> Reply<v1::ListAlertsResponse> {
        let (caller, message) = self.0.receive(call, Operation::AlertList);
        let committed = self.0.submit(&caller, &message, Ok(guard_command(GuardCommand::ListAlerts))).await?;
        let outbox = &committed.view.state.guard().outbox;
        let wanted = |alert: &&Arc<Alert>| {
            (message.id == 0 || alert.id == message.id) && !(message.open_only && alert.acknowledged.is_some())
        };
        let limit = if message.limit == 0 { LIMIT_DEFAULT } else { (message.limit as usize).min(limits::ALERTS_MAX) };
        let mut alerts: Vec<_> =
            outbox.alerts().rev().filter(wanted).take(limit).map(|alert| alert_to_proto(&committed.view.state, alert)).collect();
        alerts.reverse();
        if message.id > 0 && alerts.is_empty() {
            return Err(Rejection::missing(ObjectKind::Alert, message.id).into());
        }
        let counts = outbox.counts();
        Ok(v1::ListAlertsResponse { alerts, dropped: counts.dropped, lost: counts.lost, index: committed.index })
    }

    async fn acknowledge(&self, call: Call<v1::AcknowledgeAlertRequest>) -> Reply<v1::AcknowledgeAlertResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::AlertAcknowledge);
        let command = guard_command(GuardCommand::Acknowledge { alert: message.id });
        let committed = self.0.submit(&caller, &message, Ok(command)).await?;
        Ok(v1::AcknowledgeAlertResponse { index: committed.index })
    }

    async fn test(&self, call: Call<v1::TestAlertRequest>) -> Reply<v1::TestAlertResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::AlertTest);
        let text =
            if message.text.is_empty() { "this is a test alert; no action is needed".to_owned() } else { message.text.clone() };
        let command = parse_severity(&message.severity).map(|severity| guard_command(GuardCommand::TestAlert { severity, text }));
        let committed = self.0.submit(&caller, &message, command).await?;
        Ok(v1::TestAlertResponse { index: committed.index })
    }

    async fn put_sink(&self, call: Call<v1::PutSinkRequest>) -> Reply<v1::AlertSink> {
        let (caller, message) = self.0.receive_change(call, Operation::SinkPut);
        self.0.await_system_key(&caller).await?;
        let parse = || {
            let name = SinkName::parse(&message.name)?;
            let (target, kind, destination) = Target::parse(message.to.as_ref())?;
            let sealed = target.seal(&self.0.barrier, &name).map_err(|error| Rejection::NodeFault(error.to_string()))?.into();
            let spec = SinkSpec { name, kind, place: destination, sealed, least: parse_severity(&message.least)? };
            let kinds = message.kinds.iter().map(|word| AlertKind::parse(word)).collect::<Result<Vec<_>, _>>()?;
            let command =
                if kinds.is_empty() { GuardCommand::PutSink(spec) } else { GuardCommand::PutRoutedSink { sink: spec, kinds } };
            Ok::<_, Rejection>(guard_command(command))
        };
        let committed = self.0.submit(&caller, &message, parse()).await?;
        let outbox = &committed.view.state.guard().outbox;
        let name = SinkName::parse(&message.name)?;
        let sink = outbox.sink(&name).ok_or_else(|| Refused::not_found(format!("sink {name} was deleted meanwhile")))?;
        Ok(sink_to_proto(outbox, sink))
    }

    async fn delete_sink(&self, call: Call<v1::DeleteSinkRequest>) -> Reply<v1::DeleteSinkResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SinkDelete);
        let parse = || Ok::<_, Rejection>(guard_command(GuardCommand::DeleteSink { name: SinkName::parse(&message.name)? }));
        let committed = self.0.submit(&caller, &message, parse()).await?;
        Ok(v1::DeleteSinkResponse { index: committed.index })
    }

    async fn list_sinks(&self, call: Call<v1::ListSinksRequest>) -> Reply<v1::ListSinksResponse> {
        let (caller, message) = self.0.receive(call, Operation::SinkList);
        let committed = self.0.submit(&caller, &message, Ok(guard_command(GuardCommand::ListSinks))).await?;
        let outbox = &committed.view.state.guard().outbox;
        let sinks = outbox.sinks().map(|sink| sink_to_proto(outbox, sink)).collect();
        Ok(v1::ListSinksResponse { sinks, index: committed.index })
    }
}

fn parse_severity(word: &str) -> Result<Severity, Rejection> {
    if word.is_empty() { Ok(Severity::Warning) } else { Severity::parse(word) }
}

fn alert_to_proto(state: &State, alert: &Alert) -> v1::Alert {
    let outbox = &state.guard().outbox;
    let (by, at) = alert.acknowledged.as_ref().map(|(by, at)| (by.to_string(), at.as_ms())).unwrap_or_default();
    let name_of = |text: &str| Some(state.label_text(text)).filter(|label| label != text).unwrap_or_default();
    v1::Alert {
        subject_name: name_of(&alert.subject),
        acknowledged_by_name: name_of(&by),
        id: alert.id,
        kind: alert.kind.word().to_owned(),
        severity: alert.severity.word().to_owned(),
        subject: alert.subject.clone(),
        text: state.label_text(&alert.text),
        first_at_ms: alert.first.as_ms(),
        last_at_ms: alert.last.as_ms(),
        count: alert.count,
        owed: alert.owed.iter().map(ToString::to_string).collect(),
        attempts: alert.attempts,
        acknowledged_by: by,
        acknowledged_at_ms: at,
        no_sink: alert.is_delivered() && !outbox.has_sink_for(alert.kind, alert.severity),
    }
}

/// Converts a sink, including its delivery backlog.
fn sink_to_proto(outbox: &Outbox, sink: &Sink) -> v1::AlertSink {
    let mut waiting = outbox.alerts().filter(|alert| alert.owed.contains(&sink.name)).peekable();
    let oldest = waiting.peek().map_or(0, |alert| alert.first.as_ms());
    v1::AlertSink {
        name: sink.name.to_string(),
        kind: sink.kind.word().to_owned(),
        place: sink.place.clone(),
        least: sink.least.word().to_owned(),
        delivered: sink.delivered,
        failures: sink.failures,
        last_error: sink.last_error.clone(),
        resumes_at_ms: if sink.failures == 0 { 0 } else { sink.resumes.as_ms() },
        waiting: waiting.count() as u64,
        oldest_at_ms: oldest,
        kinds: outbox.kinds_of(&sink.name).iter().map(|kind| kind.word().to_owned()).collect(),
    }
}

convert::audited_globally! {
    v1::ListAlertsRequest, v1::AcknowledgeAlertRequest, v1::TestAlertRequest, v1::ListSinksRequest,
    v1::PutSinkRequest: name, v1::DeleteSinkRequest: name,
}
