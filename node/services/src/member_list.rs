//! The members of the cluster as this node knows them, also while it is sealed or has no quorum.

use node_core::config::Config;
use node_core::repair::address_book;
use node_core::seal::PLAN_FILE;
use proto::v1;
use raft::{Member, Replica};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;

/// After this long without contact with a quorum, the list may be outdated.
const SILENCE_MAX: Duration = Duration::from_secs(2);

pub struct MemberList {
    pub(crate) own_id: u64,
    listen_address: String,
    /// The fallback list, from the node's last run, or from the kit (bootstrap bundle) of a cluster that has never run.
    saved: BTreeMap<u64, Member>,
    replica: Option<Replica>,
}

impl MemberList {
    /// `replica` is `None` on a node that is not unsealed.
    pub fn new(config: &Config, disk: &dyn Disk, replica: Option<&Replica>) -> Arc<MemberList> {
        let data = &config.node.data;
        let planned = || serde_json::from_slice(&std::fs::read(data.join(PLAN_FILE)).ok()?).ok();
        let saved = address_book::read(disk, data).ok().or_else(planned).unwrap_or_default();
        Arc::new(MemberList {
            own_id: config.node.id,
            listen_address: config.listen.client.clone(),
            saved,
            replica: replica.cloned(),
        })
    }

    /// Returns a fixed copy of the current list, for use after the node has stopped. The address book on disk may be a second
    /// behind.
    pub fn snapshot(&self) -> Arc<MemberList> {
        Arc::new(MemberList {
            own_id: self.own_id,
            listen_address: self.listen_address.clone(),
            saved: self.all(),
            replica: None,
        })
    }

    /// Empty on a node that has not joined its cluster yet.
    pub(crate) fn all(&self) -> BTreeMap<u64, Member> {
        let live = self.replica.as_ref().map(Replica::members).unwrap_or_default();
        if live.is_empty() { self.saved.clone() } else { live.into_iter().map(|(id, state)| (id, state.member)).collect() }
    }

    pub(crate) fn leader(&self) -> Option<u64> {
        Some(self.replica.as_ref()?.leader()?.id)
    }

    pub(crate) async fn is_current(&self) -> bool {
        let Some(replica) = &self.replica else { return false };
        replica.since_last_contact().await.is_some_and(|silence| silence <= SILENCE_MAX)
    }

    /// Returns the member ids, and the id of the member at each of `addresses` (0 if unknown). Unauthenticated clients may call
    /// this, so it never lists addresses.
    pub(crate) async fn report(&self, addresses: &[String], caller: Option<IpAddr>) -> v1::MembersResponse {
        let current = self.is_current().await;
        let members = self.all();
        let is_local = caller.is_some_and(|caller| caller.is_loopback());
        let owner = |address: &String| {
            let mut owners = members.iter().filter(|(_, member)| member.client_address.eq_ignore_ascii_case(address));
            match (owners.next(), owners.next()) {
                (Some((id, _)), None) => *id,
                (None, _) if is_local && self.is_own_loopback(address) => self.own_id,
                _ => 0,
            }
        };
        let address_ids = addresses.iter().map(owner).collect();
        v1::MembersResponse { node_id: self.own_id, member_ids: members.into_keys().collect(), current, address_ids }
    }

    fn is_own_loopback(&self, address: &str) -> bool {
        address.rsplit_once(':').is_some_and(|(host, port)| {
            matches!(host, "localhost" | "127.0.0.1" | "[::1]") && self.listen_address.rsplit(':').next() == Some(port)
        })
    }
}
