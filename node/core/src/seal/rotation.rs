//! Root key rotation, which the leader coordinates across all members.
//!
//! A version is generated once and stored durably in every member's seal file. Only then is it activated, by one record that
//! rewraps all keys of the state. After a crash before that, the cluster continues with the old version, and the next rotation
//! reuses the generated one. `ops/docs/develop/decisions/0010-keys.md` explains why two leaders cannot undo each other's work.
//!
//! **Dropping old root keys** is a separate step (`operator rotate --drop-old`), and is rejected while the state or a snapshot on
//! any node needs one. It also keeps what the newest backup or a named snapshot in `backup.to` needs. Other backups are not
//! checked: keep the matching seal file with them.
//!
//! **Former key holders.** A new seal does not lock out people who held the old one and kept a copy of `seal.json`, because that
//! contains the root key. `operator rotate` rewraps all keys with a new root key, `operator rotate --drop-old` makes the nodes
//! discard the old one, and `key rotate` gives an environment a key that no old copy can reach. Each command suggests the next.

use super::kms::SealKms;
use super::peers::{NodeKeys, Peers};
use super::rekey::StagedSeal;
use crate::backups::RootKeysInUse;
use crate::engine::Engine;
use crate::fault;
use crate::status::Refused;
use node_domain::command::SystemCommand;
use node_domain::keys::KeysSystemCommand;
use node_domain::{Command, Rejection, RejectionKind};
use proto::peer::v1::DescribeResponse;
use raft::{MemberState, Replica};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long one record about keys may take to commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum attempts to activate a version. An attempt fails if a key is added concurrently.
const ATTEMPTS_MAX: u32 = 5;

/// Rotates the root key and changes the seal while this node is the leader.
pub struct Rotation {
    pub keys: NodeKeys,
    pub peers: Peers,
    replica: Replica,
    pub(super) engine: Arc<Engine>,
    pub(super) kms: SealKms,
    /// The new seal that awaits confirmation. Its lock also serializes changes of the seal file.
    pub(super) staged: tokio::sync::Mutex<Option<StagedSeal>>,
}

/// The root key versions that were dropped, and the reasons for keeping the other old ones.
pub struct DropOutcome {
    pub versions: Vec<u32>,
    pub kept: Vec<String>,
}

impl Rotation {
    pub fn new(keys: NodeKeys, peers: Peers, replica: Replica, engine: Arc<Engine>, kms: SealKms) -> Rotation {
        Rotation { keys, peers, replica, engine, kms, staged: tokio::sync::Mutex::new(None) }
    }

    /// Fails on a node that is not the leader, so that the client tries the next one. Only the leader changes the seal file.
    pub fn check_leader(&self) -> Result<(), Refused> {
        if self.replica.is_leader() {
            return Ok(());
        }
        let leader =
            self.replica.leader().map_or_else(|| "no leader is known".to_owned(), |leader| format!("node {} is", leader.id));
        Err(Refused::unavailable(format!("this node is not the leader ({leader}): only the leader can change the seal")))
    }

    /// Generates a root key version, or reuses the one that a crash left behind, and activates it. Returns the version and its
    /// record.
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

    /// Queries the key status of every other member. All must respond, because a member cannot read data wrapped by a key that it
    /// lacks. If one has a newer seal file, from an earlier leader, this node adopts it.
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

    /// Returns the version to activate: a pending one, or else a newly generated one, numbered above those of all members.
    async fn prepare_version(&self, others: &[(MemberState, DescribeResponse)]) -> Result<u32, Refused> {
        let current = self.engine.view().state.keys().root();
        let local = self.keys.seal_store.roots();
        if let Some(pending) = local.iter().copied().find(|version| *version > current) {
            tracing::info!(version = pending, "resuming the rotation with a root key that was generated earlier");
            return Ok(pending);
        }
        let remote = others.iter().flat_map(|(_, response)| response.root_versions.iter().copied());
        let version = remote.chain(local).max().unwrap_or(current).saturating_add(1);
        let seal_store = self.keys.seal_store.clone();
        let key = self.keys.barrier.new_root();
        let added = raft::offload(move || seal_store.add_root(version, key)).await;
        added
            .map_err(|error| Refused::internal(error.to_string()))?
            .map_err(|error| Refused::failed_precondition(error.to_string()))?;
        Ok(version)
    }

    /// Sends this node's seal file to these members. On success it is durable on all of them.
    pub(super) async fn distribute(&self, members: impl Iterator<Item = &MemberState>) -> Result<(), Refused> {
        let (file, handover) = self.keys.seal_store.offer();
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
            let barrier = self.keys.barrier.clone();
            let view = self.engine.view();
            let wrapped = raft::offload(move || barrier.rewrap_all(&view.state, version)).await;
            let wrapped = wrapped.map_err(|error| Refused::internal(error.to_string()))?;
            let wrapped = wrapped.map_err(|error| Refused::failed_precondition(error.to_string()))?;
            match self.submit(KeysSystemCommand::RotateRoot { version, wrapped }).await? {
                Ok(index) => return Ok(index),
                Err(why) if why.kind() == RejectionKind::Invalid => tracing::info!(%why, "the root key is rotated once more"),
                Err(rejection) => return Err(rejection.into()),
            }
        }
        Err(Refused::aborted("keys are added faster than the root key can be rotated: try again"))
    }

    /// Records the current seal in the journal.
    pub(super) async fn record_seal(&self) -> Result<u64, Refused> {
        let changed = self.submit(KeysSystemCommand::SealChanged(self.keys.seal_store.metadata())).await?;
        changed.map_err(Refused::from)
    }

    async fn submit(&self, system_command: KeysSystemCommand) -> Result<Result<u64, Rejection>, Refused> {
        submit(&self.engine, "keys", system_command).await
    }

    /// Whether the seal holds any root key but the newest.
    pub fn has_older_roots(&self) -> bool {
        self.keys.seal_store.roots().len() > 1
    }

    /// Drops old root key versions that are not needed by the state, by a snapshot on any member, or by the backups.
    pub async fn drop_old(&self, backups: &RootKeysInUse) -> Result<DropOutcome, Refused> {
        let _guard = self.staged.lock().await;
        self.check_leader()?;
        let others = self.sync_with_peers().await?;
        let current = self.engine.view().state.keys().root();
        if self.keys.barrier.roots_in(&self.engine.view().state).iter().any(|version| *version != current) {
            // A key was wrapped by the old version during the rotation. Rewrap it now.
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
        let mut unused = Vec::new();
        let mut kept = Vec::new();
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
            let seal_store = self.keys.seal_store.clone();
            let versions = unused.clone();
            let dropped = raft::offload(move || seal_store.drop_roots(&versions, current)).await;
            let dropped = dropped.map_err(|error| Refused::internal(error.to_string()))?;
            dropped.map_err(|error| Refused::failed_precondition(error.to_string()))?;
            self.distribute(others.iter().map(|(member, _)| member)).await?;
            self.record_seal().await?;
        }
        Ok(DropOutcome { versions: unused, kept })
    }
}

/// Submits a system command about keys. Returns the number of its last record, or the rejection.
pub async fn submit(engine: &Engine, source: &str, keys_command: KeysSystemCommand) -> Result<Result<u64, Rejection>, Refused> {
    let command = Command::System(Box::new(SystemCommand::Keys(keys_command)));
    let submitted = engine.submit_system(source, command, COMMIT_TIMEOUT).await;
    let (decided, _) = submitted?;
    Ok(decided.answer.map(|_| decided.index))
}
