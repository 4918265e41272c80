//! The gRPC service `Cluster`: status, health and membership changes.

use crate::health::Health;
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use node_core::backups::SettingsBackup;
use node_core::failover::Promoter;
use node_core::members::leadership;
use node_core::members::liveness::Outages;
use node_core::members::{self, placement, standby};
use node_core::network::check_address;
use node_core::repair::{ActiveRepair, records, service::span_of};
use node_core::status::Refused;
use node_domain::Command;
use node_domain::operation::Operation;
use proto::v1;
use raft::{Member, MemberState, MembershipError, Replica, ReplicaStatus, is_read_node};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a membership change waits for the required nodes to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait for a membership change to be recorded in the journal.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);
const NOT_RECORDED: &str = "the member list has not been recorded in the journal yet: try again in a moment";

pub(crate) struct ClusterService {
    pub(crate) services: Arc<ServiceContext>,
    pub(crate) replica: Replica,
    pub(crate) health: Arc<Health>,
    pub(crate) outages: Arc<Outages>,
    pub(crate) promoter: Arc<Promoter>,
    pub(crate) settings: Arc<SettingsBackup>,
}

served! { cluster_server::Cluster for ClusterService }

impl ClusterService {
    async fn status(&self, call: Call<v1::StatusRequest>) -> Reply<v1::StatusResponse> {
        let (caller, message) = self.services.receive(call, Operation::ClusterStatus);
        let command = Command::Cluster { operation: caller.operation, node: self.services.node_id };
        let done = self.services.submit(&caller, &message, Ok(command)).await?;
        self.health.standbys().refresh().await;
        let status = self.replica.status();
        let state = &done.view.state;
        Ok(v1::StatusResponse {
            cluster_id: state.cluster().to_vec().into(),
            node_id: self.services.node_id,
            leader_id: status.leader.unwrap_or(0),
            term: status.term,
            last_log_index: status.last_log.unwrap_or(0),
            committed_index: status.committed.unwrap_or(0),
            applied_index: status.applied.unwrap_or(0),
            snapshot_index: status.snapshot.unwrap_or(0),
            seq: state.revision().0,
            chain: done.view.chain.to_vec().into(),
            state_digest: state.digest().to_vec().into(),
            members: self.members(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            journal_first_seq: self.services.journal.first_seq(),
            epoch: state.epoch(),
            timeline_role: self.services.forwarder.published().role().word().to_owned(),
            draining: self.services.gate.is_closed(),
            damages: self.damages(),
            missing_records: self.services.missing_records().map(|missing| missing.to_proto()),
        })
    }

    async fn export_settings(&self, call: Call<v1::ExportSettingsRequest>) -> Reply<v1::ExportSettingsResponse> {
        let (caller, message) = self.services.receive(call, Operation::ClusterStatus);
        let command = Command::Cluster { operation: caller.operation, node: self.services.node_id };
        let done = self.services.submit(&caller, &message, Ok(command)).await?;
        let export = self.settings.export(self.services.barrier.entropy());
        Ok(v1::ExportSettingsResponse { settings: self.health.member_certificates().add_to_export(&export, &done.view.state) })
    }

    async fn add_learner(&self, call: Call<v1::AddLearnerRequest>) -> Reply<v1::MembershipResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::ClusterAddLearner);
        let command = Command::Cluster { operation: caller.operation, node: message.node_id };
        // The state lists the node ids that were used before, but may not yet include a node that has just left.
        let is_recorded = !self.is_leader() || self.await_recorded().await;
        self.services.submit(&caller, &message, Ok(command)).await?;
        if message.node_id == 0 || message.peer_address.is_empty() || message.client_address.is_empty() {
            return Err(Refused::invalid_argument("a member needs a node id above 0, a peer address and a client address"));
        }
        let addresses = [&message.peer_address, &message.client_address];
        if let Some(why) = addresses.into_iter().find_map(|address| check_address(address).err()) {
            return Err(Refused::invalid_argument(why));
        }
        if !is_recorded {
            return Err(Refused::unavailable(NOT_RECORDED));
        }
        let member = Member { peer_address: message.peer_address, client_address: message.client_address, zone: message.zone };
        if message.auto_promote {
            return self.add_future_voter(message.node_id, member).await;
        }
        self.respond(self.replica.add_learner(message.node_id, member).await)
    }

    async fn add_standby(&self, call: Call<v1::AddStandbyRequest>) -> Reply<v1::MembershipResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::ClusterAddStandby);
        let node = message.node_id;
        self.services.submit(&caller, &message, Ok(Command::Cluster { operation: caller.operation, node })).await?;
        if !self.is_leader() {
            return self.respond(Err(MembershipError::NotLeader { leader: self.replica.leader().map(|leader| leader.id) }));
        }
        let Some(member) = self.replica.members().remove(&node) else {
            return self.respond(Err(MembershipError::NotMember(node)));
        };
        if member.voter {
            return Err(Refused::failed_precondition(format!(
                "node {node} is a voter: run `holdfast cluster demote {node}` first"
            )));
        }
        if !self.await_recorded().await {
            return Err(Refused::unavailable(NOT_RECORDED));
        }
        standby::mark(&self.services.engine, vec![node], true).await?;
        self.respond(Ok(()))
    }

    async fn switch_voters(&self, call: Call<v1::SwitchVotersRequest>) -> Reply<v1::MembershipResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::ClusterSwitch);
        // A switch affects all members, so the permission for one node is not enough.
        self.services.submit(&caller, &message, Ok(Command::Cluster { operation: caller.operation, node: 0 })).await?;
        if self.is_leader() {
            self.check_not_drained(&message.node_ids).await?;
        }
        let voters = message.node_ids.iter().copied().collect();
        self.health.standbys().clone().switch(self.services.engine.clone(), voters, message.even_so).await?;
        self.respond(Ok(()))
    }

    async fn promote(&self, call: Call<v1::MemberRequest>) -> Reply<v1::MembershipResponse> {
        let force = call.message.even_so;
        let node = self.authorize_call(call, Operation::ClusterPromote).await?;
        if !force && self.health.standbys().ids().contains(&node) {
            return Err(Refused::failed_precondition(format!(
                "node {node} is a standby, and its vote would make the quorum depend on its region: move all votes with \
                 `holdfast cluster standby switch`, or use --force"
            )));
        }
        if !force && let Some((why, better)) = placement::better_candidate(&self.health.standbys().primary_members(), node) {
            return Err(Refused::failed_precondition(format!("{why}: promote node {better} instead, or use --force")));
        }
        if !force && self.is_leader() {
            self.check_responsive(|members, status, since| placement::check_promotion(members, status, node, since)).await?;
        }
        self.respond(self.replica.promote(node).await)
    }

    async fn demote(&self, call: Call<v1::MemberRequest>) -> Reply<v1::MembershipResponse> {
        let force = call.message.even_so;
        let node = self.authorize_call(call, Operation::ClusterDemote).await?;
        if !force && self.is_leader() {
            self.check_quorum_without(node).await?;
        }
        // A learner cannot lead. Hand over first, so that the others need not detect the loss of their leader.
        if self.is_leader() && node == self.services.node_id {
            let leader = leadership::transfer(&self.replica).await;
            return self.respond(leader.and_then(|leader| Err(MembershipError::NotLeader { leader: Some(leader) })));
        }
        self.respond(self.replica.demote(node).await)
    }

    async fn remove(&self, call: Call<v1::MemberRequest>) -> Reply<v1::MembershipResponse> {
        let force = call.message.even_so;
        let node = self.authorize_call(call, Operation::ClusterRemove).await?;
        if !force && self.is_leader() {
            self.check_quorum_without(node).await?;
            self.check_journal_copies(node).await?;
        }
        self.respond(self.replica.remove(node).await)
    }

    async fn replace(&self, call: Call<v1::ReplaceRequest>) -> Reply<v1::MembershipResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::ClusterReplace);
        let command = Command::Cluster { operation: caller.operation, node: message.node_id };
        self.services.submit(&caller, &message, Ok(command)).await?;
        let old = message.node_id;
        let new = message.by_node_id;
        if let Some(node) = self.health.standbys().ids().into_iter().find(|node| [old, new].contains(node)) {
            return Err(Refused::failed_precondition(format!(
                "node {node} is a standby, which neither gives nor takes a vote: to replace a standby, add another and remove it"
            )));
        }
        if self.is_leader() {
            self.check_responsive(|members, status, since| placement::check_replacement(members, status, old, new, since))
                .await?;
            self.check_journal_copies(old).await?;
        }
        self.respond(self.replica.replace(old, new).await)
    }

    async fn transfer_leader(&self, call: Call<v1::MemberRequest>) -> Reply<v1::MembershipResponse> {
        let node = self.authorize_call(call, Operation::ClusterTransferLeader).await?;
        if node == 0 {
            return self.respond(leadership::transfer(&self.replica).await.map(drop));
        }
        self.respond(self.replica.transfer_leader(node).await)
    }

    async fn health(&self, call: Call<v1::HealthRequest>) -> Reply<v1::HealthResponse> {
        // The cache bounds the work that unauthenticated clients can cause.
        let report = if self.services.is_authenticated(&call) {
            self.services.backup.check_for_health().await;
            self.health.current_report().await.with_details()
        } else {
            self.health.report().await.redacted()
        };
        let has_external_certificate = Some(report.indicators.iter().any(|indicator| indicator.is_external_certificate));
        let indicators = report.indicators.into_iter().map(|indicator| v1::Indicator {
            name: indicator.name.to_owned(),
            status: indicator.status.word().to_owned(),
            says: indicator.says,
            value: indicator.value,
            unit: indicator.unit.to_owned(),
        });
        Ok(v1::HealthResponse {
            node_id: report.node,
            zone: report.zone,
            role: report.role.to_string(),
            status: report.status.word().to_owned(),
            ready: report.ready,
            version: report.version.to_owned(),
            indicators: indicators.collect(),
            has_external_certificate,
            missing_records: self.services.missing_records().map(|missing| missing.to_proto()),
        })
    }

    async fn drain(&self, call: Call<v1::MemberRequest>) -> Reply<v1::MembershipResponse> {
        self.authorize_local(call, Operation::ClusterDrain).await?;
        // Step down before draining, so that there is a leader to forward requests to.
        leadership::step_down(&self.replica).await;
        self.services.gate.drain().await;
        tracing::info!(node = self.services.node_id, "drained: this node accepts no requests until it is resumed or restarted");
        self.respond(Ok(()))
    }

    async fn resume(&self, call: Call<v1::MemberRequest>) -> Reply<v1::MembershipResponse> {
        self.authorize_local(call, Operation::ClusterResume).await?;
        self.services.gate.open();
        tracing::info!(node = self.services.node_id, "this node accepts requests again");
        self.respond(Ok(()))
    }

    async fn trigger_snapshot(&self, call: Call<v1::TriggerSnapshotRequest>) -> Reply<v1::TriggerSnapshotResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::ClusterSnapshot);
        let command = Command::Cluster { operation: caller.operation, node: self.services.node_id };
        self.services.submit(&caller, &message, Ok(command)).await?;
        let index = self.replica.trigger_snapshot().await.map_err(|error| Refused::fault("take a snapshot", &error))?;
        Ok(v1::TriggerSnapshotResponse { index: index.unwrap_or(0) })
    }
}

impl ClusterService {
    /// Checks that the request targets this node. A node can only drain itself, so the client must retry at the target.
    fn check_is_local(&self, node: u64) -> Result<(), Refused> {
        let own = self.services.node_id;
        if node == own {
            return Ok(());
        }
        if !self.replica.members().contains_key(&node) {
            return Err(Refused::not_found(format!("node {node} is not a member")));
        }
        Err(Refused::unavailable(format!("this is node {own}: send the request to the address of node {node} itself")))
    }

    fn damages(&self) -> Vec<v1::Damage> {
        let repairs = self.services.value_repair.repairs.active().into_iter();
        let damage = |ActiveRepair { part, found, failed }| v1::Damage {
            part: part.word().to_owned(),
            found,
            failed: failed.unwrap_or_default(),
        };
        repairs.map(damage).collect()
    }

    async fn authorize_call(&self, call: Call<v1::MemberRequest>, operation: Operation) -> Result<u64, Refused> {
        let (caller, message) = self.services.receive_change(call, operation);
        self.authorize(&caller, &message).await
    }

    /// Like `authorize_call`, for operations that only the target node can perform. Does not reveal the members to
    /// unauthenticated clients.
    async fn authorize_local(&self, call: Call<v1::MemberRequest>, operation: Operation) -> Result<u64, Refused> {
        let (caller, message) = self.services.receive_change(call, operation);
        if self.services.check_authenticated(&caller).await.is_ok() {
            self.check_is_local(message.node_id)?;
        }
        self.authorize(&caller, &message).await
    }

    async fn authorize(&self, caller: &Caller, message: &v1::MemberRequest) -> Result<u64, Refused> {
        let command = Command::Cluster { operation: caller.operation, node: message.node_id };
        self.services.submit(caller, message, Ok(command)).await?;
        Ok(message.node_id)
    }

    /// Rejects drained standbys. They are in sync, but as voters they would refuse clients and keep transferring the leadership
    /// away.
    async fn check_not_drained(&self, nodes: &[u64]) -> Result<(), Refused> {
        let standbys: Vec<u64> = self.health.standbys().ids().into_iter().filter(|id| nodes.contains(id)).collect();
        let reports = self.promoter.reports(&standbys).await;
        let Some(id) = reports.iter().find(|report| report.is_drained).map(|report| report.node_id) else { return Ok(()) };
        Err(Refused::failed_precondition(format!("node {id} is drained: run `holdfast cluster resume {id}` first")))
    }

    /// Checks that the other voters keep a quorum without `node`.
    async fn check_quorum_without(&self, node: u64) -> Result<(), Refused> {
        self.check_responsive(|members, status, since| placement::check_removal(members, status, node, since)).await
    }

    /// Polls `check` until it passes or times out. It needs fresh responses, because earlier ones say nothing about a node that
    /// has just died.
    async fn check_responsive(
        &self,
        check: impl Fn(&[MemberState], &ReplicaStatus, Duration) -> Result<(), String>,
    ) -> Result<(), Refused> {
        let started = Instant::now();
        loop {
            let elapsed = started.elapsed();
            // The change itself will fail and redirect the client to the new leader.
            if !self.is_leader() {
                return Ok(());
            }
            match check(&self.member_states(), &self.replica.status(), elapsed) {
                Ok(()) => return Ok(()),
                Err(why) if elapsed > RESPONSE_TIMEOUT => return Err(Refused::failed_precondition(why)),
                Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Adds a learner, then requests its automatic promotion. A retry completes a call that was interrupted between these two
    /// steps.
    async fn add_future_voter(&self, node: u64, member: Member) -> Reply<v1::MembershipResponse> {
        if is_read_node(node) {
            return Err(Refused::invalid_argument("a read node never votes: omit auto_promote"));
        }
        let is_added = self.replica.members().get(&node).is_some_and(|existing| !existing.voter && existing.member == member);
        if !self.is_leader() {
            return self.respond(Err(MembershipError::NotLeader { leader: self.replica.leader().map(|leader| leader.id) }));
        }
        if !is_added {
            self.respond(self.replica.add_learner(node, member).await)?;
        }
        // Raft acknowledges a change before it publishes it, so `await_recorded` could still compare with the earlier members.
        let is_recorded = || self.services.view().state.members().members().any(|(id, _)| id == node);
        let started = Instant::now();
        while !is_recorded() {
            if started.elapsed() > RECORD_TIMEOUT {
                return Err(Refused::unavailable(NOT_RECORDED));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        members::auto_promotion::request(&self.services.engine, node).await?;
        self.respond(Ok(()))
    }

    /// Waits until all membership changes are recorded in the state. Returns `false` on timeout.
    async fn await_recorded(&self) -> bool {
        let recorded = async {
            while !members::is_recorded(&self.services.view().state, &self.replica) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(RECORD_TIMEOUT, recorded).await.is_ok()
    }

    /// Checks that removing a node loses no journal records.
    async fn check_journal_copies(&self, leaving: u64) -> Result<(), Refused> {
        // A read node may vanish at any time, so its copy is never needed and never sufficient.
        if is_read_node(leaving) {
            return Ok(());
        }
        let own = span_of(&self.services.journal).await.map_err(Refused::unavailable)?;
        let spans = self
            .services
            .value_repair
            .peers
            .spans()
            .await
            .into_iter()
            .map(|(id, _, span)| (id, span))
            .filter(|(id, _)| !is_read_node(*id));
        let spans = spans.chain([(self.services.node_id, own)]);
        let spans: Vec<_> = spans.map(|(id, span)| (id, records::without_archived(&self.services, span))).collect();
        let view = self.services.view();
        let archived = view.state.areas().archive.newest().0;
        let is_start = |first| first <= archived + 1 || records::starts_timeline(first, view.state.recovery().timelines());
        records::check_replicated(&spans, leaving, is_start).map_err(Refused::failed_precondition)
    }

    fn member_states(&self) -> Vec<MemberState> {
        self.replica.members().into_values().collect()
    }

    fn is_leader(&self) -> bool {
        self.replica.leader().is_some_and(|leader| leader.id == self.services.node_id)
    }

    fn respond(&self, outcome: Result<(), MembershipError>) -> Reply<v1::MembershipResponse> {
        outcome.map_err(|error| match error {
            // Clients retry `Unavailable` at another endpoint, which may be the leader.
            MembershipError::NotLeader { .. } | MembershipError::Stopped(_) => Refused::unavailable(error.to_string()),
            MembershipError::NotMember(_) => Refused::not_found(error.to_string()),
            MembershipError::AlreadyMember(_) => Refused::already_exists(error.to_string()),
            other => Refused::failed_precondition(other.to_string()),
        })?;
        let leader_id = self.replica.leader().map_or(0, |leader| leader.id);
        Ok(v1::MembershipResponse { leader_id })
    }

    fn members(&self) -> Vec<v1::Member> {
        let status = self.replica.status();
        let lag_of = |id| status.followers.iter().find(|follower| follower.id == id).map(|follower| follower.lag);
        let is_leader = status.leader == Some(self.services.engine.node_id);
        let silence_of = |id| {
            self.outages.duration(id).filter(|_| is_leader).map(|silent| u64::try_from(silent.as_millis()).unwrap_or(u64::MAX))
        };
        let standbys = self.health.standbys().progress();
        let progress_of = |id: u64| standbys.iter().find(|progress| progress.node_id == id);
        let records_to_copy = self.health.standbys().records_to_copy();
        let members = self.replica.members();
        members
            .into_values()
            .map(|state| v1::Member {
                node_id: state.id,
                zone: state.member.zone,
                peer_address: state.member.peer_address,
                client_address: state.member.client_address,
                voter: state.voter,
                leader: status.leader == Some(state.id),
                lag: lag_of(state.id),
                silent_ms: progress_of(state.id).and_then(|progress| progress.silent_ms).or_else(|| silence_of(state.id)),
                read_node: is_read_node(state.id),
                standby: progress_of(state.id).is_some(),
                lag_ms: progress_of(state.id).and_then(|progress| progress.lag_ms),
                in_sync: progress_of(state.id).is_some_and(standby::is_in_sync),
                audit_records_to_copy: records_to_copy.get(&state.id).copied(),
            })
            .collect()
    }
}
