//! Bootstraps the log of a new timeline: the history that a cluster starts after a restore or a permanent loss of quorum.
//!
//! The log is written offline. The bootstrap node has a snapshot in a new term, and the first entry after it. The other members
//! start empty, vote for the bootstrap node, and receive the snapshot like any lagging node.
//!
//! That entry is not committed yet, and must not be lost. So the snapshot names the others as learners, and a second entry makes
//! them voters: any electable node has the first entry. This change needs no joint consensus, because the only earlier voter has
//! the change in its log before it starts.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use bytes::Bytes;
use openraft::{EntryPayload, vote::RaftLeaderId};
use proto_record::codec::{self, Kind};
use storage::wal::{Completion, Wal};

use crate::{
    entry,
    state_machine::{decode_position, encode_position},
    types::{Entry, LogId, Member, Membership, Payload, SnapshotMeta, StoredMembership, TypeConfig, Vote},
};

type LeaderId = <TypeConfig as openraft::RaftTypeConfig>::LeaderId;

/// A decoded snapshot position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogPosition {
    /// Term of the last entry.
    pub term: u64,
    /// The leader that wrote it. Of two leaders in one term, the higher id is the later one.
    pub leader: u64,
    /// Its index.
    pub index: u64,
    /// The members as of that entry.
    pub members: BTreeMap<u64, Member>,
    /// The ids of the voting members.
    pub voters: BTreeSet<u64>,
}

/// Reads a position that [`Machine::capture`](crate::Machine::capture) was given.
///
/// # Errors
/// If it is malformed.
pub fn read_position(position: &[u8]) -> io::Result<LogPosition> {
    let meta = decode_position(position)?;
    let (term, index) = meta.last_log_id.map_or((0, 0), |log_id| (log_id.committed_leader_id().term(), log_id.index));
    let membership = meta.last_membership.membership();
    let members = membership.nodes().map(|(id, member)| (*id, member.clone())).collect();
    let leader = meta.last_log_id.map_or(0, |log_id| *log_id.committed_leader_id().node_id());
    Ok(LogPosition { term, leader, index, members, voters: membership.voter_ids().collect() })
}

/// Returns the start position of a new timeline: one entry and one term after `before`, with `members`, of which only node `id`
/// votes.
///
/// # Errors
/// If `before` is malformed, or there are no members.
pub fn next_position(before: &[u8], id: u64, members: BTreeMap<u64, Member>) -> io::Result<Vec<u8>> {
    let before = read_position(before)?;
    let leader = <LeaderId as RaftLeaderId>::new(before.term + 1, id).to_committed();
    let log_id = LogId::new(leader, before.index + 1);
    let membership = Membership::new(vec![BTreeSet::from([id])], members).map_err(io::Error::other)?;
    let last_membership = StoredMembership::new(Some(log_id), membership);
    Ok(encode_position(&SnapshotMeta { last_log_id: Some(log_id), last_membership }))
}

/// Initializes an empty log after a snapshot at `position`: writes the vote for that position's leader, an entry with `payload`,
/// and one that makes all members voters. Blocking; durable on return.
///
/// # Errors
/// If the log is not empty, `position` is malformed, or the disk fails.
pub fn begin(wal: &Wal, position: &[u8], payload: Bytes) -> io::Result<()> {
    let meta = decode_position(position)?;
    let log_id = meta.last_log_id.ok_or_else(no_entry)?;
    let leader = *log_id.committed_leader_id();
    let members: BTreeMap<u64, Member> = meta.last_membership.nodes().map(|(id, member)| (*id, member.clone())).collect();
    let all_vote = Membership::new(vec![members.keys().copied().collect()], members).map_err(io::Error::other)?;
    let entries = (log_id.index + 1..).zip([EntryPayload::Normal(Payload(payload)), EntryPayload::Membership(all_vote)]);
    let entries = entries.map(|(index, payload)| (index, entry::encode(&Entry { log_id: LogId::new(leader, index), payload })));
    start_after(wal, log_id)?;
    write_durably(|done| wal.append(entries.collect(), done))
}

/// Prepares an empty log for a node that has copied the timeline's snapshot at `position`. Blocking; durable on return.
///
/// # Errors
/// As [`begin`].
pub fn follow(wal: &Wal, position: &[u8]) -> io::Result<()> {
    start_after(wal, decode_position(position)?.last_log_id.ok_or_else(no_entry)?)
}

fn start_after(wal: &Wal, log_id: LogId) -> io::Result<()> {
    if wal.last().is_some() || wal.vote().is_some() {
        return Err(io::Error::other("the log is not empty: a new epoch must start with an empty log"));
    }
    let leader = *log_id.committed_leader_id();
    let purged = Bytes::from(codec::encode(Kind::RaftLogId, &log_id));
    let vote = Bytes::from(codec::encode(Kind::RaftVote, &Vote::new(leader.term(), *leader.node_id())));
    write_durably(|done| wal.save_vote(vote, done))?;
    write_durably(|done| wal.purge_through(log_id.index, purged, done))
}

fn no_entry() -> io::Error {
    io::Error::other("the position is before every entry")
}

fn write_durably(request: impl FnOnce(Completion)) -> io::Result<()> {
    let (done, receiver) = Completion::channel();
    request(done);
    receiver.recv().map_err(|_| io::Error::other("the write-ahead log has stopped"))?
}

/// The commit index stored in the log. The actual one may be higher.
///
/// # Errors
/// If the stored log id is malformed.
pub fn committed_index(wal: &Wal) -> io::Result<Option<u64>> {
    let committed = wal.committed().map(|bytes| codec::decode::<LogId>(Kind::RaftLogId, &bytes)).transpose()?;
    Ok(committed.map(|log_id| log_id.index))
}

/// Returns the position of the last entry, committed or not, in a log that follows position `snapshot`.
///
/// # Errors
/// If `snapshot` is malformed, or the log cannot be read.
pub fn last_position(wal: &Wal, snapshot: Option<&[u8]>) -> io::Result<Vec<u8>> {
    let mut position = snapshot.map(decode_position).transpose()?.unwrap_or_default();
    let mut next = position.last_log_id.map_or(0, |log_id| log_id.index + 1).max(wal.first_index().unwrap_or(0));
    while let Some((last, _)) = wal.last().filter(|(last, _)| next <= *last) {
        for (index, record) in wal.read(next, last + 1, READ_BYTES)? {
            let entry = entry::decode(&record)?;
            position.last_log_id = Some(entry.log_id);
            if let EntryPayload::Membership(membership) = entry.payload {
                position.last_membership = StoredMembership::new(Some(entry.log_id), membership);
            }
            next = index + 1;
        }
    }
    Ok(encode_position(&position))
}

/// How much of a log is read at once.
const READ_BYTES: usize = 4 << 20;

/// Reads proposed payloads from a node's log.
#[derive(Clone)]
pub struct LogPayloads {
    wal: Wal,
}

/// Why a part of the log cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum LogPayloadsError {
    /// The entry has been purged.
    #[error("the log starts at entry {first}, entry {wanted} is gone")]
    Purged {
        /// The oldest entry in the log.
        first: u64,
        /// The requested entry.
        wanted: u64,
    },
    /// An I/O error or corruption.
    #[error("cannot read the log: {0}")]
    Io(#[from] io::Error),
}

impl LogPayloads {
    /// Reads from `wal`.
    #[must_use]
    pub fn new(wal: Wal) -> LogPayloads {
        LogPayloads { wal }
    }

    /// Index of the last entry, whether it is known to be committed or not.
    #[must_use]
    pub fn last_index(&self) -> Option<u64> {
        self.wal.last().map(|(index, _)| index)
    }

    /// Reads the entries after index `after` with their payloads, up to `bytes_max` but at least one if any exists. Raft's
    /// internal entries have no payload. Blocking.
    ///
    /// # Errors
    /// If they have been purged, or cannot be read.
    pub fn read_after(&self, after: u64, bytes_max: usize) -> Result<Vec<(u64, Option<Bytes>)>, LogPayloadsError> {
        let wanted = after + 1;
        let (Some(first), Some(last)) = (self.wal.first_index(), self.last_index()) else { return Ok(Vec::new()) };
        if wanted < first {
            return Err(LogPayloadsError::Purged { first, wanted });
        }
        if wanted > last {
            return Ok(Vec::new());
        }
        let records = self.wal.read(wanted, last + 1, bytes_max)?;
        let payload = |(index, record): &(u64, Bytes)| match entry::decode(record)?.payload {
            EntryPayload::Normal(Payload(payload)) => Ok((*index, Some(payload))),
            EntryPayload::Blank | EntryPayload::Membership(_) => Ok((*index, None)),
        };
        records.iter().map(payload).collect::<io::Result<_>>().map_err(LogPayloadsError::Io)
    }
}
