//! Treats a member of a release before the previous one as if the network to it were down.
//!
//! Those releases and the previous one look alike in the handshake, because none sends its level. The state tells them apart: its
//! level rose to `LEVEL_MIN` only when all members ran the previous release. So while the state is below that level, this node
//! calls no such peer, and can win an election and migrate only with a majority of this release.
//!
//! The applied state of a node that has just started can be older than the cluster's. It may have an old snapshot, or lack the
//! entry that raised the level. Such a node lets the leader call it until it has caught up once, and judges only then.

use crate::engine::PublishedView;
use crate::migration::supports_peer;
use node_domain::{State, migration};
use raft::Replica;
use raft::transport::grpc::{LevelPolicy, PeerBuild};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// A leader's first messages do not say yet what the cluster has committed. One that is still heard this much later has said it.
const CONTACT_MIN: Duration = Duration::from_secs(1);

/// Decides which builds this node talks to.
pub struct PeerLevels {
    own: u32,
    published: OnceLock<Arc<PublishedView>>,
    has_caught_up: AtomicBool,
}

impl PeerLevels {
    /// Creates it for a build of level `own`. Until a state is attached, it accepts every build.
    pub fn new(own: u32) -> Arc<PeerLevels> {
        Arc::new(PeerLevels { own, published: OnceLock::new(), has_caught_up: AtomicBool::new(false) })
    }

    /// Lets the state decide. Call it before replication starts.
    pub fn attach(&self, published: Arc<PublishedView>) {
        // A node has only one `PublishedView` in its lifetime.
        let _ = self.published.set(published);
    }

    /// Waits until this node has applied what a leader has committed. From then on, its state counts as the cluster's.
    pub async fn track_catch_up(self: Arc<Self>, replica: Replica) {
        let mut had_contact = false;
        loop {
            let silence = replica.since_last_contact().await;
            let has_contact = silence.is_some_and(|silence| silence <= replica.config().election_max);
            if had_contact && has_contact {
                break;
            }
            had_contact = has_contact;
            tokio::time::sleep(CONTACT_MIN).await;
        }
        let committed = replica.status().cluster_committed;
        // An error means that replication has stopped.
        let _ = replica.watch_applied().wait_for(|applied| *applied >= committed).await;
        self.has_caught_up.store(true, Ordering::Relaxed);
    }
}

impl LevelPolicy for PeerLevels {
    fn level(&self) -> u32 {
        self.own
    }

    fn check(&self, peer: PeerBuild) -> Result<(), String> {
        if peer.level.is_some_and(|level| level >= self.own) {
            return Ok(());
        }
        let Some(published) = self.published.get() else { return Ok(()) };
        check_earlier(&published.view().state, peer, self.has_caught_up.load(Ordering::Relaxed))
    }
}

/// Checks a peer of an earlier release.
fn check_earlier(state: &State, peer: PeerBuild, has_caught_up: bool) -> Result<(), String> {
    if migration::is_needed(state) {
        let may_catch_up = peer.is_caller && !has_caught_up;
        return may_catch_up.ok_or_else(|| "it runs an earlier release, and this node's data is not migrated yet".to_owned());
    }
    let level = state.members().level();
    let is_supported = supports_peer(state, peer.level);
    // A member of a replaced cluster must learn that it is superseded, whatever it runs. It cannot submit commands.
    let is_former = || state.members().members().all(|(node, _)| node != peer.node);
    (is_supported || is_former()).ok_or_else(|| {
        format!("it runs an earlier release than the cluster's feature level {level} needs: start this release on it")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fixture_at;
    use node_domain::Command;
    use node_domain::command::SystemCommand;
    use node_domain::members::{MembersSystemCommand, Placement};
    use node_domain::migration::LEVEL_MIN;

    const CALLER: PeerBuild = PeerBuild { node: 2, level: None, is_caller: true };
    const CALLED: PeerBuild = PeerBuild { is_caller: false, ..CALLER };

    fn state_at(level: u32) -> State {
        let mut fixture = fixture_at([7; 16], level);
        let members = [1, 2].map(|node| (node, Placement { zone: String::new(), voter: true })).to_vec();
        fixture.decide(Command::System(Box::new(SystemCommand::Members(MembersSystemCommand::See { members }))));
        fixture.state
    }

    #[test]
    fn a_member_without_a_level_is_accepted_by_an_empty_state_and_at_the_previous_level() {
        for (state, is_accepted) in [
            (State::empty([7; 16]), true),
            (state_at(LEVEL_MIN - 1), false),
            (state_at(LEVEL_MIN), true),
            (state_at(LEVEL_MIN + 1), false),
        ] {
            let accepted = [CALLER, CALLED].map(|peer| check_earlier(&state, peer, true).is_ok());
            assert_eq!(accepted, [is_accepted; 2], "level {}", state.members().level());
        }
    }

    #[test]
    fn an_old_state_follows_an_earlier_release_until_it_has_caught_up_but_never_calls_it() {
        let state = state_at(LEVEL_MIN - 1);
        assert_eq!([CALLER, CALLED].map(|peer| check_earlier(&state, peer, false).is_ok()), [true, false]);
    }

    #[test]
    fn a_node_of_a_replaced_cluster_can_still_be_fenced() {
        let state = state_at(LEVEL_MIN + 1);
        assert!([CALLER, CALLED].iter().all(|peer| check_earlier(&state, PeerBuild { node: 3, ..*peer }, true).is_ok()));
    }
}
