//! Alert delivery: the leader sends each sink its pending alerts, and records each delivery.
//!
//! A delivery is recorded after it succeeds, so if the leader dies in between, the next one repeats it (at-least-once). Retry
//! backoff is stored in the state, so it survives a change of leader.

mod link;
mod mailbox;
mod notification;
mod oauth;
mod pagerduty;
mod sender;
mod slack;
mod smtp;
pub mod target;
mod teams;

use crate::outgoing::Outgoing;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use node_core::clock::Clock;
use node_core::config::HttpConfig;
use node_core::engine::Engine;
use node_domain::command::SystemCommand;
use node_domain::guard::{Alert, GuardSystemCommand, Severity, Sink};
use node_domain::ids::SinkName;
use node_domain::{Command, State};
use notification::Notification;
use raft::Replica;
use sender::AlertSender;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
pub use target::Target;
use tokio_util::sync::CancellationToken;

/// Pause between passes, so that changes are handled in batches.
const BATCH_DELAY: Duration = Duration::from_millis(50);
/// How often the manager checks for sinks that are due for a retry.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long the record of a delivery may take to commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// A new leader logs unrouted alerts up to this age again.
const RELOG_MS: u64 = 60 * 1000;

/// The background task that delivers alerts while this node is the leader.
pub(super) struct AlertManager {
    engine: Arc<Engine>,
    replica: Replica,
    clock: Arc<dyn Clock>,
    sender: AlertSender,
    http: HttpConfig,
}

impl AlertManager {
    pub(super) fn new(
        engine: Arc<Engine>,
        outgoing: Outgoing,
        http: HttpConfig,
        replica: Replica,
        clock: Arc<dyn Clock>,
    ) -> AlertManager {
        AlertManager { sender: AlertSender::new(outgoing), engine, replica, clock, http }
    }

    /// Runs until `stop`.
    pub(super) async fn run(self, stop: CancellationToken) {
        let work = async {
            let mut role = self.replica.watch_role();
            let mut revisions = self.engine.forwarder.published().follow_control();
            let mut in_flight = FuturesUnordered::new();
            let mut busy = HashSet::new();
            let mut newest = None;
            loop {
                if !role.borrow_and_update().is_leader() {
                    // The next leader delivers what this one has not.
                    (in_flight, busy) = Default::default();
                    newest = None;
                    if role.changed().await.is_err() {
                        return;
                    }
                    continue;
                }
                // One delivery in flight per sink, so that a slow sink blocks no other.
                let view = self.engine.view();
                newest = Some(log_unrouted(&view.state, newest));
                for (sink, alert) in view.state.guard().outbox.due(self.clock.log_time(&view.state)) {
                    if busy.insert(sink.name.clone()) {
                        in_flight.push(self.deliver(sink.clone(), alert.clone()));
                    }
                }
                drop(view);
                tokio::select! {
                    Some(sink) = in_flight.next() => drop(busy.remove(&sink)),
                    // A retry becomes due with time alone, without any new record.
                    _ = tokio::time::timeout(POLL_INTERVAL, revisions.changed()) => {}
                }
                tokio::time::sleep(BATCH_DELAY).await;
            }
        };
        tokio::select! {
            () = stop.cancelled() => {}
            () = work => {}
        }
    }

    /// Delivers one alert and records the result. Returns the name of the sink, which is free again.
    async fn deliver(&self, sink: Arc<Sink>, alert: Arc<Alert>) -> SinkName {
        let live = self.engine.check_live().map_err(|why| why.to_string());
        let outcome = match live.and_then(|()| Target::open(&self.engine.barrier, &sink)) {
            Ok(target) => {
                let url = self.http.link(&link::page_of(&alert));
                let notification =
                    Notification::new(&self.engine.view().state, &alert, url, self.clock.times(&self.engine.view().state));
                self.sender.deliver(&target, &notification).await
            }
            Err(error) => Err(error),
        };
        let alert = alert.id;
        let name = sink.name.clone();
        let label = if outcome.is_ok() { "delivered" } else { "failed" };
        metrics::counter!("holdfast_alert_deliveries_total", "outcome" => label).increment(1);
        let result = match outcome {
            Ok(()) => GuardSystemCommand::Delivered { alert, sink: name },
            Err(error) => {
                tracing::warn!(alert, sink = %name, %error, "an alert was not delivered; it will be retried");
                GuardSystemCommand::Attempted { alert, sink: name, error }
            }
        };
        self.record_delivery(result).await;
        sink.name.clone()
    }

    async fn record_delivery(&self, result: GuardSystemCommand) {
        let command = Command::System(Box::new(SystemCommand::Guard(result)));
        if let Err(lost) = self.engine.submit_system("alerts", command, COMMIT_TIMEOUT).await {
            tracing::warn!(%lost, "the delivery of an alert could not be recorded: it will be delivered again");
        }
    }
}

/// Logs the alerts that no sink receives. Returns the id of the newest alert.
fn log_unrouted(state: &State, after: Option<u64>) -> u64 {
    for alert in unrouted_alerts(state, after) {
        let Alert { id, severity, subject, text, .. } = &**alert;
        let severity = severity.word();
        let text = state.label_text(text);
        tracing::warn!(
            id,
            severity,
            subject,
            text,
            "an alert was raised, but no sink is configured: add one with `holdfast alert sink put`"
        );
    }
    state.guard().outbox.alerts().next_back().map_or(0, |alert| alert.id)
}

/// Returns the alerts after id `after` that no sink receives, oldest first, except notes. A new leader has no `after`, and takes
/// those of the last minute, because its predecessor may have died before logging them.
fn unrouted_alerts(state: &State, after: Option<u64>) -> Vec<&Arc<Alert>> {
    let outbox = &state.guard().outbox;
    let is_new = |alert: &&Arc<Alert>| match after {
        Some(after) => alert.id > after,
        None => alert.first.plus_ms(RELOG_MS) > state.stamp(),
    };
    let is_unrouted = |alert: &&Arc<Alert>| alert.severity > Severity::Note && !outbox.has_sink_for(alert.kind, alert.severity);
    let mut found: Vec<_> = outbox.alerts().rev().take_while(is_new).filter(is_unrouted).collect();
    found.reverse();
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::testing::system_decision;
    use node_domain::decide::alert;
    use node_domain::guard::AlertKind;
    use node_domain::ids::Stamp;

    #[test]
    fn a_new_leader_logs_what_the_one_before_may_have_left_unlogged() {
        let mut state = State::empty([1; 16]);
        let raised = [
            (0, "long ago", Severity::Critical),
            (100, "just before", Severity::Warning),
            (101, "a note", Severity::Note),
            (102, "last", Severity::Critical),
        ];
        for (second, subject, severity) in raised {
            let event = alert(&state, AlertKind::Node, severity, subject, "text").unwrap();
            state.apply(&system_decision(Stamp(1 + second * 1_000_000), event)).unwrap();
        }
        let logged = |after| unrouted_alerts(&state, after).into_iter().map(|alert| alert.subject.as_str()).collect::<Vec<_>>();
        assert_eq!(logged(None), ["just before", "last"]);
        assert_eq!(logged(Some(log_unrouted(&state, None))), [""; 0], "each is logged once by a leader");
        assert_eq!(logged(Some(0)).len(), 3);
    }
}
