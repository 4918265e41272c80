//! The journal's archive: segments that lie in the backup store, so that nodes may let go of their own copies.

use super::{Area, Described, Recorded};
use crate::ids::{EnvironmentName, Revision, Stamp};
use crate::operation::Operation;
use crate::record::{AuditTarget, Digest, RecordContext};
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

/// A file in the store that holds one segment of the journal, as the node had it that led.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivedSegment {
    /// Its first record. It may lie in the file before, too: segments of two nodes begin at different records.
    pub first: Revision,
    /// Its last record.
    pub last: Revision,
    /// The chain after its last record.
    pub chain: [u8; 32],
    /// Stamp of its last record.
    pub stamp: Stamp,
    /// BLAKE3 of the file.
    pub digest: [u8; 32],
    /// Bytes of the file.
    pub bytes: u64,
}

impl ArchivedSegment {
    /// Where the file lies in the store. Files of two nodes never have one name, and one that is sent again takes its own place.
    #[must_use]
    pub fn file(&self) -> String {
        let [a, b, c, d, ..] = self.digest;
        format!("journal/{:020}-{:08x}.segment", self.first.0, u32::from_be_bytes([a, b, c, d]))
    }
}

/// Which segments lie in the store, by their last records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Archive {
    segments: OrdMap<Revision, ArchivedSegment>,
    /// The first record of each run of segments without a gap. It follows from `segments`.
    starts: OrdSet<Revision>,
}

impl Archive {
    /// The newest record in the store; 0 where there is none.
    #[must_use]
    pub fn newest(&self) -> Revision {
        self.segments.get_max().map_or(Revision(0), |(last, _)| *last)
    }

    /// How many segments there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.segments.len()
    }

    /// The segment that holds this record, where one does.
    #[must_use]
    pub fn segment_of(&self, record: Revision) -> Option<&ArchivedSegment> {
        let (_, segment) = self.segments.range(record..).next()?;
        (segment.first <= record).then_some(segment)
    }

    /// The oldest record from which the store leads without a gap to `held`, the first that a node has itself; `held` where it does not.
    #[must_use]
    pub fn oldest_before(&self, first_local: Revision) -> Revision {
        let before = Revision(first_local.0.saturating_sub(1));
        self.segment_of(before).and(self.starts.range(..=before).next_back()).copied().unwrap_or(first_local)
    }

    /// The segments that end after this record, oldest first.
    pub fn after(&self, record: Revision) -> impl Iterator<Item = &ArchivedSegment> {
        self.segments.range(Revision(record.0.saturating_add(1))..).map(|(_, segment)| segment)
    }

    /// The last record of the newest segment that ends before this time; 0 if there is none.
    #[must_use]
    pub fn last_before(&self, stamp: Stamp) -> Revision {
        self.segments.values().rev().find(|segment| segment.stamp < stamp).map_or(Revision(0), |segment| segment.last)
    }
}

/// Only the node that leads archives records: callers have no command for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ArchiveCommand {}

/// What the node that leads says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ArchiveSystemCommand {
    /// The file is in the store: it was read back from there, and is whole.
    Stored(ArchivedSegment),
}

/// What happens to the archive. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ArchiveEvent {
    /// A segment lies in the store.
    Stored {
        /// The name of its file there.
        file: String,
        /// What every node holds the file against.
        segment: ArchivedSegment,
    },
}

impl Described for ArchiveCommand {
    fn describe(&self) -> (Operation, String, String) {
        match *self {}
    }
}

impl Described for ArchiveSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let ArchiveSystemCommand::Stored(segment) = self;
        (Operation::JournalArchived, String::new(), segment.file())
    }
}

impl Recorded for ArchiveEvent {
    fn operation(&self) -> Operation {
        Operation::JournalArchived
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        let ArchiveEvent::Stored { file, .. } = self;
        AuditTarget::system(file)
    }

    fn varying_bytes(&self) -> usize {
        let ArchiveEvent::Stored { file, .. } = self;
        file.len()
    }
}

impl Area for Archive {
    type Command = ArchiveCommand;
    type SystemCommand = ArchiveSystemCommand;
    type Event = ArchiveEvent;
    type Row = ArchivedSegment;

    const ROWS: u8 = 208;

    fn fold(&mut self, event: &ArchiveEvent, _ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        let ArchiveEvent::Stored { segment, .. } = event;
        if segment.last <= self.newest() {
            return Err("these records are archived already");
        }
        digest.add(Self::ROWS, segment);
        self.load_row(*segment);
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = ArchivedSegment> + '_ {
        self.segments.values().copied()
    }

    fn load_row(&mut self, row: ArchivedSegment) {
        if self.segments.is_empty() || row.first.0.saturating_sub(1) > self.newest().0 {
            self.starts.insert(row.first);
        }
        self.segments.insert(row.last, row);
    }

    fn new_names<'a>(&self, _event: &'a ArchiveEvent) -> Vec<&'a str> {
        // Nobody types the name of a file.
        Vec::new()
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
