//! Describes an uploaded segment, and records it in the Raft log.

use super::Archive;
use crate::engine::forwarder::SubmitError;
use node_domain::Command;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::archive::{ArchiveSystemCommand, ArchivedSegment};
use node_domain::command::SystemCommand;
use node_domain::ids::{Revision, Stamp};
use proto_record::leaf::Leaf;
use std::time::Duration;
use storage::journal::{CopiedSegment, Journal, JournalError};

const TIMEOUT: Duration = Duration::from_secs(30);

impl Archive {
    /// Commits that a segment is in the store. The inner error is a rejection. It is no error if another node was faster.
    pub(super) async fn commit(&self, segment: ArchivedSegment) -> Result<Result<(), String>, SubmitError> {
        let system_command = SystemCommand::Area(AreaSystemCommand::Archive(ArchiveSystemCommand::Stored(segment)));
        let (decided, view) = self.engine.submit_system("archive", Command::System(Box::new(system_command)), TIMEOUT).await?;
        if let Err(why) = decided.answer {
            return Ok(view.state.areas().archive.segment_of(segment.last).map(|_| ()).ok_or_else(|| why.to_string()));
        }
        tracing::info!(
            first = segment.first.0,
            last = segment.last.0,
            file = segment.file(),
            "old audit records were archived to the backup store"
        );
        Ok(Ok(()))
    }

    /// Fails on a follower whose backup location differs from the cluster's, as a standby's may. Other nodes would not find its
    /// files.
    pub(super) async fn check_location(&self) -> Result<(), String> {
        let own = self.location.name().await.map_err(|error| error.to_string())?;
        let view = self.engine.view();
        let newest = [view.state.recovery().last_snapshot(), view.state.recovery().last_full_snapshot()];
        if self.is_leader()
            || newest.iter().all(Option::is_none)
            || newest.into_iter().flatten().any(|saved| saved.snapshot.to == own)
        {
            return Ok(());
        }
        Err(format!("the cluster's newest snapshots are not in {own}: set the same backup.to on every node"))
    }
}

/// `stamp` is that of the segment's last record.
pub(crate) fn describe_segment(copied: &CopiedSegment, stamp: Stamp) -> ArchivedSegment {
    ArchivedSegment {
        first: Revision(copied.first_seq),
        last: Revision(copied.next_seq - 1),
        chain: copied.chain,
        stamp,
        digest: copied.digest,
        bytes: copied.bytes,
    }
}

/// Reads the time of a record from the disk. It blocks.
pub(crate) fn read_stamp(journal: &Journal, seq: u64) -> Result<Stamp, JournalError> {
    let records = journal.read(seq, 1, 0)?;
    let leaf = records.first().and_then(|record| Leaf::decode(&record.leaf).ok());
    leaf.map(|leaf| Stamp(leaf.stamp_us)).ok_or(JournalError::NotKept { seq, first_seq: journal.first_seq() })
}
