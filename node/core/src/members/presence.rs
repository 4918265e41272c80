//! What this node's greetings show about the other voters: which are down, and which share a machine. Every node knows that, not
//! only the leader.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// A shorter outage is not reported, because a restart is normal.
const DOWN_AFTER: Duration = Duration::from_secs(5);
/// The variable in which the Helm chart passes the name of the Kubernetes node.
const MACHINE_VARIABLE: &str = "K8S_NODE_NAME";
/// The longest name of a Kubernetes node.
const MACHINE_BYTES_MAX: usize = 253;

/// The outcome of the last greeting of each member.
pub struct Presence {
    own_id: u64,
    /// Empty if unknown.
    own_machine: String,
    members: Mutex<BTreeMap<u64, Answer>>,
}

enum Answer {
    /// The member answered. Its machine is empty if unknown.
    From { machine: String },
    /// It has answered no greeting since then.
    NoneSince(Instant),
}

impl Presence {
    pub(super) fn new(own_id: u64) -> Presence {
        Presence { own_id, own_machine: std::env::var(MACHINE_VARIABLE).unwrap_or_default(), members: Mutex::default() }
    }

    pub(super) fn own_machine(&self) -> String {
        self.own_machine.clone()
    }

    pub(super) fn record_answer(&self, member: u64, machine: String) {
        self.members.lock().insert(member, Answer::From { machine: node_domain::limits::truncate(machine, MACHINE_BYTES_MAX) });
    }

    /// Records that the greeting sent at `sent` failed.
    pub(super) fn record_silence(&self, member: u64, sent: Instant) {
        let mut members = self.members.lock();
        if !matches!(members.get(&member), Some(Answer::NoneSince(_))) {
            members.insert(member, Answer::NoneSince(sent));
        }
    }

    pub(super) fn retain(&self, is_member: impl Fn(u64) -> bool) {
        self.members.lock().retain(|id, _| is_member(*id));
    }

    /// Whether the last greeting of one of `voters` failed.
    pub(super) fn is_any_silent(&self, voters: &[u64]) -> bool {
        let members = self.members.lock();
        voters.iter().any(|id| matches!(members.get(id), Some(Answer::NoneSince(_))))
    }

    /// Those of `voters` that have not answered for longer than a restart takes.
    pub fn down(&self, voters: &[u64]) -> Vec<u64> {
        let members = self.members.lock();
        let is_down = |id: &u64| matches!(members.get(id), Some(Answer::NoneSince(since)) if since.elapsed() >= DOWN_AFTER);
        voters.iter().copied().filter(is_down).collect()
    }

    /// The machines that run several of `voters`, each with those voters.
    pub fn shared_machines(&self, voters: &[u64]) -> BTreeMap<String, Vec<u64>> {
        let members = self.members.lock();
        let mut by_machine: BTreeMap<String, Vec<u64>> = BTreeMap::new();
        for id in voters {
            let machine = match members.get(id) {
                _ if *id == self.own_id => &self.own_machine,
                Some(Answer::From { machine }) => machine,
                _ => continue,
            };
            by_machine.entry(machine.clone()).or_default().push(*id);
        }
        by_machine.retain(|machine, voters| !machine.is_empty() && voters.len() > 1);
        by_machine
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(machine: &str) -> Presence {
        Presence { own_id: 1, own_machine: machine.to_owned(), members: Mutex::default() }
    }

    #[tokio::test(start_paused = true)]
    async fn a_voter_is_down_once_it_is_silent_for_longer_than_a_restart() {
        let presence = on("");
        presence.record_silence(2, Instant::now());
        presence.record_silence(4, Instant::now());
        assert!(presence.down(&[1, 2, 3]).is_empty());
        tokio::time::sleep(DOWN_AFTER).await;
        presence.record_silence(2, Instant::now());
        assert_eq!(presence.down(&[1, 2, 3]), [2]);
        presence.record_answer(2, String::new());
        assert!(presence.down(&[1, 2, 3]).is_empty());
    }

    #[test]
    fn only_voters_that_name_the_same_machine_share_one() {
        let presence = on("a");
        for (member, machine) in [(2, "b"), (3, "a"), (4, ""), (5, ""), (6, "b")] {
            presence.record_answer(member, machine.to_owned());
        }
        assert_eq!(presence.shared_machines(&[1, 2, 3, 4, 5]), BTreeMap::from([("a".to_owned(), vec![1, 3])]));
    }
}
