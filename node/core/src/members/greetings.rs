//! The periodic handshake (greeting) in which members exchange their clock time, addresses, settings hashes and certificate
//! names. It needs no leader.

use super::addresses::Addresses;
use super::admission::REMOVED;
use super::certificate_names::MemberCertificates;
use super::presence::Presence;
use super::settings::MemberSettings;
use crate::certificates::{CertificateNames, Certificates};
use crate::clock::agreed::AgreedClock;
use crate::config::Config;
use crate::engine::Barrier;
use futures::future::join_all;
use node_domain::ids::ClockTime;
use proto::peer::v1 as peer;
use proto::peer::v1::greetings_client::GreetingsClient;
use proto::peer::v1::greetings_server::{self, GreetingsServer};
use proto_time::Backoff;
use raft::transport::grpc::{PeerChannels, PeerIdentity};
use raft::{Member, MemberState, Replica};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use storage::Disk;
use tokio::time::Instant;
use tonic::{Code, Request, Response, Status};

/// The interval between greetings.
const INTERVAL: Duration = Duration::from_secs(5);
/// The interval while there is no leader, or a voter does not answer.
const LEADERLESS_INTERVAL: Duration = Duration::from_secs(1);
/// The intervals until this node has compared its clock with the others'.
const STARTUP_BACKOFF: Backoff = Backoff::from_millis(10, 500);
/// A slower response is useless for comparing clocks.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Sends and answers greetings.
#[derive(Clone)]
pub struct Greetings {
    /// Whether the others say that this node was removed.
    removed: Arc<AtomicBool>,
    clock: Arc<AgreedClock>,
    addresses: Arc<Addresses>,
    pub settings: Arc<MemberSettings>,
    pub presence: Arc<Presence>,
    replica: Replica,
    channels: PeerChannels,
}

/// Creates the greetings service for the peer port.
pub fn greetings_service(greetings: Greetings) -> GreetingsServer<Greetings> {
    GreetingsServer::new(greetings)
}

#[tonic::async_trait]
impl greetings_server::Greetings for Greetings {
    async fn greet(&self, request: Request<peer::GreetRequest>) -> Result<Response<peer::GreetResponse>, Status> {
        let caller = request.extensions().get::<PeerIdentity>().copied();
        if let (Some(PeerIdentity(caller)), Some(own)) = (caller, request.into_inner().own) {
            let peer::Place { peer_address, client_address, zone, node_id: _ } = own;
            self.addresses.add_claim(caller, Member { peer_address, client_address, zone });
        }
        let names = self.settings.certificates.own_names();
        Ok(Response::new(peer::GreetResponse {
            now_us: self.clock.own().0,
            moved: self.moved(),
            settings: self.settings.fingerprints().collect(),
            certificate_names: names.issued,
            foreign_certificate_names: names.foreign,
            machine: self.presence.own_machine(),
            origins: self
                .replica
                .members()
                .into_keys()
                .filter_map(|id| Some((id, self.channels.origin(id)?.to_string())))
                .collect(),
        }))
    }
}

/// The sources of the addresses and settings that this node announces.
#[derive(Clone, Copy)]
pub struct LocalMember<'a> {
    pub config: &'a Config,
    pub disk: &'a Arc<dyn Disk>,
    pub barrier: &'a Barrier,
    pub certificates: &'a Arc<Certificates>,
}

impl Greetings {
    pub fn new(local: LocalMember<'_>, clock: &Arc<AgreedClock>, replica: &Replica, channels: &PeerChannels) -> Greetings {
        let LocalMember { config, disk, barrier, certificates } = local;
        let clock = clock.clone();
        let replica = replica.clone();
        let channels = channels.clone();
        let addresses = Arc::new(Addresses::new(config, disk));
        let certificates = MemberCertificates::new(certificates.clone(), replica.clone());
        let settings = Arc::new(MemberSettings::new(replica.id(), config, barrier, certificates));
        let presence = Arc::new(Presence::new(replica.id()));
        Greetings { removed: Arc::default(), clock, addresses, settings, presence, replica, channels }
    }

    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    /// Returns the members that this node reaches at a different address than the log has.
    fn moved(&self) -> Vec<peer::Place> {
        let members = self.replica.members().into_values();
        let moved = members.filter_map(|member| {
            let peer_address = self.channels.redirected(member.id).filter(|address| *address != member.member.peer_address)?;
            Some(peer::Place { node_id: member.id, peer_address, client_address: String::new(), zone: String::new() })
        });
        moved.collect()
    }

    /// Greets the others for as long as the node runs.
    pub async fn run(self) {
        let mut backoff = STARTUP_BACKOFF;
        loop {
            let members: Vec<MemberState> = self.replica.members().into_values().collect();
            self.channels.forget_read_nodes(|id| members.iter().any(|member| member.id == id));
            self.settings.retain(|id| members.iter().any(|member| member.id == id));
            self.presence.retain(|id| members.iter().any(|member| member.id == id));
            let voters: Vec<u64> = members.iter().filter(|member| member.voter).map(|member| member.id).collect();
            // A leader that has just started waits for the comparison, so an unreachable standby must not delay it.
            let compared = async {
                let reached = self.greet_all(&members, true).await;
                self.clock.compare(self.replica.id(), &voters);
                reached
            };
            let (mut reached, by_learners) = tokio::join!(compared, self.greet_all(&members, false));
            reached.extend(by_learners);
            // Check for recent contact, because a node remembers its last leader indefinitely.
            let has_leader = self.replica.since_last_contact().await.is_some_and(|silence| silence < LEADERLESS_INTERVAL * 2);
            self.addresses.reconcile(&self.replica, &self.channels, has_leader, &reached).await;
            let pause = match (self.clock.is_compared(), has_leader && !self.presence.is_any_silent(&voters)) {
                (false, _) => backoff.next_delay(),
                (true, false) => LEADERLESS_INTERVAL,
                (true, true) => INTERVAL,
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Greets the other voters, or the other members without a vote.
    async fn greet_all(&self, members: &[MemberState], voters: bool) -> Vec<String> {
        let others = members.iter().filter(|member| member.id != self.replica.id() && member.voter == voters);
        join_all(others.map(|member| self.greet(member))).await.into_iter().flatten().collect()
    }

    /// Returns the address at which the member reaches this node: none if it is silent.
    async fn greet(&self, member: &MemberState) -> Option<String> {
        let own = self.addresses.own(&self.replica).map(|own| peer::Place {
            node_id: self.replica.id(),
            peer_address: own.peer_address,
            client_address: own.client_address,
            zone: own.zone,
        });
        // This keeps the connection open that votes go over.
        let mut client = GreetingsClient::new(self.channels.urgent(member.id, &member.member.peer_address));
        let sent_at = Instant::now();
        let response = tokio::time::timeout(TIMEOUT, client.greet(peer::GreetRequest { own })).await;
        match response {
            // If this node was paused, even a timely response is read late.
            Ok(Ok(response)) if sent_at.elapsed() <= TIMEOUT => {
                self.addresses.mark_seen(member.id);
                let peer::GreetResponse {
                    now_us,
                    moved,
                    settings,
                    certificate_names,
                    foreign_certificate_names,
                    machine,
                    origins,
                } = response.into_inner();
                self.presence.record_answer(member.id, machine);
                self.settings.compare(member.id, settings);
                let names = CertificateNames { issued: certificate_names, foreign: foreign_certificate_names };
                self.settings.certificates.record(member.id, names);
                let latency_us = u64::try_from(sent_at.elapsed().as_micros() / 2).unwrap_or(0);
                self.clock.record(member.id, Some(ClockTime(now_us.saturating_add(latency_us))));
                // A member without a vote is often in another region, and sees the addresses of a NAT gateway.
                if member.voter {
                    for id in self.replica.members().into_keys() {
                        let address = origins.get(&id).and_then(|address| address.parse().ok());
                        self.channels.set_reported_origin(id, member.id, address);
                    }
                }
                let (own, others): (Vec<_>, Vec<_>) = moved.into_iter().partition(|address| address.node_id == self.replica.id());
                others.into_iter().for_each(|address| self.addresses.add_hint(address.node_id, address.peer_address));
                let logged = || Some(self.replica.members().remove(&self.replica.id())?.member.peer_address);
                return own.into_iter().next().map(|own| own.peer_address).or_else(logged);
            }
            // The member is up, but does not know this node as a member.
            Ok(Err(status)) if status.code() == Code::PermissionDenied => {
                self.addresses.mark_seen(member.id);
                self.clock.record(member.id, None);
                // One that has lost its data knows no members, and is as good as down.
                if status.metadata().contains_key(REMOVED) {
                    self.presence.record_answer(member.id, String::new());
                } else {
                    self.presence.record_silence(member.id, sent_at);
                }
                if status.metadata().contains_key(REMOVED) && !self.removed.swap(true, Ordering::Relaxed) {
                    tracing::error!(
                        "this node was removed from the cluster: stop it; it can rejoin with an empty data directory and a new \
                         node id"
                    );
                }
            }
            Ok(Err(status)) => {
                self.presence.record_silence(member.id, sent_at);
                tracing::trace!(node = member.id, %status, "the handshake with a member failed");
            }
            // This node was paused, which says nothing about the member.
            _ if sent_at.elapsed() > TIMEOUT * 2 => {}
            _ => {
                self.presence.record_silence(member.id, sent_at);
                tracing::trace!(node = member.id, "the handshake with a member timed out");
            }
        }
        None
    }
}
