//! Finds the changes that a restore loses, by reading the backed-up records that are newer than the restore point.
//!
//! [`records`] reads those records. [`Restore`] selects the revocations and destructions to repeat in the restored cluster.
//! [`versions`] keeps lost version numbers from being reused, and [`report`] lists the changes for the operator.
//!
//! A timeline is one history of the cluster, identified by its epoch. A restore starts a new timeline.

mod branch;
mod records;
mod report;
mod versions;

pub(super) use records::Sources;
pub use report::{ChangeList, Loss, LostChange};

use node_domain::decide::after_restore::{AfterRestore, Restore};
use node_domain::identity::IdentityEvent;
use node_domain::ids::{ClockTime, PrincipalName, Stamp};
use node_domain::migration;
use node_domain::operation::NEWEST_LEVEL;
use node_domain::{Decision, Event, State};
use proto_record::codec::{self, Kind};
use records::Record;
use std::collections::BTreeSet;
use storage_backup::StoreError;
use versions::Versions;

/// The size limit for reapplied events. They must all fit in the new timeline's first log entry, so that no request is served
/// before they take effect. The rest of that entry is left for version reservations.
const REAPPLIED_BYTES_MAX: usize = raft::PAYLOAD_BYTES_MAX / 2;
const REAPPLIED_MAX: usize = 20_000;

/// Which records from after the restore point are applied to the restored state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reapply {
    Nothing,
    Revocations,
    /// Like `Revocations`, but includes token revocations. Used for a standby promotion, which keeps existing tokens valid.
    WithTokens,
}

/// Returns a report of the lost changes, and the events that reapply revocations and reserve lost version numbers.
pub(super) async fn assess(
    sources: &Sources<'_>,
    restored: &State,
    reapply: Reapply,
    now: ClockTime,
) -> Result<(Loss, Vec<Event>), StoreError> {
    let mut replay =
        Replay { restored, current: migrated(restored, reapply), events: Vec::new(), bytes: 0, loss: Loss::default() };
    let mut versions = Versions::default();
    // An abandoned timeline may come from a trial restore, so its revocations are reported but not reapplied.
    let followed: BTreeSet<u32> = sources.followed.entries.iter().map(|entry| entry.epoch).chain([restored.epoch()]).collect();
    let mut visit = |record: Record| {
        versions.note(restored, &record.event);
        replay.process(&record, if followed.contains(&record.epoch) { reapply } else { Reapply::Nothing });
    };
    let unreadable = sources.read_after(restored, &mut visit).await?;
    let Replay { current, mut events, mut loss, .. } = replay;
    loss.unreadable_records = unreadable;
    events.extend(versions.reserve(&current, now, &mut loss));
    Ok((loss, events))
}

/// The restored state at the level that the first log entry gives it before the reapplied events.
fn migrated(restored: &State, reapply: Reapply) -> State {
    let level = crate::migration::first_level(NEWEST_LEVEL, reapply == Reapply::WithTokens);
    let decision = migration::decision(restored, level, restored.stamp(), [0; 16], String::new());
    let mut state = restored.clone();
    // If the migration does not apply, the restore fails when it builds that entry.
    if decision.events.is_empty() || state.apply(&decision).is_ok() { state } else { restored.clone() }
}

struct Replay<'a> {
    restored: &'a State,
    /// The restored state with the migration and `events` applied.
    current: State,
    events: Vec<Event>,
    bytes: usize,
    loss: Loss,
}

impl Replay<'_> {
    fn process(&mut self, record: &Record, reapply: Reapply) {
        self.loss.records += 1;
        self.loss.newest_us = self.loss.newest_us.max(record.stamp_us);
        let is_promotion = reapply == Reapply::WithTokens;
        let restore = Restore { restored: self.restored, current: &self.current, epoch: record.epoch, is_promotion };
        let revocation = match restore.assess(&record.event) {
            AfterRestore::Reapply(revocation) => revocation,
            AfterRestore::Review => return self.loss.to_review.add(record),
            AfterRestore::Lost => return self.loss.lost.add(record),
            AfterRestore::Ignore => return,
        };
        let is_reapplied = reapply != Reapply::Nothing && self.apply(*revocation.event);
        if is_reapplied {
            self.loss.reapplied.add(record);
        }
        if !is_reapplied || !revocation.is_complete {
            self.loss.to_review.add(record);
        }
    }

    /// Applies an event to `current`. Returns `false` if the event exceeds the limits of the first log entry, or if the state
    /// rejects it, as when its object was created after the restore point.
    fn apply(&mut self, event: Event) -> bool {
        let bytes = self.bytes + codec::encode(Kind::Event, &event).len();
        if bytes > REAPPLIED_BYTES_MAX || self.events.len() >= REAPPLIED_MAX {
            self.loss.over_limit += 1;
            return false;
        }
        let decision = Decision {
            stamp: Stamp(self.current.stamp().0 + 1),
            actor: PrincipalName::parse(node_domain::decide::SYSTEM_PRINCIPAL).ok(),
            accessor: None,
            policies: self.current.policies_changed(),
            request: u128::from(self.current.revision().0).to_be_bytes(),
            fingerprint: 0,
            source: String::new(),
            events: vec![event],
        };
        let mut next = self.current.clone();
        let is_applied = next.apply(&decision).is_ok();
        if is_applied {
            self.current = next;
            self.bytes = bytes;
            if let [Event::Identity(IdentityEvent::UserPasswordSet { name, .. })] = decision.events.as_slice() {
                self.loss.users_to_reset.push(name.to_string());
            }
            self.events.extend(decision.events);
        }
        is_applied
    }
}
