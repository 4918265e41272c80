//! Lists the changes in the branch of an old primary. None of them is applied, because the live timeline has moved on.

use super::records::Record;
use super::report::Loss;
use super::revocations::Revocations;
use node_domain::State;
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;

/// These are listed for review whatever has become of their object.
const REVOKING: [&str; 4] = ["lease.revoke", "pki.revoke", "secret.destroy", "wrap.unwrap"];

impl Loss {
    /// Adds one record of a branch to `to_review` or `lost`, if it is a change.
    pub fn note_unreplicated(&mut self, live: &State, leaf: &[u8]) {
        let decoded = Leaf::decode(leaf).ok().and_then(|Leaf { epoch, seq, stamp_us, detail, .. }| {
            Some(Record { epoch, seq, stamp_us, event: codec::decode(Kind::Event, detail).ok()? })
        });
        let Some(record) = decoded else {
            self.unreadable_records += 1;
            return;
        };
        let revocations = Revocations { restored: live, current: live };
        let revokes = record.event.is_change() && REVOKING.contains(&record.event.operation().word());
        if revokes || revocations.of(&record).is_some() || revocations.of_token(&record).is_some() {
            self.to_review.add(&record);
        } else {
            self.note_lost(&record);
        }
    }
}
