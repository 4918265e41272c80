//! Quarantined segments: those removed from the journal by a reset or by corruption. They are only renamed, so their records can
//! be restored.
//!
//! A node that installs the leader's snapshot restarts its journal after it. Until it has filled the gap, its old records may be
//! the only copies, because other members may have left the cluster.

use super::{
    Block, Journal, JournalError,
    block::ChainError,
    index::{Blocks, SegmentMeta},
    shared::Shared,
};
use crate::disk::Disk;
use crate::segment::{
    SegmentError,
    frame::Header,
    recovery::{self, Segment},
    segment_id,
};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// The suffix of segments that a reset removed.
const SUPERSEDED: &str = ".superseded";
/// The suffix of a corrupt segment and of those before it.
const DAMAGED: &str = ".damaged";

/// Quarantines the segments that a reset has discarded.
pub(super) fn supersede(disk: &dyn Disk, dir: &Path, segments: &[PathBuf]) -> io::Result<()> {
    if segments.is_empty() { Ok(()) } else { rename_all(disk, dir, segments, SUPERSEDED) }
}

/// Quarantines a corrupt segment and all older ones, so that the rest can be opened. The journal must be closed. Readable records
/// are later restored from quarantine, and the others from other nodes.
///
/// # Errors
/// On an I/O error.
pub fn quarantine_damaged(disk: &dyn Disk, dir: &Path, damaged: &Path) -> io::Result<()> {
    let last = damaged.file_name().and_then(|name| segment_id(&name.to_string_lossy()));
    let names = disk.list(dir)?.into_iter();
    let affected = names.filter(|name| segment_id(name).is_some_and(|id| last.is_none_or(|last| id <= last)));
    rename_all(disk, dir, &affected.map(|name| dir.join(name)).collect::<Vec<_>>(), DAMAGED)
}

fn rename_all(disk: &dyn Disk, dir: &Path, segments: &[PathBuf], suffix: &str) -> io::Result<()> {
    for path in segments {
        disk.rename(path, &free_name(disk, path, suffix)?)?;
    }
    disk.sync_dir(dir)
}

/// Finds an unused name. A segment with the same id, but other records, may have been quarantined before.
fn free_name(disk: &dyn Disk, path: &Path, suffix: &str) -> io::Result<PathBuf> {
    let candidate = |counter: u64| {
        let mut name = path.as_os_str().to_owned();
        name.push(if counter == 0 { suffix.to_owned() } else { format!(".{counter}{suffix}") });
        PathBuf::from(name)
    };
    let mut counter = 0;
    while disk.exists(&candidate(counter))? {
        counter += 1;
    }
    Ok(candidate(counter))
}

/// Parses the segment id from the name of a quarantined file.
fn quarantined_id(name: &str) -> Option<u64> {
    let name = name.strip_suffix(SUPERSEDED).or_else(|| name.strip_suffix(DAMAGED))?;
    let counter = |(_, counter): &(&str, &str)| !counter.is_empty() && counter.bytes().all(|byte| byte.is_ascii_digit());
    segment_id(name.rsplit_once('.').filter(counter).map_or(name, |(name, _)| name))
}

/// The readable part of a quarantined segment.
#[derive(Clone)]
pub(super) struct Quarantined {
    id: u64,
    first_frame: Header,
    start: SegmentMeta,
    /// The record after the last readable one.
    next_seq: u64,
}

impl Journal {
    /// The oldest quarantined record that precedes the journal's first; 0 if there is none.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn oldest_quarantined(&self) -> Result<u64, JournalError> {
        let quarantined = self.list_quarantined()?;
        let first = self.first_seq();
        let starts = quarantined.values().flatten().map(|quarantined| quarantined.start.next_seq);
        Ok(starts.filter(|start| *start < first).min().unwrap_or(0))
    }

    /// Deletes quarantined segments once their records are back in the journal.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn prune_quarantine(&self) -> Result<(), JournalError> {
        let shared = self.0.shared();
        let quarantined = self.list_quarantined()?;
        // Read after the listing: a reset updates the head before it quarantines anything, and never reuses an existing name.
        let head = self.head();
        let is_restored = |quarantined: &Option<Quarantined>| match quarantined {
            Some(quarantined) => head.first_seq <= quarantined.start.next_seq && quarantined.next_seq <= head.next_seq,
            None => head.first_seq == 1 && !head.is_empty(),
        };
        let restored: Vec<&PathBuf> =
            quarantined.iter().filter(|(_, quarantined)| is_restored(quarantined)).map(|(path, _)| path).collect();
        if restored.is_empty() {
            return Ok(());
        }
        let mut cache = shared.quarantined.lock();
        for path in restored {
            cache.remove(path);
            shared.disk.remove(path).map_err(SegmentError::io("removing", path))?;
        }
        Ok(shared.disk.sync_dir(&shared.dir).map_err(SegmentError::io("removing segments from", &shared.dir))?)
    }

    /// Prepends up to `limit` quarantined records to the journal, skipping unreadable segments. Returns their number, which is 0
    /// if none chain to the journal's first record. Durable on return.
    ///
    /// # Errors
    /// On an I/O error, or if the journal is reset concurrently.
    pub fn restore_quarantined(&self, limit: u64) -> Result<u64, JournalError> {
        let first = {
            let state = self.0.shared().state.lock();
            let first = state.index.segments.first().map(|segment| segment.start);
            // While a reset is under way, the two differ.
            first.filter(|first| first.next_seq == state.head.first_seq)
        };
        let Some(first) = first else { return Ok(0) };
        for (path, segment) in self.list_quarantined()? {
            let Some(segment) =
                segment.filter(|segment| (segment.start.next_seq + 1..=segment.next_seq).contains(&first.next_seq))
            else {
                continue;
            };
            let Ok(block) = self.read_quarantined(&path, &segment, first.next_seq.saturating_sub(limit), first.next_seq) else {
                continue;
            };
            if block.next_seq() == first.next_seq && block.chain_after == first.chain && !block.leaves.is_empty() {
                self.prepend(&block)?;
                return Ok(block.leaves.len() as u64);
            }
        }
        Ok(0)
    }

    /// Lists the quarantined segments, with `None` if the first frame is unreadable. Each file is scanned once, and the result
    /// cached.
    fn list_quarantined(&self) -> Result<BTreeMap<PathBuf, Option<Quarantined>>, JournalError> {
        let shared = self.0.shared();
        let mut cache = shared.quarantined.lock();
        let names = shared.disk.list(&shared.dir).map_err(SegmentError::io("listing", &shared.dir))?;
        let mut current = BTreeMap::new();
        for (id, name) in names.iter().filter_map(|name| Some((quarantined_id(name)?, name))) {
            let path = shared.dir.join(name);
            let quarantined = cache.remove(&path).unwrap_or_else(|| scan_segment(shared, id, &path));
            current.insert(path, quarantined);
        }
        cache.clone_from(&current);
        Ok(current)
    }

    /// Reads the records `from..to` from the readable part of a quarantined segment.
    fn read_quarantined(&self, path: &Path, quarantined: &Quarantined, from: u64, to: u64) -> Result<Block, JournalError> {
        let shared = self.0.shared();
        let from = from.max(quarantined.start.next_seq);
        let mut chain_before = quarantined.start.chain;
        let mut leaves = Vec::new();
        let segment =
            Segment { id: quarantined.id, path: path.to_owned(), start: quarantined.first_frame, carryover: Vec::new() };
        recovery::read_valid_prefix(&*shared.disk, &segment, &mut |at, frame| {
            let Header { first, count, offset, .. } = frame.header;
            if count == 0 || first >= to || first + u64::from(count) <= from {
                return Ok(());
            }
            let body = recovery::open_frame(&shared.codec, at.id, &at.path, frame)?;
            let damaged = |error: ChainError| SegmentError::corrupt(&at.path, offset, error.why);
            let block = Block::decode(first, count, &body).map_err(damaged)?;
            if first <= from {
                chain_before = block.chain_before;
            }
            for record in block.records().map_err(damaged)? {
                if record.seq < from {
                    chain_before = record.chain;
                } else if record.seq < to {
                    leaves.push(record.leaf);
                }
            }
            Ok(())
        })?;
        Ok(Block::new(from, chain_before, leaves))
    }
}

fn scan_segment(shared: &Shared, id: u64, path: &Path) -> Option<Quarantined> {
    let segment = recovery::load_segment(&*shared.disk, &shared.codec, id, path).ok().flatten()?;
    let start = SegmentMeta::parse(&segment.carryover)?;
    let mut blocks = Blocks::starting_at(start.next_seq);
    // Everything from the first unreadable frame on is treated as missing.
    let _ = recovery::read_valid_prefix(&*shared.disk, &segment, &mut |at, frame| blocks.add(at, frame));
    Some(Quarantined { id, first_frame: segment.start, start, next_seq: blocks.next_seq })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_what_was_set_aside() {
        let number = |name: &str| quarantined_id(&name.replace('#', "00000000000000a1.seg"));
        assert_eq!(number("#.superseded"), Some(0xa1));
        assert_eq!(number("#.12.superseded"), Some(0xa1));
        assert_eq!(number("#.damaged"), Some(0xa1));
        for other in ["#", "#.making", "#..superseded", "#.x.superseded", "seg.superseded", ".superseded", "1.superseded"] {
            assert_eq!(number(other), None, "{other}");
        }
    }
}
