//! Pauses openraft's timer on a node that hears its leader.
//!
//! The timer fires five times per heartbeat, and a follower uses it only to see whether an election is due. None can be due within
//! `election_min` of the leader's last message. So the timer is paused for that long, and elections begin exactly when they would without the
//! pause. Leaders and candidates always have the timer.

use std::time::Duration;

use openraft::Instant;
use tokio::{sync::watch, time};

use crate::{config::ReplicaConfig, handle::Raft, role::Role};

/// Pauses and resumes the timer of node `id` until raft stops.
pub(crate) async fn pause_while_following(id: u64, raft: Raft, config: ReplicaConfig, mut roles: watch::Receiver<Role>) {
    loop {
        let role = roles.borrow_and_update().clone();
        if matches!(role, Role::Stopped { .. }) {
            return;
        }
        let is_following = follows_another(id, &role);
        let pause = if is_following { pause_after(silence(&raft).await, config.election_min) } else { None };
        raft.runtime_config().tick(pause.is_none());
        tokio::select! {
            biased;
            changed = roles.changed() => if changed.is_err() { return },
            () = time::sleep(pause.unwrap_or(config.election_min)), if is_following => {}
        }
    }
}

/// A restarted leader is a follower of itself, and has nobody to wait for.
fn follows_another(id: u64, role: &Role) -> bool {
    matches!(role, Role::Follower { leader: Some(leader) } | Role::Learner { leader: Some(leader) } if *leader != id)
}

/// The time since the leader's last message. openraft counts its election timeout from the same instant.
async fn silence(raft: &Raft) -> Option<Duration> {
    let raft = raft.clone();
    // On a task of its own: see `Replica::uncancelled`.
    let heard = tokio::spawn(async move { raft.with_raft_state(|state| state.vote_last_modified()).await }).await;
    heard.ok()?.ok()?.map(|instant| instant.elapsed())
}

/// How long no election can be due; `None` if one can, or if that is unknown.
fn pause_after(silence: Option<Duration>, election_min: Duration) -> Option<Duration> {
    election_min.checked_sub(silence?).filter(|left| !left.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_ends_before_an_election_can_be_due() {
        let ms = Duration::from_millis;
        assert_eq!(pause_after(Some(ms(30)), ms(200)), Some(ms(170)));
        for silence in [Some(ms(200)), Some(ms(5_000)), None] {
            assert_eq!(pause_after(silence, ms(200)), None, "{silence:?}");
        }
    }

    #[test]
    fn only_a_node_that_follows_another_pauses() {
        assert!(follows_another(1, &Role::Follower { leader: Some(2) }));
        assert!(follows_another(1, &Role::Learner { leader: Some(2) }));
        for role in
            [Role::Leader { term: 1 }, Role::Candidate, Role::Follower { leader: None }, Role::Follower { leader: Some(1) }]
        {
            assert!(!follows_another(1, &role), "{role:?}");
        }
    }
}
