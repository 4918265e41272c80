//! Reads the data directory of a stopped node, up to the end of its log.

use super::fold::FoldedState;
use super::timeline_start::{is_interrupted, undo};
use super::values::SpillFile;
use crate::config::Config;
use crate::data_dir::{LocalNode, open_journal, open_local, open_wal};
use crate::engine::applied_state::{AppliedState, chain_decision};
use crate::engine::divergence::DivergenceMarker;
use crate::engine::snapshots;
use crate::engine::state_check::{ACCEPT_HINT, MismatchPolicy, StateMismatch};
use crate::ownership::chown_to_owner;
use crate::platform::{BootError, Platform, boot_error};
use crate::restore_markers::check_not_restoring;
use bytes::Bytes;
use node_domain::ids::Revision;
use node_domain::recovery::ChainPoint;
use node_domain::{Batch, State};
use proto_record::codec::{self, Kind};
use raft::timeline::{LogPayloads, last_position, read_position};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};
use storage::journal::{Block, Journal};
use storage::snapshot::read_header;
use storage::wal::Wal;
use storage::{DataDirLock, Disk, IdentityError, SnapshotReader};

/// How much of the log is read at once.
const READ_BYTES: usize = 4 << 20;

/// A summary of a stopped node's data.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeSummary {
    /// The node.
    pub node: u64,
    /// The epoch of its data.
    pub epoch: u32,
    /// Term of the last entry of its log.
    pub last_term: u64,
    /// The leader that wrote it: one term can have two. Earlier releases do not report it.
    pub last_leader: Option<u64>,
    /// The index of that entry. Within an epoch, logs are ordered by term, then leader, then index.
    pub last_index: u64,
    /// The last entry that it knew to be committed. Later ones may be committed too.
    pub committed_index: u64,
    /// Newest record in its log.
    pub revision: u64,
    /// Its stamp, microseconds since 1970.
    pub stamp_us: u64,
    /// The members, as it knows them.
    pub members: Vec<u64>,
    /// Those of them that vote.
    pub voters: Vec<u64>,
    /// Why its state is marked as diverged, if it is. Its snapshots may then contain data that the other members never had.
    pub came_apart: Option<String>,
}

/// A node's state at the end of its log.
pub(super) struct Survivor {
    pub(super) local: LocalNode,
    pub(super) wal: Wal,
    pub(super) folded: FoldedState,
    pub(super) position: Vec<u8>,
    /// The last record that it knows to be committed.
    pub(super) last_committed: ChainPoint,
    committed_index: u64,
}

/// Summarizes the data directory of a stopped node.
///
/// # Errors
/// If the node is running, cannot be unsealed, or is damaged.
pub async fn inspect(
    config: &Config,
    platform: &Platform,
    inputs: Vec<zeroize::Zeroizing<String>>,
) -> Result<NodeSummary, BootError> {
    let inspected = async {
        let survivor = load_survivor(config, platform, inputs).await?;
        let summary = summarize(config, platform, &survivor);
        survivor.wal.close();
        summary.map_err(boot_error("inspect this node's data"))
    };
    restore_owner(config, inspected.await)
}

/// Gives the data directory back to the node's user, even if `result` is an error. Opening the log as root creates files that the
/// node needs.
pub(super) fn restore_owner<T>(config: &Config, result: Result<T, BootError>) -> Result<T, BootError> {
    let data = &config.node.data;
    let chowned = if data.exists() { chown_to_owner(data) } else { Ok(()) };
    let result = result?;
    chowned.map_err(boot_error("give the data directory to its owner"))?;
    Ok(result)
}

pub(super) async fn load_survivor(
    config: &Config,
    platform: &Platform,
    inputs: Vec<zeroize::Zeroizing<String>>,
) -> Result<Survivor, BootError> {
    // These callers only look at the log and the audit records, which a mismatching state does not affect.
    read_stopped(config, platform, open_stopped(config, platform, inputs).await?, MismatchPolicy::Accept)
}

/// Unseals the node, locks its data directory, and undoes an interrupted recovery.
pub(super) async fn open_stopped(
    config: &Config,
    platform: &Platform,
    inputs: Vec<zeroize::Zeroizing<String>>,
) -> Result<LocalNode, BootError> {
    let data = &config.node.data;
    check_not_restoring(data).map_err(boot_error("the data directory"))?;
    // Opening a missing log would create it.
    if !data.join("wal").exists() && !is_interrupted(data) {
        let cause = format!("{} contains no log, so the cluster cannot be recovered from this node", data.display());
        return Err(BootError::new("the data directory", cause));
    }
    let unsealed = crate::seal::unseal::unseal_offline(config, platform, inputs).await.map_err(boot_error("unseal"))?;
    let local = open_local(config, platform, unsealed).map_err(|mut error| {
        if matches!(DataDirLock::acquire(data), Err(IdentityError::InUse { .. })) {
            error.cause.push_str(". If this node is running, stop it and run this command again");
        }
        error
    })?;
    undo(&*platform.disk, data).map_err(boot_error("undo an interrupted recovery"))?;
    Ok(local)
}

pub(super) fn read_stopped(
    config: &Config,
    platform: &Platform,
    local: LocalNode,
    policy: MismatchPolicy,
) -> Result<Survivor, BootError> {
    let (wal, _) = open_wal(config, platform, &local)?;
    fold_log(config, platform, local, wal, None, policy).map_err(boot_error("read this node's data"))
}

/// Folds the newest snapshot and all log entries after it.
///
/// `applied` is the state that the node had in memory. Up to it, only the values are taken from the log.
pub(super) fn fold_log(
    config: &Config,
    platform: &Platform,
    local: LocalNode,
    wal: Wal,
    applied: Option<AppliedState>,
    policy: MismatchPolicy,
) -> io::Result<Survivor> {
    let base = |policy| base_snapshot(config, platform, &local, &wal, policy);
    let start = match base(MismatchPolicy::Refuse) {
        Err(_) if policy == MismatchPolicy::Accept => base(policy)?,
        matching => matching?,
    };
    let (mut current, full) = match start {
        Some((current, full, path)) => (current, Some((full, path))),
        None => (AppliedState::genesis(State::empty(local.owner.cluster)), None),
    };
    let snapshot = full.as_ref().map(|(full, _)| full.header().position.clone());
    let from = snapshot.as_deref().map(read_position).transpose()?.map_or(0, |position| position.index);
    let committed_index = raft::timeline::committed_index(&wal)?.unwrap_or(0);
    let mut reached = current.state.revision().0;
    let epoch = current.state.epoch();
    if let Some(applied) = applied.filter(|applied| applied.state.epoch() == epoch && applied.state.revision().0 > reached) {
        current = applied;
    }
    let mut spilled = SpillFile::new()?;
    let mut last_committed = chain_point(&current);
    each_batch(&wal, from, |index, batch| {
        if batch.based_on.0 != reached {
            return Ok(());
        }
        reached += batch.record_count();
        if batch.based_on == current.state.revision() {
            batch.decisions.iter().try_for_each(|decision| current.apply(decision))?;
        }
        batch.decisions.iter().flat_map(|decision| &decision.events).try_for_each(|event| spilled.add_event(event))?;
        if index <= committed_index {
            last_committed = chain_point(&current);
        }
        Ok(())
    })?;
    let revision = current.state.revision().0;
    if reached != revision {
        return Err(io::Error::other(format!("the log ends at record {reached}, but the state is at record {revision}")));
    }
    let position = last_position(&wal, snapshot.as_deref())?;
    let folded = FoldedState::new(current, spilled, full);
    Ok(Survivor { local, wal, folded, position, last_committed, committed_index })
}

pub(super) fn chain_point(current: &AppliedState) -> ChainPoint {
    ChainPoint { revision: current.state.revision(), chain: current.chain }
}

/// Loads the newest intact snapshot from which the log continues.
fn base_snapshot(
    config: &Config,
    platform: &Platform,
    local: &LocalNode,
    wal: &Wal,
    policy: MismatchPolicy,
) -> io::Result<Option<(AppliedState, SnapshotReader, PathBuf)>> {
    let mut damaged = None;
    for path in snapshots::list_in(&*platform.disk, &config.node.data.join("snapshots"), policy)? {
        match read_snapshot(&*platform.disk, &path, local, policy) {
            Ok((current, reader)) => {
                let position = read_position(&reader.header().position)?;
                if wal.purged().is_some_and(|(purged, _)| purged > position.index) {
                    break;
                }
                return Ok(Some((current, reader, path)));
            }
            Err(error) => {
                tracing::warn!(%error, "skipping a snapshot that cannot be used");
                damaged = damaged.or(Some(error));
            }
        }
    }
    match (damaged, wal.purged()) {
        (Some(error), Some(_)) if StateMismatch::cause_of(&error).is_some() => {
            Err(io::Error::other(format!("in the snapshot that the log continues, {error}. {ACCEPT_HINT}")))
        }
        (Some(error), Some(_)) => Err(io::Error::other(format!("the log does not continue from any intact snapshot: {error}"))),
        (None, Some((index, _))) => {
            Err(io::Error::other(format!("the log starts at entry {index}, and no snapshot covers the entries before it")))
        }
        (_, None) => Ok(None),
    }
}

fn read_snapshot(
    disk: &dyn Disk,
    path: &Path,
    local: &LocalNode,
    policy: MismatchPolicy,
) -> io::Result<(AppliedState, SnapshotReader)> {
    let version = read_header(disk, path).map_err(io::Error::other)?.key_version;
    let key = local.barrier.snapshot_key(version);
    let key = key.ok_or_else(|| io::Error::other(format!("version {version} of the root key is not in the seal file")))?;
    let reader = SnapshotReader::open(disk, path, &key).map_err(io::Error::other)?;
    let current = AppliedState::read_state(&reader, path, policy)?;
    Ok((current, reader))
}

fn each_batch(wal: &Wal, from: u64, mut visit: impl FnMut(u64, Batch) -> io::Result<()>) -> io::Result<()> {
    let log = LogPayloads::new(wal.clone());
    let mut index = from;
    loop {
        let entries = log.read_after(index, READ_BYTES).map_err(io::Error::other)?;
        let Some((last, _)) = entries.last() else { return Ok(()) };
        let next = *last;
        for (at, payload) in entries {
            if let Some(payload) = payload {
                visit(at, codec::decode(Kind::Batch, &payload)?)?;
            }
        }
        index = next;
    }
}

/// Appends to the journal the log's unapplied records, which are now treated as committed, and then those of the `increments`.
pub(super) fn catch_up_journal(
    config: &Config,
    platform: &Platform,
    local: &LocalNode,
    wal: &Wal,
    folded: &FoldedState,
    increments: &[SnapshotReader],
) -> io::Result<()> {
    let journal = open_journal(config, platform, local).map_err(io::Error::other)?;
    let head = journal.head();
    if (1..=folded.applied.state.revision().0).contains(&head.next_seq) {
        append_missing(&journal, wal, increments, head.next_seq, head.chain, &folded.applied.state)?;
    }
    journal.sync_blocking().map_err(io::Error::other)?;
    let reached = journal.head();
    journal.close();
    if reached.next_seq > folded.applied.state.revision().0 + 1 {
        return Err(io::Error::other(
            "the journal is ahead of the log, as after an interrupted promotion or recovery: restore access to backup.to, or use another node",
        ));
    }
    if head.next_seq > 0 && (reached.next_seq, reached.chain) != (folded.applied.state.revision().0 + 1, folded.applied.chain) {
        return Err(io::Error::other("the log does not cover all entries after the end of the journal"));
    }
    Ok(())
}

fn append_missing(
    journal: &Journal,
    wal: &Wal,
    increments: &[SnapshotReader],
    next_seq: u64,
    chain: [u8; 32],
    state: &State,
) -> io::Result<()> {
    let mut seq = next_seq - 1;
    let mut chain = chain;
    let first = wal.first_index().unwrap_or(1).saturating_sub(1);
    let mut append = |batch: Batch| {
        if batch.based_on.0 != seq {
            return Ok(());
        }
        let first_seq = seq + 1;
        let chain_before = chain;
        let mut leaves = Vec::new();
        for decision in &batch.decisions {
            chain = chain_decision(decision, seq, chain, state);
            for at in 0..decision.events.len() {
                seq += 1;
                leaves.push(Bytes::from(decision.leaf(at, Revision(seq), state.cluster(), state.epoch())));
            }
        }
        let block = Block { first_seq, leaves, chain_before, chain_after: chain };
        journal.append(block).map_err(io::Error::other)
    };
    each_batch(wal, first, |_, batch| append(batch))?;
    increments.iter().try_for_each(|increment| super::catch_up::each_batch(increment, &mut append))
}

/// Rejects a diverged state, which would otherwise become the whole cluster's.
pub(super) fn check_not_diverged(summary: &NodeSummary, data: &Path) -> Result<(), String> {
    let Some(why) = &summary.came_apart else { return Ok(()) };
    Err(format!(
        "{why}: recover from another surviving node; if there is none and you accept this state, remove came-apart.json from {} \
         and run recover again without starting the node first",
        data.display()
    ))
}

pub(super) fn summarize(config: &Config, platform: &Platform, survivor: &Survivor) -> io::Result<NodeSummary> {
    let position = read_position(&survivor.position)?;
    let state = &survivor.folded.applied.state;
    Ok(NodeSummary {
        node: survivor.local.owner.node,
        epoch: state.epoch(),
        last_term: position.term,
        last_leader: Some(position.leader),
        last_index: position.index,
        committed_index: survivor.committed_index,
        revision: state.revision().0,
        stamp_us: state.stamp().0,
        members: position.members.keys().copied().collect(),
        voters: position.voters.into_iter().collect(),
        came_apart: DivergenceMarker::read(&*platform.disk, &config.node.data)?.map(|mark| mark.why),
    })
}
