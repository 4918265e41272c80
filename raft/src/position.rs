//! Interprets the log position in a snapshot's header, for recovery before Raft starts.

use std::{collections::BTreeMap, io};

use storage::wal::{Completion, Wal};

use crate::{entry, state_machine::decode_position, types::Member};

/// The index of the last log entry in a snapshot, or `None` if it has none.
///
/// # Errors
/// If `position` is malformed.
pub fn snapshot_index(position: &[u8]) -> io::Result<Option<u64>> {
    Ok(decode_position(position)?.last_log_id.map(|log_id| log_id.index))
}

/// The members of the cluster when the snapshot was taken.
///
/// # Errors
/// If `position` is malformed.
pub fn snapshot_members(position: &[u8]) -> io::Result<BTreeMap<u64, Member>> {
    let position = decode_position(position)?;
    Ok(position.last_membership.membership().nodes().map(|(id, member)| (*id, member.clone())).collect())
}

/// Reconciles the log with a snapshot fetched from a peer while Raft was not running. If the log has a different entry at the
/// snapshot's last index, all entries are removed: the earlier ones are covered by the snapshot, and the rest were never
/// committed. Blocking.
///
/// # Errors
/// If the log cannot be read or truncated.
pub fn reconcile_log(wal: &Wal, position: &[u8]) -> io::Result<()> {
    let Some(last) = decode_position(position)?.last_log_id else { return Ok(()) };
    let Some(first) = wal.first_index().filter(|first| *first <= last.index) else { return Ok(()) };
    let Some((_, record)) = wal.read(last.index, last.index + 1, usize::MAX)?.pop() else { return Ok(()) };
    if entry::decode(&record)?.log_id == last {
        return Ok(());
    }
    tracing::warn!(index = last.index, "this node's log diverged from the cluster's: removing entries that were never committed");
    let (done, receiver) = Completion::channel();
    wal.truncate_from(first, done);
    receiver.recv().map_err(io::Error::other)?
}
