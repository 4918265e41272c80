//! The lists of changes that a restore reports. They name objects, never values.

use super::records::Record;
use node_domain::identity::IdentityEvent;
use node_domain::policy::vault_settings::HOME;
use node_domain::{Event, role_ids};
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

/// Objects in one list.
const LISTED_MAX: usize = 10_000;
/// Prefixes of operations that are bookkeeping, or concern tokens and wrappings, which a restore revokes anyway.
const UNLISTED: [&str; 24] = [
    "address.",
    "alert.",
    "audit-stream.delivered",
    "audit-stream.failed",
    "branch.",
    "checkpoint.",
    "cluster.",
    "cubbyhole.",
    "drill.",
    "entity.met",
    "journal.",
    "level.",
    "login.",
    "member.",
    "protection.count",
    "route.scanned",
    "seal.seal",
    "seal.unseal",
    "snapshot.",
    "standby.",
    "timeline.",
    "token.",
    "versions.",
    "wrap.",
];
/// Prefixes of operations that can take access away.
const ACCESS: [&str; 21] = [
    "break-glass",
    "cert-role.",
    "creds-role.",
    "entity.",
    "environment.se",
    "group.",
    "issuer.",
    "lockout.",
    "machine.",
    "offboard.",
    "pipeline.put",
    "pki-role.",
    "policy.",
    "protection.",
    "role.",
    "rule.",
    "ssh-authority.",
    "ssh-role.",
    "transit.configure",
    "transit.trim",
    "user.",
];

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
    /// Changes that may have taken access away, and are not or only partly in effect.
    pub to_review: ChangeList,
    /// All other changes.
    pub lost: ChangeList,
    /// Secrets and transit keys whose next version skips lost numbers.
    pub reserved: u64,
    /// Revocations and reservations for which the first log entry had no room.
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

impl Loss {
    pub(super) fn note_lost(&mut self, record: &Record) {
        let (event, what) = (&record.event, record.event.about_what());
        let is_among = |prefixes: &[&str]| prefixes.iter().any(|prefix| event.operation().word().starts_with(prefix));
        if !event.is_change() || event.is_aside() || is_among(&UNLISTED) {
            return;
        }
        let is_of_access = is_among(&ACCESS) || is_vault_setting(what.environment, what.subject);
        if is_of_access { self.to_review.add(record) } else { self.lost.add(record) }
    }
}

impl ChangeList {
    pub fn changes(&self) -> impl Iterator<Item = &LostChange> {
        self.changes.values()
    }

    pub(super) fn add(&mut self, record: &Record) {
        self.count += 1;
        let masked = role_ids::masked(&record.event);
        let what = masked.as_ref().unwrap_or(&record.event).about_what();
        let subject = match &record.event {
            // Revoking it again needs the accessor.
            Event::TokenRevoked { accessor, .. } | Event::Identity(IdentityEvent::TokenRevokedAlone { accessor, .. }) => {
                format!("{accessor} of {}", what.subject)
            }
            _ => what.subject.to_owned(),
        };
        let key = (record.event.operation().word(), what.environment.to_owned(), subject);
        let count = self.changes.get(&key).map_or(1, |known| known.count + 1);
        if count > 1 || self.changes.len() < LISTED_MAX {
            let ((operation, environment, subject), &Record { epoch, seq, stamp_us, .. }) = (key.clone(), record);
            self.changes
                .insert(key, LostChange { operation, environment, subject, count, version: what.version, epoch, seq, stamp_us });
        }
    }
}

/// The Vault API stores its mounts and roles as secrets.
pub(super) fn is_vault_setting(environment: &str, path: &str) -> bool {
    environment == HOME && !["kv/", "pki/", "ssh/", "transit/"].iter().any(|folder| path.starts_with(folder))
}

fn values<S: Serializer>(changes: &BTreeMap<Key, LostChange>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(changes.values())
}
