//! Tracks address changes: a node that restarts at another address announces it, and the leader records it in the log.
//!
//! A new address is used only after the node there has presented its certificate and keyring proof. Until the log has it, each
//! node keeps it locally, so that a cluster that moved as a whole can reconnect before it has a leader.
//!
//! A copy of a member's disk passes the same checks. So a member that still responds at its old address is never redirected.

use crate::config::Config;
use crate::members::moved;
use crate::network::{check_address, is_address};
use futures::future::join_all;
use node_domain::limits;
use parking_lot::Mutex;
use raft::transport::grpc::PeerChannels;
use raft::{Member, MemberState, Replica};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;
use tokio::time::Instant;

/// Maximum members whose announced address is kept. Invariant: a cluster has fewer.
const CLAIMS_MAX: usize = 256;
/// Other addresses are tried only after a member has been silent this long: it may only be restarting.
const SILENT_MIN: Duration = Duration::from_secs(15);
/// How long a new address may take to commit. Meanwhile no clocks are compared.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The announced addresses of members.
pub(crate) struct Addresses {
    own: OwnAddresses,
    disk: Arc<dyn Disk>,
    data: PathBuf,
    known: Mutex<KnownAddresses>,
}

#[derive(Default)]
struct KnownAddresses {
    /// The addresses that members announced for themselves.
    claims: BTreeMap<u64, Member>,
    /// Peer addresses reported by other members or by an operator.
    hints: BTreeMap<u64, String>,
    /// The peer addresses in the Raft log at the last check.
    logged: BTreeMap<u64, String>,
    /// When each member last answered a greeting, or was first checked.
    last_seen: BTreeMap<u64, Instant>,
    /// Since when probes of the current address have failed, for members that are reported at another one.
    unreachable_since: BTreeMap<u64, Instant>,
    /// Whether the warning about an unreadable `moved.json` was logged.
    has_warned: bool,
}

/// This node's configured addresses (peer, client) and zone.
#[derive(Clone)]
struct OwnAddresses {
    advertised: (Option<String>, Option<String>),
    listening: (String, String),
    /// Empty if none is configured.
    zone: String,
}

impl OwnAddresses {
    fn from_config(config: &Config) -> OwnAddresses {
        let advertise = &config.advertise;
        let listen = &config.listen;
        let usable = |setting: &str, address: &Option<String>| {
            let address = address.clone()?;
            let Err(why) = check_address(&address) else { return Some(address) };
            tracing::warn!(setting, why, "this node's address is invalid and is not announced to other members");
            None
        };
        OwnAddresses {
            advertised: (usable("advertise.peer", &advertise.peer), usable("advertise.client", &advertise.client)),
            listening: (listen.peer.clone(), listen.client.clone()),
            zone: config.node.zone.clone(),
        }
    }

    /// Returns this node's addresses and zone, falling back to `known` where its settings do not determine them.
    fn resolve(&self, known: &Member) -> Member {
        let peer_address = pick_address(self.advertised.0.as_ref(), &self.listening.0, &known.peer_address);
        // Behind NAT, a node that has not moved may listen at a different address than clients use.
        let client_address = if peer_address == known.peer_address && self.advertised.1.is_none() {
            known.client_address.clone()
        } else {
            pick_address(self.advertised.1.as_ref(), &self.listening.1, &known.client_address)
        };
        Member { peer_address, client_address, zone: zone(&self.zone, known) }
    }
}

/// Returns the `named` zone, or the member's recorded zone if `named` is empty.
fn zone(named: &str, known: &Member) -> String {
    if named.is_empty() { known.zone.clone() } else { limits::truncate(named.to_owned(), limits::NAME_BYTES_MAX) }
}

/// Picks the advertised, listen or known address, in that order. A wildcard listen address is never used, and a loopback one only
/// if the known address is loopback too.
fn pick_address(advertised: Option<&String>, listening: &str, known: &str) -> String {
    let is_loopback = |address: &str| address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback());
    let is_usable = listening.parse::<SocketAddr>().is_ok_and(|address| !address.ip().is_unspecified() && address.port() != 0)
        && (!is_loopback(listening) || is_loopback(known));
    advertised.map_or_else(|| if is_usable { listening } else { known }, String::as_str).to_owned()
}

/// Whether a leader may record its own address: all members that responded must use it. The leader may be a copy of a member,
/// reachable by only one neighbour.
fn is_confirmed(own: &Member, reached: &[String]) -> bool {
    !reached.is_empty() && reached.iter().all(|address| *address == own.peer_address)
}

impl Addresses {
    pub(crate) fn new(config: &Config, disk: &Arc<dyn Disk>) -> Addresses {
        Addresses {
            own: OwnAddresses::from_config(config),
            disk: disk.clone(),
            data: config.node.data.clone(),
            known: Mutex::default(),
        }
    }

    /// Returns the addresses that this node announces, or `None` if it is not a member.
    pub(crate) fn own(&self, replica: &Replica) -> Option<Member> {
        replica.members().get(&replica.id()).map(|known| self.own.resolve(&known.member))
    }

    /// Records that a member responded at its current address.
    pub(crate) fn mark_seen(&self, node: u64) {
        self.known.lock().last_seen.insert(node, Instant::now());
    }

    /// Records the addresses that a member announced for itself.
    pub(crate) fn add_claim(&self, node: u64, claim: Member) {
        let mut known = self.known.lock();
        let has_capacity = known.claims.len() < CLAIMS_MAX || known.claims.contains_key(&node);
        if has_capacity && [&claim.peer_address, &claim.client_address].into_iter().all(|address| is_address(address)) {
            known.claims.insert(node, claim);
        }
    }

    /// Records a member's peer address as reported by a third party.
    pub(crate) fn add_hint(&self, node: u64, peer_address: String) {
        let mut known = self.known.lock();
        let has_capacity = known.hints.len() < CLAIMS_MAX || known.hints.contains_key(&node);
        if has_capacity && is_address(&peer_address) {
            known.hints.insert(node, peer_address);
        }
    }

    /// Probes members at their reported addresses and, on the leader, records confirmed ones in the log.
    ///
    /// `reached` has the address at which each member that has just responded reaches this node.
    pub(crate) async fn reconcile(&self, replica: &Replica, channels: &PeerChannels, has_leader: bool, reached: &[String]) {
        let members = replica.members();
        self.follow_log(&members, channels);
        if !has_leader {
            let disk = self.disk.clone();
            let data = self.data.clone();
            let hints = raft::offload(move || moved::read(&*disk, &data)).await;
            self.add_file_hints(hints.unwrap_or_else(|error| Err(io::Error::other(error))));
        }
        let others = members.values().filter(|member| member.id != replica.id());
        join_all(others.map(|member| self.probe(member, channels))).await;
        if replica.is_leader() {
            self.record(replica, &members, channels, reached).await;
        }
    }

    /// Adds the operator's hints from `moved.json`.
    fn add_file_hints(&self, hints: io::Result<BTreeMap<u64, String>>) {
        match hints {
            Ok(hints) => hints.into_iter().for_each(|(node, address)| self.add_hint(node, address)),
            Err(error) => {
                if !std::mem::replace(&mut self.known.lock().has_warned, true) {
                    tracing::warn!(%error, "the file that `holdfastd moved` wrote cannot be read: check that this node's user may read it");
                }
            }
        }
    }

    /// Switches to addresses that have changed in the log, and forgets removed members.
    fn follow_log(&self, members: &BTreeMap<u64, MemberState>, channels: &PeerChannels) {
        let mut known = self.known.lock();
        for (id, member) in members {
            let address = &member.member.peer_address;
            let before = known.logged.insert(*id, address.clone());
            if before.is_some_and(|before| before != *address) {
                channels.redirect(*id, address);
            }
        }
        known.logged.retain(|id, _| members.contains_key(id));
        known.claims.retain(|id, _| members.contains_key(id));
        known.last_seen.retain(|id, _| members.contains_key(id));
        known.unreachable_since.retain(|id, _| members.contains_key(id));
    }

    /// Probes a member's reported addresses, once it has been unreachable at its current one for a while.
    async fn probe(&self, member: &MemberState, channels: &PeerChannels) {
        let id = member.id;
        let current = channels.redirected(member.id).unwrap_or_else(|| member.member.peer_address.clone());
        let (claimed, hinted, last_seen) = {
            let mut known = self.known.lock();
            let last_seen = *known.last_seen.entry(id).or_insert_with(Instant::now);
            (known.claims.get(&id).map(|claim| claim.peer_address.clone()), known.hints.remove(&id), last_seen)
        };
        // Its own claim is newer than others' hints.
        let candidates: Vec<String> = [claimed, hinted].into_iter().flatten().filter(|address| *address != current).collect();
        if candidates.is_empty() || channels.probe(id, &current).await.is_ok() {
            self.known.lock().unreachable_since.remove(&id);
            return;
        }
        // A member with a new host name is not silent: it still answers at the IP address that it connects from.
        let unreachable_since = *self.known.lock().unreachable_since.entry(id).or_insert_with(Instant::now);
        if last_seen.min(unreachable_since).elapsed() < SILENT_MIN {
            return;
        }
        for address in candidates {
            if let Err(error) = channels.probe(id, &address).await {
                tracing::debug!(node = id, address, %error, "a member is not reachable at its announced address");
                continue;
            }
            // It may have returned to its old address during the probe.
            if channels.probe(id, &current).await.is_err() {
                tracing::info!(node = id, address, before = current, "a member has moved, and is found at its new address");
                channels.redirect(id, &address);
            }
            return;
        }
    }

    /// Records in the log the claimed addresses that this node uses, and its own if the others reach it there.
    async fn record(&self, replica: &Replica, members: &BTreeMap<u64, MemberState>, channels: &PeerChannels, reached: &[String]) {
        let mut claims = self.known.lock().claims.clone();
        claims.retain(|id, claim| {
            let logged = members.get(id).map(|known| known.member.peer_address.clone());
            channels.redirected(*id).or(logged).as_ref() == Some(&claim.peer_address)
        });
        claims.extend(self.own(replica).filter(|own| is_confirmed(own, reached)).map(|own| (replica.id(), own)));
        for (id, mut claim) in claims {
            let Some(known) = members.get(&id).map(|known| &known.member) else { continue };
            claim.zone = zone(&claim.zone, known);
            if claim == *known {
                continue;
            }
            let peer = claim.peer_address.clone();
            let client = claim.client_address.clone();
            let zone = claim.zone.clone();
            match tokio::time::timeout(TIMEOUT, replica.update_member(id, claim)).await {
                Ok(Ok(())) => {
                    tracing::info!(node = id, peer, client, zone, "the new address of a member was recorded in the log")
                }
                Ok(Err(error)) => {
                    tracing::debug!(node = id, %error, "the new address of a member has not been recorded in the log yet")
                }
                // Without a quorum the others' addresses would wait as long.
                Err(_) => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_where_its_settings_say_unless_they_name_no_single_place() {
        let advertised = "holdfast-0.holdfast.svc:7200".to_owned();
        assert_eq!(pick_address(Some(&advertised), "[::]:7200", "10.0.0.1:7200"), advertised);
        let reached = |listening, known| pick_address(None, listening, known);
        assert_eq!(reached("10.0.0.9:7200", "10.0.0.1:7200"), "10.0.0.9:7200");
        for telling_nothing in ["0.0.0.0:7200", "[::]:7200", "127.0.0.1:7200", "10.0.0.9:0"] {
            assert_eq!(reached(telling_nothing, "10.0.0.1:7200"), "10.0.0.1:7200", "{telling_nothing}");
        }
        assert_eq!(reached("127.0.0.3:7200", "127.0.0.1:7200"), "127.0.0.3:7200");
    }

    #[test]
    fn a_node_that_has_not_moved_keeps_the_address_that_clients_reach_it_by() {
        let member = |peer: &str, client: &str| Member {
            peer_address: peer.to_owned(),
            client_address: client.to_owned(),
            zone: String::new(),
        };
        let listening = ("10.0.0.9:7200".to_owned(), "10.0.0.9:7100".to_owned());
        let own = OwnAddresses { advertised: (Some("203.0.113.1:7200".to_owned()), None), listening, zone: String::new() };
        let known = member("203.0.113.1:7200", "203.0.113.1:7100");
        assert_eq!(own.resolve(&known), known);
        let moved = own.resolve(&member("203.0.113.7:7200", "203.0.113.7:7100"));
        assert_eq!(moved, member("203.0.113.1:7200", "10.0.0.9:7100"));
    }

    #[test]
    fn a_leader_is_at_a_new_address_only_if_all_who_answer_reach_it_there() {
        let own = Member { peer_address: "10.0.0.9:7200".to_owned(), client_address: String::new(), zone: String::new() };
        let there = own.peer_address.clone();
        let logged = "203.0.113.1:7200".to_owned();
        assert!(is_confirmed(&own, &[there.clone(), there.clone()]));
        assert!(!is_confirmed(&own, &[there, logged]));
        assert!(!is_confirmed(&own, &[]));
    }

    #[test]
    fn a_member_stands_where_its_settings_say_and_one_that_says_nothing_stays_where_it_was() {
        let known = Member { peer_address: String::new(), client_address: String::new(), zone: "a".to_owned() };
        assert_eq!([zone("b", &known), zone("", &known)], ["b", "a"]);
        assert_eq!(zone(&"b".repeat(9999), &known).len(), limits::NAME_BYTES_MAX);
    }
}
