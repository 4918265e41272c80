//! Records beside the journal: what a reset or damage took out of it is kept under another name, and can be put back.
//!
//! A node that takes over a leader's snapshot begins its journal behind it. Until it has the records between, those that it had itself
//! may be the only ones of their kind: other members may have left with theirs.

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

/// Taken out by a reset.
const SUPERSEDED: &str = ".superseded";
/// Taken out with a segment that does not read.
const DAMAGED: &str = ".damaged";

/// Gives segments that a reset has discarded another name: kept, but no part of the journal any more.
pub(super) fn supersede(disk: &dyn Disk, dir: &Path, segments: &[PathBuf]) -> io::Result<()> {
    if segments.is_empty() { Ok(()) } else { rename_all(disk, dir, segments, SUPERSEDED) }
}

/// Takes a damaged segment and all older ones out of a journal that is not open, and keeps them beside the others. What is left can be
/// opened; what is missing is put back from there as far as it reads, and other nodes have the rest.
///
/// # Errors
/// As the operating system says.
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

/// A segment of the same number may have been set aside before: its records are others.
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

/// The number of the segment that was set aside under this name.
fn quarantined_id(name: &str) -> Option<u64> {
    let name = name.strip_suffix(SUPERSEDED).or_else(|| name.strip_suffix(DAMAGED))?;
    let counter = |(_, counter): &(&str, &str)| !counter.is_empty() && counter.bytes().all(|byte| byte.is_ascii_digit());
    segment_id(name.rsplit_once('.').filter(counter).map_or(name, |(name, _)| name))
}

/// A segment that was set aside, as far as it reads.
#[derive(Clone)]
pub(super) struct Quarantined {
    id: u64,
    first_frame: Header,
    start: SegmentMeta,
    /// The record after the last that reads.
    next_seq: u64,
}

impl Journal {
    /// The oldest record that is set aside and comes before the first that is kept; 0 where there is none.
    ///
    /// # Errors
    /// As the operating system says.
    pub fn oldest_quarantined(&self) -> Result<u64, JournalError> {
        let quarantined = self.list_quarantined()?;
        let first = self.first_seq();
        let starts = quarantined.values().flatten().map(|quarantined| quarantined.start.next_seq);
        Ok(starts.filter(|start| *start < first).min().unwrap_or(0))
    }

    /// Removes what was set aside and is in the journal again.
    ///
    /// # Errors
    /// As the operating system says.
    pub fn prune_quarantine(&self) -> Result<(), JournalError> {
        let shared = self.0.shared();
        let quarantined = self.list_quarantined()?;
        // After the listing: a reset says so here before it sets anything aside, and takes no name that exists.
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

    /// Puts up to `most` records that were set aside back in front of the first that is kept; how many. 0 where none of them lead to it.
    /// Durable on return. What does not read is passed over.
    ///
    /// # Errors
    /// When the disk refuses, or the journal is started anew meanwhile.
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

    /// What is set aside; nothing is known of a file whose first frame does not read. Each is read once while the journal is open.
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

    /// Those of the records `from..to` that a segment holds, as far as it reads.
    fn read_quarantined(&self, path: &Path, quarantined: &Quarantined, from: u64, to: u64) -> Result<Block, JournalError> {
        let shared = self.0.shared();
        let from = from.max(quarantined.start.next_seq);
        let (mut chain_before, mut leaves) = (quarantined.start.chain, Vec::new());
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
    // What does not read any more ends it: the rest is as good as not there.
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
