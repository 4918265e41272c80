//! Tracks members that do not respond to the leader. `cluster status` shows them, and long or repeated outages raise an alert.

use super::flapping::{FLAP_THRESHOLD, FlapDetector};
use crate::alert::NodeAlert;
use crate::engine::Engine;
use node_domain::guard::{AlertKind, Severity};
use parking_lot::Mutex;
use raft::Replica;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const CHECK_EVERY: Duration = Duration::from_secs(1);
/// Shorter outages are not shown, since elections and restarts are normal.
const SHOW_AFTER: Duration = Duration::from_secs(5);
/// A longer gap between checks means that this node was paused, not that the others were down.
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// An outage this long raises an alert. A restart takes less.
const ALERT_AFTER: Duration = Duration::from_secs(60);
/// How long the alert may take to commit.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The members that do not respond to this node while it leads.
#[derive(Default)]
pub struct Outages(Mutex<BTreeMap<u64, Outage>>);

struct Outage {
    since: Instant,
    is_alerted: bool,
}

impl Outages {
    /// Returns how long a member has been unresponsive, if that is long enough to show.
    pub fn duration(&self, member: u64) -> Option<Duration> {
        self.0.lock().get(&member).map(|silent| silent.since.elapsed()).filter(|silent| *silent >= SHOW_AFTER)
    }

    /// Records how long ago each member responded, and returns those that need an alert.
    fn observe(&self, now: Instant, members: &[(u64, Option<Duration>)]) -> Vec<u64> {
        let mut silent = self.0.lock();
        silent.retain(|member, _| members.iter().any(|(known, _)| known == member));
        for (member, last_ack) in members {
            match last_ack {
                Some(ago) if *ago < SHOW_AFTER => drop(silent.remove(member)),
                // For a member that has never responded to this leader, the outage starts at the first check.
                _ => {
                    let since = last_ack.and_then(|ago| now.checked_sub(ago)).unwrap_or(now);
                    silent.entry(*member).or_insert(Outage { since, is_alerted: false });
                }
            }
        }
        let late = silent.iter().filter(|(_, silent)| !silent.is_alerted && now.duration_since(silent.since) >= ALERT_AFTER);
        late.map(|(member, _)| *member).collect()
    }
}

/// Monitors the members while this node leads. Never returns.
pub async fn watch(outages: Arc<Outages>, engine: Arc<Engine>, replica: Replica) {
    let mut flapping = FlapDetector::default();
    loop {
        let was_paused = sleep_and_detect_pause().await;
        let leads = replica.is_leader();
        let view = engine.view();
        if was_paused || !leads || !view.state.is_initialized() {
            outages.0.lock().clear();
            flapping = FlapDetector::default();
            continue;
        }
        let followers = replica.status().followers;
        let voters = replica.voters();
        // An invited learner may join much later, and is not monitored until then. A node that has joined has announced its
        // build.
        let has_joined = |node: u64| view.state.members().build(node).is_some();
        let is_expected = |id: u64| voters.contains(&id) || has_joined(id);
        let expected = followers.iter().filter(|follower| follower.acknowledged.is_some() || is_expected(follower.id));
        let last_acks: Vec<_> = expected.map(|follower| (follower.id, follower.acknowledged)).collect();
        // A silent read node is shown, and then removed without an alert.
        for member in outages.observe(Instant::now(), &last_acks).into_iter().filter(|member| !raft::is_read_node(*member)) {
            if raise(&engine, outage_alert(member)).await
                && let Some(silent) = outages.0.lock().get_mut(&member)
            {
                silent.is_alerted = true;
            }
        }
        let down = last_acks.iter().map(|(member, last_ack)| (*member, last_ack.is_some_and(|ago| ago >= SHOW_AFTER)));
        for member in flapping.observe(Instant::now(), &down.collect::<Vec<_>>()) {
            if raise(&engine, flapping_alert(member)).await {
                flapping.mark_alerted(member, Instant::now());
            }
        }
    }
}

/// Sleeps until the next check, and returns whether this node was paused. Only the sleep is timed, so a slow alert does not reset
/// the tracking.
async fn sleep_and_detect_pause() -> bool {
    let begun = Instant::now();
    tokio::time::sleep(CHECK_EVERY).await;
    begun.elapsed() > PAUSE_MAX
}

fn outage_alert(member: u64) -> NodeAlert {
    let text = format!(
        "node {member} has not answered the leader for {} s: check that it is running and reachable",
        ALERT_AFTER.as_secs()
    );
    node_alert(format!("node {member} is silent"), text)
}

fn flapping_alert(member: u64) -> NodeAlert {
    let text = format!(
        "node {member} disconnected and reconnected {FLAP_THRESHOLD} times within an hour: check whether it keeps restarting or the \
         network is unstable"
    );
    node_alert(format!("node {member} comes and goes"), text)
}

fn node_alert(subject: String, text: String) -> NodeAlert {
    NodeAlert { kind: AlertKind::Node, severity: Severity::Warning, subject, text, manual: "alerts.md#a-node-is-down" }
}

async fn raise(engine: &Engine, alert: NodeAlert) -> bool {
    let subject = alert.subject.clone();
    // Never forwarded: to another leader, this node may be the unresponsive one.
    let command = alert.command(&engine.view().state);
    let raised = engine.submit_local("members", command, TIMEOUT).await;
    raised.inspect_err(|lost| tracing::warn!(%lost, subject, "could not raise an alert about a member; retrying")).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_sleep_that_lasts_far_too_long_is_detected_as_a_process_pause() {
        assert!(!sleep_and_detect_pause().await);
        let (stood_still, ()) = tokio::join!(sleep_and_detect_pause(), tokio::time::advance(2 * PAUSE_MAX));
        assert!(stood_still);
    }

    #[test]
    fn a_member_that_is_silent_for_a_minute_raises_one_alert() {
        let silence = Outages::default();
        let start = Instant::now();
        let answers = Some(Duration::from_millis(20));
        let silent = |seconds| Some(Duration::from_secs(seconds));
        assert!(silence.observe(start, &[(2, answers), (3, silent(7))]).is_empty());
        assert!(silence.duration(2).is_none() && silence.duration(3).is_some());
        assert!(silence.observe(start + Duration::from_secs(52), &[(2, answers), (3, silent(59))]).is_empty());
        let late = start + Duration::from_secs(54);
        assert_eq!(silence.observe(late, &[(2, answers), (3, silent(61))]), [3]);
        silence.0.lock().get_mut(&3).unwrap().is_alerted = true;
        assert!(silence.observe(late + ALERT_AFTER, &[(2, answers), (3, silent(121))]).is_empty());
        // It comes back, and goes again.
        assert!(silence.observe(late + ALERT_AFTER, &[(2, answers), (3, answers)]).is_empty());
        assert!(silence.duration(3).is_none());
        assert_eq!(silence.observe(late + 2 * ALERT_AFTER, &[(2, answers), (3, silent(60))]), [3]);
        // One that never answered this leader counts from when it was first looked for; one that left is forgotten.
        assert!(silence.observe(late + 2 * ALERT_AFTER, &[(4, None)]).is_empty());
        assert_eq!(silence.observe(late + 3 * ALERT_AFTER, &[(4, None)]), [4]);
    }
}
