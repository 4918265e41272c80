//! Reads the data directory of a stopped node, up to the end of its log.

use super::fold::Folded;
use super::timeline_start::{is_cut_short, undo};
use super::values::Spilled;
use crate::config::Config;
use crate::data_dir::{Local, open_journal, open_local, open_wal};
use crate::engine::applied_state::{Standing, chain_decision, values_in};
use crate::engine::divergence::CameApart;
use crate::engine::snapshots;
use crate::ownership::give_to_owner;
use crate::platform::{Ambient, BootError, failed};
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

/// What a node that does not run holds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Holding {
    /// The node.
    pub node: u64,
    /// Counts restores.
    pub epoch: u32,
    /// Term of the last entry of its log.
    pub last_term: u64,
    /// The leader that wrote it: one term can have two. Earlier releases do not report it.
    pub last_leader: Option<u64>,
    /// Index of that entry: of survivors in one epoch the one with the highest term, then leader, then index, is the furthest.
    pub last_index: u64,
    /// Last entry that it knew to be committed; it may have been more.
    pub committed_index: u64,
    /// Newest record in its log.
    pub revision: u64,
    /// Its stamp, microseconds since 1970.
    pub stamp_us: u64,
    /// The members, as it knows them.
    pub members: Vec<u64>,
    /// Those of them that vote.
    pub voters: Vec<u64>,
    /// Why its state is not to be believed, where it had come apart from the others': its snapshots may hold what they never had.
    pub came_apart: Option<String>,
}

/// A node's state at the end of its log.
pub(super) struct Survivor {
    pub(super) local: Local,
    pub(super) wal: Wal,
    pub(super) folded: Folded,
    pub(super) position: Vec<u8>,
    /// The last record that it knows to be committed.
    pub(super) certain: ChainPoint,
    committed: u64,
}

/// Says what the data directory of a node that does not run holds.
///
/// # Errors
/// When it runs, is sealed by a key that is not at hand, or is damaged.
pub async fn inspect(config: &Config, ambient: &Ambient, texts: Vec<zeroize::Zeroizing<String>>) -> Result<Holding, BootError> {
    let inspected = async {
        let survivor = survivor(config, ambient, texts).await?;
        let holding = holding(config, ambient, &survivor);
        survivor.wal.close();
        holding.map_err(failed("inspect this node's data"))
    };
    given_back(config, inspected.await)
}

/// Opening a log makes files. Where root does it, they are for the node's user, who may start the node next: also after a refusal.
pub(super) fn given_back<T>(config: &Config, done: Result<T, BootError>) -> Result<T, BootError> {
    let data = &config.node.data;
    let given = if data.exists() { give_to_owner(data) } else { Ok(()) };
    let done = done?;
    given.map_err(failed("give the data directory to its owner"))?;
    Ok(done)
}

pub(super) async fn survivor(
    config: &Config,
    ambient: &Ambient,
    texts: Vec<zeroize::Zeroizing<String>>,
) -> Result<Survivor, BootError> {
    read_stopped(config, ambient, open_stopped(config, ambient, texts).await?)
}

/// Unseals the node, locks its data directory, and undoes an interrupted recovery.
pub(super) async fn open_stopped(
    config: &Config,
    ambient: &Ambient,
    texts: Vec<zeroize::Zeroizing<String>>,
) -> Result<Local, BootError> {
    let data = &config.node.data;
    check_not_restoring(data).map_err(failed("the data directory"))?;
    // Opening what is not there would make it.
    if !data.join("wal").exists() && !is_cut_short(data) {
        let cause = format!("{} contains no log, so the cluster cannot be recovered from this node", data.display());
        return Err(BootError { doing: "the data directory".into(), cause });
    }
    let unsealed = crate::seal::unseal::unseal_offline(config, ambient, texts).await.map_err(failed("unseal"))?;
    let local = open_local(config, ambient, unsealed).map_err(|mut error| {
        if matches!(DataDirLock::acquire(data), Err(IdentityError::InUse { .. })) {
            error.cause.push_str(". If this node is running, stop it and run this command again");
        }
        error
    })?;
    undo(&*ambient.disk, data).map_err(failed("undo an interrupted recovery"))?;
    Ok(local)
}

pub(super) fn read_stopped(config: &Config, ambient: &Ambient, local: Local) -> Result<Survivor, BootError> {
    let (wal, _) = open_wal(config, ambient, &local)?;
    fold_log(config, ambient, local, wal, None).map_err(failed("read this node's data"))
}

/// The newest snapshot, and everything that is in the log behind it.
///
/// `applied` is the state that the node had in memory. Up to it, only the values are taken from the log.
pub(super) fn fold_log(
    config: &Config,
    ambient: &Ambient,
    local: Local,
    wal: Wal,
    applied: Option<Standing>,
) -> io::Result<Survivor> {
    let start = start(config, ambient, &local, &wal)?;
    let (mut standing, full) = match start {
        Some((standing, full, path)) => (standing, Some((full, path))),
        None => (Standing::before_everything(State::empty(local.owner.cluster)), None),
    };
    let snapshot = full.as_ref().map(|(full, _)| full.header().position.clone());
    let from = snapshot.as_deref().map(read_position).transpose()?.map_or(0, |position| position.index);
    let committed = raft::timeline::committed_index(&wal)?.unwrap_or(0);
    let (mut reached, epoch) = (standing.state.revision().0, standing.state.epoch());
    if let Some(applied) = applied.filter(|applied| applied.state.epoch() == epoch && applied.state.revision().0 > reached) {
        standing = applied;
    }
    let (mut spilled, mut certain) = (Spilled::new()?, chain_point(&standing));
    each_batch(&wal, from, |index, batch| {
        if batch.based_on.0 != reached {
            return Ok(());
        }
        reached += batch.record_count();
        if batch.based_on == standing.state.revision() {
            batch.decisions.iter().try_for_each(|decision| standing.take_decision(decision))?;
        }
        batch.decisions.iter().flat_map(|decision| &decision.events).try_for_each(|event| spilled.keep(event))?;
        if index <= committed {
            certain = chain_point(&standing);
        }
        Ok(())
    })?;
    let revision = standing.state.revision().0;
    if reached != revision {
        return Err(io::Error::other(format!("the log ends at record {reached}, but the state is at record {revision}")));
    }
    let position = last_position(&wal, snapshot.as_deref())?;
    let value_count = values_in(&standing.state).count() as u64;
    let folded = Folded { standing, spilled, full, brought: None, value_count };
    Ok(Survivor { local, wal, folded, position, certain, committed })
}

pub(super) fn chain_point(standing: &Standing) -> ChainPoint {
    ChainPoint { revision: standing.state.revision(), chain: standing.chain }
}

/// The newest snapshot that is whole and from which the log goes on.
fn start(
    config: &Config,
    ambient: &Ambient,
    local: &Local,
    wal: &Wal,
) -> io::Result<Option<(Standing, SnapshotReader, PathBuf)>> {
    let mut damaged = None;
    for path in snapshots::complete_in(&*ambient.disk, &config.node.data.join("snapshots"))? {
        match read(&*ambient.disk, &path, local) {
            Ok((standing, reader)) => {
                let position = read_position(&reader.header().position)?;
                if wal.purged().is_some_and(|(purged, _)| purged > position.index) {
                    break;
                }
                return Ok(Some((standing, reader, path)));
            }
            Err(error) => {
                tracing::warn!(%error, "skipping a snapshot that cannot be used");
                damaged = Some(error);
            }
        }
    }
    match (damaged, wal.purged()) {
        (Some(error), Some(_)) => Err(io::Error::other(format!("the log does not continue from any intact snapshot: {error}"))),
        (None, Some((index, _))) => {
            Err(io::Error::other(format!("the log starts at entry {index}, and no snapshot covers the entries before it")))
        }
        (_, None) => Ok(None),
    }
}

fn read(disk: &dyn Disk, path: &Path, local: &Local) -> io::Result<(Standing, SnapshotReader)> {
    let version = read_header(disk, path).map_err(io::Error::other)?.key_version;
    let key = local.sealing.snapshot_key(version);
    let key = key.ok_or_else(|| io::Error::other(format!("version {version} of the root key is not in the seal file")))?;
    let reader = SnapshotReader::open(disk, path, &key).map_err(io::Error::other)?;
    let standing = Standing::read_state(&reader, path)?;
    Ok((standing, reader))
}

fn each_batch(wal: &Wal, from: u64, mut take: impl FnMut(u64, Batch) -> io::Result<()>) -> io::Result<()> {
    let log = LogPayloads::new(wal.clone());
    let mut index = from;
    loop {
        let entries = log.after(index, READ_BYTES).map_err(io::Error::other)?;
        let Some((last, _)) = entries.last() else { return Ok(()) };
        let next = *last;
        for (at, payload) in entries {
            if let Some(payload) = payload {
                take(at, codec::decode(Kind::Batch, &payload)?)?;
            }
        }
        index = next;
    }
}

/// The journal holds what was applied; what the log has behind it counts from now on, too.
/// So do the `increments` that were folded after the log.
pub(super) fn catch_journal_up(
    config: &Config,
    ambient: &Ambient,
    local: &Local,
    wal: &Wal,
    folded: &Folded,
    increments: &[SnapshotReader],
) -> io::Result<()> {
    let journal = open_journal(config, ambient, local).map_err(io::Error::other)?;
    let head = journal.head();
    if (1..=folded.standing.state.revision().0).contains(&head.next_seq) {
        append_missing(&journal, (wal, increments), head.next_seq, head.chain, &folded.standing.state)?;
    }
    journal.sync_blocking().map_err(io::Error::other)?;
    let reached = journal.head();
    journal.close();
    if reached.next_seq > folded.standing.state.revision().0 + 1 {
        return Err(io::Error::other(
            "the journal is ahead of the log, as after an interrupted promotion or recovery: restore access to backup.to, or use another node",
        ));
    }
    if head.next_seq > 0 && (reached.next_seq, reached.chain) != (folded.standing.state.revision().0 + 1, folded.standing.chain) {
        return Err(io::Error::other("the log does not cover all entries after the end of the journal"));
    }
    Ok(())
}

fn append_missing(
    journal: &Journal,
    (wal, increments): (&Wal, &[SnapshotReader]),
    next_seq: u64,
    chain: [u8; 32],
    state: &State,
) -> io::Result<()> {
    let (mut seq, mut chain) = (next_seq - 1, chain);
    let first = wal.first_index().unwrap_or(1).saturating_sub(1);
    let mut append = |batch: Batch| {
        if batch.based_on.0 != seq {
            return Ok(());
        }
        let (first_seq, chain_before) = (seq + 1, chain);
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

/// What a state holds that had come apart would count for everybody from now on.
pub(super) fn check_believed(held: &Holding, data: &Path) -> Result<(), String> {
    let Some(why) = &held.came_apart else { return Ok(()) };
    Err(format!(
        "{why}: recover from another surviving node; if there is none and you accept this state, remove came-apart.json from {} \
         and run recover again without starting the node first",
        data.display()
    ))
}

pub(super) fn holding(config: &Config, ambient: &Ambient, survivor: &Survivor) -> io::Result<Holding> {
    let position = read_position(&survivor.position)?;
    let state = &survivor.folded.standing.state;
    Ok(Holding {
        node: survivor.local.owner.node,
        epoch: state.epoch(),
        last_term: position.term,
        last_leader: Some(position.leader),
        last_index: position.index,
        committed_index: survivor.committed,
        revision: state.revision().0,
        stamp_us: state.stamp().0,
        members: position.members.keys().copied().collect(),
        voters: position.voters.into_iter().collect(),
        came_apart: CameApart::read(&*ambient.disk, &config.node.data)?.map(|mark| mark.why),
    })
}
