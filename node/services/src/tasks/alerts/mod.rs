//! Delivers alerts: the leader hands each sink what it is owed, and marks it when the sink has taken it.
//!
//! Delivery comes first and the mark after it, so that a leader that dies in between leaves an alert that the next leader delivers
//! again: at least once, never lost. What fails waits, longer each time, in the state, so that no leader forgets to wait.

mod link;
mod oauth;
mod pagerduty;
mod sender;
mod slack;
pub mod target;
mod teams;

use crate::outgoing::Outgoing;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use node_core::clock::Clock;
use node_core::config::HttpConfig;
use node_core::engine::Engine;
use node_domain::command::Upkeep;
use node_domain::guard::{Alert, GuardUpkeep, Severity, Sink};
use node_domain::ids::SinkName;
use node_domain::{Command, State};
use raft::Replica;
use sender::{Courier, Letter};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
pub use target::Target;
use tokio_util::sync::CancellationToken;

/// What happens within this time is delivered in one go.
const GATHER: Duration = Duration::from_millis(50);
/// How often the manager looks for sinks that may be tried again.
const LOOK: Duration = Duration::from_millis(500);
/// How long the mark of a delivery may take to commit.
const MARK: Duration = Duration::from_secs(10);
/// Alerts from so long before an election are logged again, in milliseconds.
const UNLOGGED_MS: u64 = 60 * 1000;

/// The manager of one node; it works while the node leads.
pub(super) struct AlertManager {
    engine: Arc<Engine>,
    replica: Replica,
    clock: Arc<dyn Clock>,
    courier: Courier,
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
        AlertManager { courier: Courier::new(outgoing), engine, replica, clock, http }
    }

    /// Works until `stop`.
    pub(super) async fn run(self, stop: CancellationToken) {
        let work = async {
            let mut role = self.replica.watch_role();
            let mut revisions = self.engine.conduit.published().follow_control();
            let (mut under_way, mut busy) = (FuturesUnordered::new(), HashSet::new());
            let mut newest = None;
            loop {
                if !role.borrow_and_update().leads() {
                    // The next leader delivers what this one has not.
                    (under_way, busy) = Default::default();
                    newest = None;
                    if role.changed().await.is_err() {
                        return;
                    }
                    continue;
                }
                // One alert to each sink that has one due. A sink that takes long holds up no other.
                let view = self.engine.view();
                newest = Some(log_unwanted(&view.state, newest));
                for (sink, alert) in view.state.guard().outbox.due(self.clock.log_time(&view.state)) {
                    if busy.insert(sink.name.clone()) {
                        under_way.push(self.deliver(sink.clone(), alert.clone()));
                    }
                }
                drop(view);
                tokio::select! {
                    Some(sink) = under_way.next() => drop(busy.remove(&sink)),
                    // A sink that failed is due again by the clock, without any record.
                    _ = tokio::time::timeout(LOOK, revisions.changed()) => {}
                }
                tokio::time::sleep(GATHER).await;
            }
        };
        tokio::select! {
            () = stop.cancelled() => {}
            () = work => {}
        }
    }

    /// Which sink is free again.
    async fn deliver(&self, sink: Arc<Sink>, alert: Arc<Alert>) -> SinkName {
        let live = self.engine.check_live().map_err(|why| why.to_string());
        let outcome = match live.and_then(|()| Target::open(&self.engine.sealing, &sink)) {
            Ok(target) => {
                let url = self.http.link(&link::page_of(&alert));
                let letter =
                    Letter::of(self.engine.view().state.cluster(), &alert, url, self.clock.times(&self.engine.view().state));
                self.courier.deliver(&target, &letter).await
            }
            Err(error) => Err(error),
        };
        let (alert, name) = (alert.id, sink.name.clone());
        let outcome_word = if outcome.is_ok() { "delivered" } else { "failed" };
        metrics::counter!("holdfast_alert_deliveries_total", "outcome" => outcome_word).increment(1);
        let upkeep = match outcome {
            Ok(()) => GuardUpkeep::Delivered { alert, sink: name },
            Err(error) => {
                tracing::warn!(alert, sink = %name, %error, "an alert was not delivered; it will be retried");
                GuardUpkeep::Attempted { alert, sink: name, error }
            }
        };
        self.mark(upkeep).await;
        sink.name.clone()
    }

    async fn mark(&self, upkeep: GuardUpkeep) {
        let command = Command::Upkeep(Box::new(Upkeep::Guard(upkeep)));
        if let Err(lost) = self.engine.submit_own("alerts", command, MARK).await {
            tracing::warn!(%lost, "the delivery of an alert could not be recorded: it will be delivered again");
        }
    }
}

/// Logs the alerts that go to no sink: somebody may read the log. Returns the id of the newest alert.
fn log_unwanted(state: &State, after: Option<u64>) -> u64 {
    for alert in unwanted(state, after) {
        let Alert { id, severity, subject, text, .. } = &**alert;
        let severity = severity.word();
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

/// The alerts newer than `after` that go to no sink, oldest first. A node that has just been elected knows no `after`. It takes those of the
/// last minute: the leader before may have died before it logged them.
fn unwanted(state: &State, after: Option<u64>) -> Vec<&Arc<Alert>> {
    let outbox = &state.guard().outbox;
    let is_new = |alert: &&Arc<Alert>| match after {
        Some(after) => alert.id > after,
        None => alert.first.plus_ms(UNLOGGED_MS) > state.stamp(),
    };
    let is_unwanted = |alert: &&Arc<Alert>| alert.severity > Severity::Note && !outbox.is_wanted(alert.kind, alert.severity);
    let mut found: Vec<_> = outbox.alerts().rev().take_while(is_new).filter(is_unwanted).collect();
    found.reverse();
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::testing::unasked;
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
            state.apply(&unasked(Stamp(1 + second * 1_000_000), event)).unwrap();
        }
        let logged = |after| unwanted(&state, after).into_iter().map(|alert| alert.subject.as_str()).collect::<Vec<_>>();
        assert_eq!(logged(None), ["just before", "last"]);
        assert_eq!(logged(Some(log_unwanted(&state, None))), [""; 0], "each is logged once by a leader");
        assert_eq!(logged(Some(0)).len(), 3);
    }
}
