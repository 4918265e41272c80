//! Whether the standbys have the whole journal. A snapshot contains no audit records, so a standby that has received one is current in Raft
//! while it still fetches them, and a promotion would lose them.

use super::Standbys;
use crate::engine::Engine;
use futures::future::join_all;
use proto::peer::v1::SpanRequest;
use proto::peer::v1::repair_client::RepairClient;
use raft::FollowerStatus;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

impl Standbys {
    /// Asks the standbys where their journals begin, while this node leads.
    pub async fn check_journals(self: Arc<Self>, engine: Arc<Engine>) {
        loop {
            // Only a leader has followers.
            let (standbys, mut followers) = (self.ids(), self.replica.status().followers);
            followers.retain(|follower| standbys.contains(&follower.id));
            self.complete_journals.lock().retain(|id, _| followers.iter().any(|follower| follower.id == *id));
            join_all(followers.iter().map(|follower| self.check_journal(&engine, follower))).await;
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// A check is outdated once the log is `purged` beyond it, because the standby may have received a snapshot since.
    pub(super) fn has_complete_journal(&self, id: u64, purged: Option<u64>) -> bool {
        self.complete_journals.lock().get(&id).is_some_and(|checked| Some(*checked) >= purged)
    }

    async fn check_journal(&self, engine: &Engine, standby: &FollowerStatus) {
        let Some((matched, known)) = standby.matched.zip(self.replica.members().remove(&standby.id)) else { return };
        let mut client = RepairClient::new(self.channels.shared(standby.id, &known.member.peer_address));
        let Ok(Ok(span)) = timeout(CHECK_TIMEOUT, client.span(SpanRequest {})).await else { return };
        let first_needed = engine.journal.first_seq().max(engine.view().state.areas().archive.newest().0 + 1);
        let mut complete = self.complete_journals.lock();
        if (1..=first_needed).contains(&span.get_ref().first_seq) {
            complete.insert(standby.id, matched);
        } else {
            complete.remove(&standby.id);
        }
    }
}
