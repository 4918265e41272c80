//! Reports the changes that a former primary had not replicated when its standbys were promoted.
//!
//! These records are called the former primary's branch. They are listed but never applied, because the promoted cluster has
//! continued without them.

use super::records::Record;
use super::report::Loss;
use node_domain::State;
use node_domain::decide::after_restore::{AfterRestore, Restore};
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;

impl Loss {
    /// Adds an unreplicated journal record to `to_review` or `lost` if it describes a change. A record that cannot be decoded
    /// is counted in `unreadable_records`.
    pub fn note_unreplicated(&mut self, live: &State, leaf: &[u8]) {
        let decoded = Leaf::decode(leaf).ok().and_then(|Leaf { epoch, seq, stamp_us, detail, .. }| {
            Some(Record { epoch, seq, stamp_us, event: codec::decode(Kind::Event, detail).ok()? })
        });
        let Some(record) = decoded else {
            self.unreadable_records += 1;
            return;
        };
        let restore = Restore { restored: live, current: live, epoch: record.epoch, is_promotion: true };
        match restore.assess(&record.event) {
            AfterRestore::Reapply(_) | AfterRestore::Review => self.to_review.add(&record),
            AfterRestore::Lost => self.lost.add(&record),
            AfterRestore::Ignore => {}
        }
    }
}
