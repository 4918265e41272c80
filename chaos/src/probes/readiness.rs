//! Compares what a node's health check says with whether the node answers a real request.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use chaos_history::CheckResult;
use proto_client::{Client, v1};

use super::{PROBE_INTERVAL, declare};
use crate::nemesis::FaultContext;

const INVARIANT: &str = "a node that says that it is ready answers requests";
/// How long a node may say that it is ready while every request fails. It needs up to 10 s to notice that it has fallen behind, and
/// the last request takes [`REQUEST_TIMEOUT`] to fail.
const FALSELY_READY_MS_MAX: u64 = 15_000;
const HEALTH_TIMEOUT: Duration = Duration::from_secs(2);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct ReadinessProbe {
    context: Arc<FaultContext>,
    address: String,
    client: Client,
    state: Mutex<NodeState>,
}

/// What the probe knows about the node. Times are in milliseconds since the run began.
#[derive(Debug, Default)]
struct NodeState {
    id: u64,
    /// Since when every health check has had a response.
    responsive_since: Option<u64>,
    /// Since when every health check has said "ready", and no request has succeeded.
    ready_without_answer_since: Option<u64>,
}

impl NodeState {
    /// `is_ready` is `None` if the node did not respond.
    fn add_health_check(&mut self, now_ms: u64, is_ready: Option<bool>) {
        self.responsive_since = is_ready.and(self.responsive_since.or(Some(now_ms)));
        self.ready_without_answer_since = self.ready_without_answer_since.or(Some(now_ms)).filter(|_| is_ready == Some(true));
    }

    /// Returns how long the node has been falsely ready, if that is too long.
    fn add_request(&mut self, now_ms: u64, succeeded: bool) -> Option<u64> {
        let duration_ms = now_ms.saturating_sub(self.ready_without_answer_since?);
        let is_violation = !succeeded && duration_ms > FALSELY_READY_MS_MAX;
        if succeeded || is_violation {
            self.ready_without_answer_since = Some(now_ms);
        }
        is_violation.then_some(duration_ms)
    }
}

impl ReadinessProbe {
    pub(super) fn new(context: &Arc<FaultContext>, address: &str, client: &Client) -> ReadinessProbe {
        declare(context, INVARIANT, "requests");
        ReadinessProbe { context: context.clone(), address: address.to_owned(), client: client.clone(), state: Mutex::default() }
    }

    /// The node's name in findings.
    pub(super) fn name(&self) -> String {
        format!("node {} at {}", self.state().id, self.address)
    }

    /// Since when the node has responded to every health check, so that it could also have sent something to a watcher.
    pub(super) fn responsive_since(&self) -> Option<u64> {
        self.state().responsive_since
    }

    /// Never returns.
    pub(super) async fn run(&self) {
        tokio::join!(self.poll_health(), self.send_requests());
    }

    async fn poll_health(&self) {
        loop {
            let health = self.client.with_timeout(HEALTH_TIMEOUT).cluster().health(v1::HealthRequest {}).await.ok();
            if let Some(health) = &health {
                self.state().id = health.node_id;
            }
            self.state().add_health_check(self.context.recorder.now_ms(), health.map(|health| health.ready));
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    }

    /// A token lookup is recorded in the journal like every request, but also works while the environment is sealed.
    async fn send_requests(&self) {
        loop {
            tokio::time::sleep(PROBE_INTERVAL).await;
            if self.state().ready_without_answer_since.is_none() {
                continue;
            }
            let response = self.client.with_timeout(REQUEST_TIMEOUT).tokens().lookup_self(v1::LookupSelfRequest {}).await;
            let too_long_ms = self.state().add_request(self.context.recorder.now_ms(), response.is_ok());
            let violation = too_long_ms.zip(response.err()).map(|(duration_ms, error)| {
                let seconds = duration_ms as f64 / 1e3;
                format!(
                    "falsely ready: {} said that it was ready for {seconds:.1} s while every request failed: {error}",
                    self.name()
                )
            });
            self.context.results.add_excusable(CheckResult::new(INVARIANT, 1, "requests").with_violations(violation));
        }
    }

    fn state(&self) -> MutexGuard<'_, NodeState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Probes once a second for 40 s, and returns the second of the first violation.
    fn first_violation(is_ready: impl Fn(u64) -> Option<bool>, succeeds: impl Fn(u64) -> bool) -> Option<u64> {
        let mut state = NodeState::default();
        (0..40).find(|second| {
            state.add_health_check(second * 1_000, is_ready(*second));
            state.add_request(second * 1_000, succeeds(*second)).is_some()
        })
    }

    #[test]
    fn a_node_that_stays_ready_while_its_requests_fail_is_a_violation() {
        assert_eq!(first_violation(|_| Some(true), |second| second <= 5), Some(21));
    }

    #[test]
    fn a_node_that_answers_or_admits_that_it_cannot_passes() {
        assert_eq!(first_violation(|_| Some(true), |second| second % 10 == 0), None);
        assert_eq!(first_violation(|second| Some(second < 12), |_| false), None);
        assert_eq!(first_violation(|second| (second % 10 != 0).then_some(true), |_| false), None);
    }
}
