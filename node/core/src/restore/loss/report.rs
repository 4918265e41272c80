//! The lists of changes that a restore reports. They name objects, never values.

use super::records::Record;
use node_domain::identity::IdentityEvent;
use node_domain::{Event, role_ids};
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

/// The maximum number of entries in a `ChangeList`. Further changes are only counted.
const LISTED_MAX: usize = 10_000;

/// A report of the changes made after the restore point, as far as the backup location has recorded them.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Loss {
    /// The number of records found after the restore point, including those that only record a read.
    pub records: u64,
    /// The time of the newest record found, in microseconds since 1970; 0 if none was found.
    pub newest_us: u64,
    /// The number of records after the restore point that are known to have existed but could not be read.
    pub unreadable_records: u64,
    /// Revocations and destructions that are in effect again.
    pub reapplied: ChangeList,
    /// Changes to access, destinations and safeguards that were not fully reapplied, and that the operator should review.
    pub to_review: ChangeList,
    /// Lost changes that belong in neither `reapplied` nor `to_review`.
    pub lost: ChangeList,
    /// Users whose password or second factor had changed. They cannot log in until an administrator resets them.
    pub users_to_reset: Vec<String>,
    /// The number of secrets and transit keys whose next version skips the numbers of lost versions.
    pub reserved: u64,
    /// The number of revocations and version reservations omitted because the first log entry had no room for them.
    pub over_limit: u64,
}

/// Changes, grouped by operation and object.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ChangeList {
    /// The total number of changes, including those omitted because the list was full.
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
    /// How often the operation was performed on the object. The fields below describe the last occurrence.
    pub count: u64,
    /// The affected version, or 0 if the object has no versions.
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
            // Include the accessor, which the operator needs to revoke the token again.
            Event::TokenRevoked { accessor, .. } | Event::Identity(IdentityEvent::TokenRevokedAlone { accessor, .. }) => {
                format!("{accessor} of {}", target.subject)
            }
            _ => target.subject.to_owned(),
        };
        let key = (record.event.operation().word(), target.environment.to_owned(), subject);
        let count = self.changes.get(&key).map_or(1, |change| change.count + 1);
        if count > 1 || self.changes.len() < LISTED_MAX {
            let (operation, environment, subject) = key.clone();
            let &Record { epoch, seq, stamp_us, .. } = record;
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
