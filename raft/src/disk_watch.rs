//! Gives up leadership when the disk stalls. Otherwise every write would wait for this node, while its heartbeats prevent an
//! election.
//!
//! A hung disk returns no error, so the log's writer is monitored. When one write exceeds
//! [`ReplicaConfig::disk_stall`](crate::ReplicaConfig::disk_stall), the node transfers leadership to the most up-to-date voter.
//! It also stops its heartbeats, so that the others hold an election if the transfer fails. It resumes when the disk recovers.
//!
//! By default, a write stalls after a second. The node then stops deciding, and tells waiting callers that the outcome is
//! unknown. A stalled node starts no election, and a stalled follower answers heartbeats with an error, so that it counts as
//! down. A leader whose disk is only slow stays leader.

use std::time::Duration;

use storage::wal::Wal;
use tokio::{sync::watch, time};

use crate::{handle::Raft, role::Role, status};
use openraft::async_runtime::watch::WatchReceiver;

/// A stalled writer is checked this many times per limit, to notice soon when it recovers.
const CHECKS_PER_LIMIT: u32 = 20;

pub(crate) struct DiskWatch {
    pub(crate) raft: Raft,
    pub(crate) wal: Wal,
    pub(crate) limit: Duration,
    pub(crate) stalled: watch::Sender<bool>,
}

impl DiskWatch {
    /// Watches until raft stops.
    pub(crate) async fn run(self, mut role: watch::Receiver<Role>) {
        loop {
            let pause = next_check(self.limit, self.wal.stalled_for(), *self.stalled.borrow());
            tokio::select! {
                () = time::sleep(pause) => self.check().await,
                changed = role.changed() => if changed.is_err() || matches!(*role.borrow(), Role::Stopped { .. }) { return },
            }
        }
    }

    async fn check(&self) {
        let overdue = self.wal.stalled_for().filter(|taken| *taken > self.limit);
        let was_stalled = *self.stalled.borrow();
        match overdue {
            Some(taken) if !was_stalled => {
                tracing::error!(
                    ?taken,
                    "the disk of the log stalls: this node will not be the leader until writes succeed again"
                );
                self.raft.runtime_config().heartbeat(false);
                // As a candidate, this node could store its vote only when the disk recovers, and might then depose the new
                // leader.
                self.raft.runtime_config().elect(false);
                self.stalled.send_replace(true);
                self.transfer_leadership().await;
            }
            None if was_stalled => {
                tracing::info!("writes to the log's disk succeed again");
                self.raft.runtime_config().heartbeat(true);
                self.raft.runtime_config().elect(true);
                self.stalled.send_replace(false);
            }
            _ => {}
        }
    }

    /// Transfers leadership to the most up-to-date voter. Does not wait for the result, because local writes cannot complete.
    async fn transfer_leadership(&self) {
        let next = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
            status::from_metrics(&metrics).best_successor(|id| voters.contains(&id))
        };
        let Some(next) = next else { return };
        match self.raft.trigger().transfer_leader(next).await {
            Ok(()) => tracing::warn!(to = next, "asked another node to take over"),
            Err(error) => tracing::warn!(%error, "could not ask another node to take over"),
        }
    }
}

/// The time until a write can first exceed `limit`: the current one, which has taken `elapsed`, or one that begins now.
fn next_check(limit: Duration, elapsed: Option<Duration>, is_stalled: bool) -> Duration {
    if is_stalled {
        limit / CHECKS_PER_LIMIT
    } else {
        limit.saturating_sub(elapsed.unwrap_or_default()) + Duration::from_millis(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_writer_is_checked_as_soon_as_it_can_have_stalled() {
        let ms = Duration::from_millis;
        assert_eq!(next_check(ms(1_000), None, false), ms(1_001));
        assert_eq!(next_check(ms(1_000), Some(ms(900)), false), ms(101));
        assert_eq!(next_check(ms(1_000), Some(ms(1_500)), false), ms(1));
        assert_eq!(next_check(ms(1_000), Some(ms(1_500)), true), ms(50));
    }
}
