//! The lists of changes that a restore reports. They name objects, never values.

use super::records::Record;
use node_domain::identity::IdentityEvent;
use node_domain::{Event, role_ids};
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

/// Objects in one list.
const LISTED_MAX: usize = 10_000;

/// What the backup location shows of the time after the restore point.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Loss {
    /// Later records that were read, including reads of secrets.
    pub records: u64,
    /// The time of the newest, in microseconds since 1970; 0 if there is none.
    pub newest_us: u64,
    /// Later records that are known to have existed, but are in no readable file.
    pub unreadable_records: u64,
    /// Revocations and destructions that are in effect again.
    pub reapplied: ChangeList,
    /// Changes of access, destinations and safeguards that are not or only partly in effect.
    pub to_review: ChangeList,
    /// All other changes.
    pub lost: ChangeList,
    /// Secrets and transit keys whose next version skips lost numbers.
    pub reserved: u64,
    /// Revocations and reservations that exceeded the limits of the first log entry.
    pub over_limit: u64,
}

/// Changes, grouped by operation and object.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ChangeList {
    /// All changes, including those beyond the bound of the list.
    pub count: u64,
    #[serde(serialize_with = "values")]
    changes: BTreeMap<Key, LostChange>,
}

type Key = (&'static str, String, String);

/// One operation on one object.
#[derive(Clone, Debug, Serialize)]
pub struct LostChange {
    pub operation: &'static str,
    pub environment: String,
    pub subject: String,
    /// How often it was done. The fields below describe the last time.
    pub count: u64,
    /// 0 if the object has no versions.
    pub version: u64,
    pub epoch: u32,
    pub seq: u64,
    pub stamp_us: u64,
}

impl ChangeList {
    pub fn changes(&self) -> impl Iterator<Item = &LostChange> {
        self.changes.values()
    }

    pub(super) fn add(&mut self, record: &Record) {
        self.count += 1;
        let masked = role_ids::masked(&record.event);
        let target = masked.as_ref().unwrap_or(&record.event).audit_target();
        let subject = match &record.event {
            // Revoking it again needs the accessor.
            Event::TokenRevoked { accessor, .. } | Event::Identity(IdentityEvent::TokenRevokedAlone { accessor, .. }) => {
                format!("{accessor} of {}", target.subject)
            }
            _ => target.subject.to_owned(),
        };
        let key = (record.event.operation().word(), target.environment.to_owned(), subject);
        let count = self.changes.get(&key).map_or(1, |change| change.count + 1);
        if count > 1 || self.changes.len() < LISTED_MAX {
            let ((operation, environment, subject), &Record { epoch, seq, stamp_us, .. }) = (key.clone(), record);
            self.changes.insert(
                key,
                LostChange { operation, environment, subject, count, version: target.version, epoch, seq, stamp_us },
            );
        }
    }
}

fn values<S: Serializer>(changes: &BTreeMap<Key, LostChange>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(changes.values())
}
