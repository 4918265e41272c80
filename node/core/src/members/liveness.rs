//! Members that do not answer the leader: `cluster status` shows them, and somebody is told once it has lasted, or happens again and again.

use super::flapping::{OFTEN, Returns};
use crate::alert::Concern;
use crate::engine::Engine;
use node_domain::guard::{AlertKind, Severity};
use parking_lot::Mutex;
use raft::Replica;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How often it is looked.
const LOOK: Duration = Duration::from_secs(1);
/// A member that is silent for less is not shown: elections and restarts are ordinary.
const SHOWN: Duration = Duration::from_secs(5);
/// A pause between two looks that is longer than this was that of a node that stood still: then the others were not silent, it was.
const STOOD_STILL: Duration = Duration::from_secs(5);
/// After this time somebody is told. A restart takes less.
const TOLD: Duration = Duration::from_secs(60);
/// How long the alert may take to commit.
const PATIENCE: Duration = Duration::from_secs(10);

/// Who does not answer this node, while it leads.
#[derive(Default)]
pub struct Silence(Mutex<BTreeMap<u64, Silent>>);

struct Silent {
    since: Instant,
    is_told: bool,
}

impl Silence {
    /// How long a member has not answered, where that is worth a word.
    pub fn of(&self, member: u64) -> Option<Duration> {
        self.0.lock().get(&member).map(|silent| silent.since.elapsed()).filter(|silent| *silent >= SHOWN)
    }

    /// Takes down who answered, and how long ago; whom somebody is to be told of.
    fn note(&self, now: Instant, members: &[(u64, Option<Duration>)]) -> Vec<u64> {
        let mut silent = self.0.lock();
        silent.retain(|member, _| members.iter().any(|(known, _)| known == member));
        for (member, answered) in members {
            match answered {
                Some(ago) if *ago < SHOWN => drop(silent.remove(member)),
                // One that has not answered this leader at all is silent since it leads.
                _ => {
                    let since = answered.and_then(|ago| now.checked_sub(ago)).unwrap_or(now);
                    silent.entry(*member).or_insert(Silent { since, is_told: false });
                }
            }
        }
        let late = silent.iter().filter(|(_, silent)| !silent.is_told && now.duration_since(silent.since) >= TOLD);
        late.map(|(member, _)| *member).collect()
    }
}

/// Watches while this node leads. Never ends.
pub async fn watch(silence: Arc<Silence>, engine: Arc<Engine>, replica: Replica) {
    let mut returns = Returns::default();
    loop {
        let stood_still = stands_still_until_next_look().await;
        let (leads, view) = (replica.leads(), engine.view());
        if stood_still || !leads || !view.state.is_founded() {
            silence.0.lock().clear();
            returns = Returns::default();
            continue;
        }
        let (followers, voters) = (replica.status().followers, replica.voters());
        // A learner that was invited may join much later: until then nobody misses it. A node that has joined has announced its build.
        let has_come = |node: u64| view.state.members().build(node).is_some();
        let is_awaited = |id: u64| voters.contains(&id) || has_come(id);
        let awaited = followers.iter().filter(|follower| follower.acknowledged.is_some() || is_awaited(follower.id));
        let answers: Vec<_> = awaited.map(|follower| (follower.id, follower.acknowledged)).collect();
        // A silent read node is shown, and then removed without an alert.
        for member in silence.note(Instant::now(), &answers).into_iter().filter(|member| !raft::is_read_node(*member)) {
            if raise(&engine, silent(member)).await
                && let Some(silent) = silence.0.lock().get_mut(&member)
            {
                silent.is_told = true;
            }
        }
        let away = answers.iter().map(|(member, answered)| (*member, answered.is_some_and(|ago| ago >= SHOWN)));
        for member in returns.note(Instant::now(), &away.collect::<Vec<_>>()) {
            if raise(&engine, restless(member)).await {
                returns.told(member, Instant::now());
            }
        }
    }
}

/// Waits for the next look. An alert that takes long to commit is no part of the pause: who was told of stays known.
async fn stands_still_until_next_look() -> bool {
    let begun = Instant::now();
    tokio::time::sleep(LOOK).await;
    begun.elapsed() > STOOD_STILL
}

fn silent(member: u64) -> Concern {
    let text =
        format!("node {member} has not answered the leader for {} s: check that it is running and reachable", TOLD.as_secs());
    about(format!("node {member} is silent"), text)
}

fn restless(member: u64) -> Concern {
    let text = format!(
        "node {member} disconnected and reconnected {OFTEN} times within an hour: check whether it keeps restarting or the \
         network is unstable"
    );
    about(format!("node {member} comes and goes"), text)
}

fn about(subject: String, text: String) -> Concern {
    Concern { kind: AlertKind::Node, severity: Severity::Warning, subject, text, manual: "alerts.md#a-node-is-down" }
}

async fn raise(engine: &Engine, concern: Concern) -> bool {
    let subject = concern.subject.clone();
    // Here or not at all: to another leader this node may be the silent one.
    let raised = engine.submit_here("members", concern.command(), PATIENCE).await;
    raised.inspect_err(|lost| tracing::warn!(%lost, subject, "could not raise an alert about a member; retrying")).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_node_whose_pause_lasts_far_too_long_has_stood_still() {
        assert!(!stands_still_until_next_look().await);
        let (stood_still, ()) = tokio::join!(stands_still_until_next_look(), tokio::time::advance(2 * STOOD_STILL));
        assert!(stood_still);
    }

    #[test]
    fn somebody_is_told_once_of_a_member_that_is_silent_for_a_minute() {
        let (silence, start) = (Silence::default(), Instant::now());
        let (answers, silent) = (Some(Duration::from_millis(20)), |seconds| Some(Duration::from_secs(seconds)));
        assert!(silence.note(start, &[(2, answers), (3, silent(7))]).is_empty());
        assert!(silence.of(2).is_none() && silence.of(3).is_some());
        assert!(silence.note(start + Duration::from_secs(52), &[(2, answers), (3, silent(59))]).is_empty());
        let late = start + Duration::from_secs(54);
        assert_eq!(silence.note(late, &[(2, answers), (3, silent(61))]), [3]);
        silence.0.lock().get_mut(&3).unwrap().is_told = true;
        assert!(silence.note(late + TOLD, &[(2, answers), (3, silent(121))]).is_empty());
        // It comes back, and goes again.
        assert!(silence.note(late + TOLD, &[(2, answers), (3, answers)]).is_empty());
        assert!(silence.of(3).is_none());
        assert_eq!(silence.note(late + 2 * TOLD, &[(2, answers), (3, silent(60))]), [3]);
        // One that never answered this leader counts from when it was first looked for; one that left is forgotten.
        assert!(silence.note(late + 2 * TOLD, &[(4, None)]).is_empty());
        assert_eq!(silence.note(late + 3 * TOLD, &[(4, None)]), [4]);
    }
}
