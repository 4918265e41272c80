//! New versions of the root key, with all members, from the node that leads.
//!
//! A version is drawn once, put into the seal file of every member, durably, and only then counts, by one record that wraps all keys
//! of the state by it. Killed anywhere, the cluster goes on with the older version, and the next rotation takes up the one that was
//! drawn. `ops/docs/develop/decisions/0010-keys.md` says why two leaders cannot undo each other.

use super::kms::SealKms;
use super::peers::{NodeKeys, Peers};
use super::rekey::StagedSeal;
use crate::backups::RootKeysInUse;
use crate::engine::Engine;
use crate::fault;
use crate::status::Refused;
use node_domain::command::SystemCommand;
use node_domain::keys::KeysSystemCommand;
use node_domain::{Command, Rejection};
use proto::peer::v1::DescribeResponse;
use raft::{MemberState, Replica};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long one record about keys may take to commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a rotation is tried again because a key was added meanwhile.
const ATTEMPTS_MAX: u32 = 5;

/// Rotations of one node; it makes them while it leads.
pub struct Rotation {
    pub keys: NodeKeys,
    pub peers: Peers,
    replica: Replica,
    pub(super) engine: Arc<Engine>,
    pub(super) kms: SealKms,
    /// One change of the seal file at a time, and the new seal that waits to be proven.
    pub(super) staged: tokio::sync::Mutex<Option<StagedSeal>>,
}

/// What was dropped, and what stays and why.
pub struct DropOutcome {
    pub versions: Vec<u32>,
    pub kept: Vec<String>,
}

impl Rotation {
    pub fn new(keys: NodeKeys, peers: Peers, replica: Replica, engine: Arc<Engine>, kms: SealKms) -> Rotation {
        Rotation { keys, peers, replica, engine, kms, staged: tokio::sync::Mutex::new(None) }
    }

    /// Only the leader changes the seal file; the client asks the next node.
    pub fn check_leader(&self) -> Result<(), Refused> {
        if self.replica.is_leader() {
            return Ok(());
        }
        let leader =
            self.replica.leader().map_or_else(|| "no leader is known".to_owned(), |leader| format!("node {} is", leader.id));
        Err(Refused::unavailable(format!("this node is not the leader ({leader}): only the leader can change the seal")))
    }

    /// Draws a new version of the root key, or takes up the one that a crash left behind, and makes it count.
    pub async fn rotate(&self) -> Result<(u32, u64), Refused> {
        let _guard = self.staged.lock().await;
        self.check_leader()?;
        let others = self.sync_with_peers().await?;
        let version = self.prepare_version(&others).await?;
        fault::point("rotate-root: drawn");
        self.distribute(others.iter().map(|(member, _)| member)).await?;
        fault::point("rotate-root: handed to all");
        let index = self.activate(version, &others).await?;
        fault::point("rotate-root: counts");
        self.record_seal().await?;
        Ok((version, index))
    }

    /// What every other member holds. Nobody may be missing: what is wrapped by a key that one of them lacks is lost to it. A member
    /// that is ahead had the last word of an earlier leader: its file is taken first.
    pub(super) async fn sync_with_peers(&self) -> Result<Vec<(MemberState, DescribeResponse)>, Refused> {
        let members = self.peers.others();
        let responses = futures::future::join_all(members.iter().map(|member| self.peers.describe(member))).await;
        let mut statuses = Vec::new();
        let mut missing = Vec::new();
        for (member, response) in members.into_iter().zip(responses) {
            match response {
                Ok(response) => statuses.push((member, response)),
                Err(why) if self.engine.view().state.members().is_standby(member.id) => missing.push(format!(
                    "{why} (a standby cannot take over without the new keys: wait for it, or run `holdfast cluster remove {}`)",
                    member.id
                )),
                Err(why) => missing.push(why),
            }
        }
        if !missing.is_empty() {
            let message = format!("nothing was changed, because every member must be reachable: {}", missing.join("; "));
            return Err(Refused::failed_precondition(message));
        }
        let newest = statuses.iter().max_by_key(|(_, response)| response.generation);
        if let Some((member, response)) = newest
            && response.generation > self.keys.seal_store.generation()
        {
            let (file, handover) = self.peers.fetch(member).await.map_err(Refused::failed_precondition)?;
            self.keys.adopt(file, handover).await.map_err(Refused::failed_precondition)?;
        }
        Ok(statuses)
    }

    /// The version that is to count: one beyond every version that anybody holds, or one that was drawn and never counted.
    async fn prepare_version(&self, others: &[(MemberState, DescribeResponse)]) -> Result<u32, Refused> {
        let current = self.engine.view().state.keys().root();
        let local = self.keys.seal_store.roots();
        if let Some(pending) = local.iter().copied().find(|version| *version > current) {
            tracing::info!(version = pending, "resuming the rotation with a root key that was generated earlier");
            return Ok(pending);
        }
        let remote = others.iter().flat_map(|(_, response)| response.root_versions.iter().copied());
        let version = remote.chain(local).max().unwrap_or(current).saturating_add(1);
        let (seal_store, key) = (self.keys.seal_store.clone(), self.keys.barrier.new_root());
        let added = raft::offload(move || seal_store.add_root(version, key)).await;
        added
            .map_err(|error| Refused::internal(error.to_string()))?
            .map_err(|error| Refused::failed_precondition(error.to_string()))?;
        Ok(version)
    }

    /// Hands this node's seal file to these members; durable on all of them on return.
    pub(super) async fn distribute(&self, members: impl Iterator<Item = &MemberState>) -> Result<(), Refused> {
        let (file, handover) = self.keys.offer();
        for (at, member) in members.enumerate() {
            self.peers.adopt(member, &file, &handover).await.map_err(Refused::failed_precondition)?;
            fault::point(&format!("seal file: handed to {}", at + 1));
        }
        Ok(())
    }

    async fn activate(&self, version: u32, others: &[(MemberState, DescribeResponse)]) -> Result<u64, Refused> {
        let recipients: BTreeSet<u64> = others.iter().map(|(member, _)| member.id).collect();
        for _ in 0..ATTEMPTS_MAX {
            if self.peers.others().iter().any(|member| !recipients.contains(&member.id)) {
                return Err(Refused::aborted("a member joined while the root key was rotated: rotate again"));
            }
            let (barrier, view) = (self.keys.barrier.clone(), self.engine.view());
            let wrapped = raft::offload(move || barrier.rewrap_all(&view.state, version)).await;
            let wrapped = wrapped.map_err(|error| Refused::internal(error.to_string()))?;
            let wrapped = wrapped.map_err(|error| Refused::failed_precondition(error.to_string()))?;
            match self.submit(KeysSystemCommand::RotateRoot { version, wrapped }).await? {
                Ok(index) => return Ok(index),
                Err(Rejection::Invalid(why)) => tracing::info!(why, "the root key is rotated once more"),
                Err(rejection) => return Err(rejection.into()),
            }
        }
        Err(Refused::aborted("keys are added faster than the root key can be rotated: try again"))
    }

    /// Says in the journal what the seal is now.
    pub(super) async fn record_seal(&self) -> Result<u64, Refused> {
        let changed = self.submit(KeysSystemCommand::SealChanged(self.keys.seal_store.metadata())).await?;
        changed.map_err(Refused::from)
    }

    async fn submit(&self, system_command: KeysSystemCommand) -> Result<Result<u64, Rejection>, Refused> {
        submit(&self.engine, "keys", system_command).await
    }

    /// Forgets versions of the root key that nobody needs: neither the state, nor a snapshot on any member, nor the backups.
    pub async fn drop_old(&self, backups: &RootKeysInUse) -> Result<DropOutcome, Refused> {
        let _guard = self.staged.lock().await;
        self.check_leader()?;
        let others = self.sync_with_peers().await?;
        let current = self.engine.view().state.keys().root();
        if self.keys.barrier.roots_in(&self.engine.view().state).iter().any(|version| *version != current) {
            // Something was wrapped by the older version while the newer one came: it comes along now.
            self.activate(current, &others).await?;
        }
        let keys = self.keys.clone();
        let local = raft::offload(move || keys.roots_needed()).await.map_err(|error| Refused::internal(error.to_string()))?;
        let mut needed: Vec<(u64, u32)> = local
            .map_err(|error| Refused::internal(error.to_string()))?
            .into_iter()
            .map(|version| (self.replica.id(), version))
            .collect();
        // What they need may have changed with the record above.
        for (member, _) in &others {
            let response = self.peers.describe(member).await.map_err(Refused::failed_precondition)?;
            needed.extend(response.roots_needed.into_iter().map(|version| (member.id, version)));
        }
        let old = self.keys.seal_store.roots().into_iter().filter(|version| *version < current);
        let (mut unused, mut kept) = (Vec::new(), Vec::new());
        for version in old {
            let nodes: Vec<String> =
                needed.iter().filter(|(_, needed)| *needed == version).map(|(node, _)| node.to_string()).collect();
            let on_nodes = (!nodes.is_empty()).then(|| format!("a snapshot on node {} needs it", nodes.join(", ")));
            match on_nodes
                .into_iter()
                .chain(backups.reason_to_keep(version))
                .reduce(|first, second| format!("{first}, and {second}"))
            {
                Some(why) => kept.push(format!("v{version}: {why}")),
                None => unused.push(version),
            }
        }
        if !unused.is_empty() {
            let (seal_store, versions) = (self.keys.seal_store.clone(), unused.clone());
            let dropped = raft::offload(move || seal_store.drop_roots(&versions, current)).await;
            let dropped = dropped.map_err(|error| Refused::internal(error.to_string()))?;
            dropped.map_err(|error| Refused::failed_precondition(error.to_string()))?;
            self.distribute(others.iter().map(|(member, _)| member)).await?;
            self.record_seal().await?;
        }
        Ok(DropOutcome { versions: unused, kept })
    }
}

/// Has the cluster ask something of itself about keys; its last record, or the refusal.
pub async fn submit(engine: &Engine, source: &str, keys_command: KeysSystemCommand) -> Result<Result<u64, Rejection>, Refused> {
    let command = Command::System(Box::new(SystemCommand::Keys(keys_command)));
    let submitted = engine.submit_system(source, command, COMMIT_TIMEOUT).await;
    let (decided, _) = submitted?;
    Ok(decided.answer.map(|_| decided.index))
}
