//! Folds a full snapshot and increments up to a point.

use super::Progress;
use super::options::RestorePoint;
use super::selection::Selection;
use super::values::SpillFile;
use crate::engine::applied_state::{AppliedState, values_in};
use crate::engine::values::ValueKey;
use node_domain::sealed::Payload;
use node_domain::{Batch, Decision};
use proto_record::codec::{self, Kind};
use std::io;
use std::path::{Path, PathBuf};
use storage::snapshot::read_header;
use storage::{Disk, SnapshotReader};
use storage_backup::KeyLookup;

/// Records between two progress reports.
const PROGRESS_RECORDS: u64 = 4096;

/// The state at the restore point, and the sources of its values.
pub struct FoldedState {
    pub applied: AppliedState,
    /// Values of versions that came with increments, or were rewrapped in them.
    pub(super) spilled: SpillFile,
    /// The full snapshot, for its values. `None` if the state was built from the complete log.
    pub(super) full: Option<(SnapshotReader, PathBuf)>,
    /// Keeps the downloaded files from being deleted.
    pub(super) downloads: Option<Box<Selection>>,
    /// How many values the state has.
    pub(super) value_count: u64,
}

/// Folds the files up to `at`, and verifies the chain hash and digest after each complete file.
pub(super) fn fold(
    selection: &Selection,
    disk: &dyn Disk,
    keys: KeyLookup<'_>,
    at: RestorePoint,
    progress: Progress<'_>,
) -> io::Result<FoldedState> {
    let (full_entry, full_path) = &selection.files[0];
    let full = open_snapshot(disk, full_path, keys)?;
    let (mut records, total) = (0, full_entry.secrets);
    let mut applied = AppliedState::read(&full, full_path, |_, _, _| {
        records += 1;
        if records % PROGRESS_RECORDS == 0 {
            progress("reading", records, total.max(records));
        }
        Ok(())
    })?;
    let mut spilled = SpillFile::new()?;
    for (_, path) in &selection.files[1..] {
        let reader = open_snapshot(disk, path, keys)?;
        if replay(&mut applied, &reader, &mut spilled, at)? {
            break;
        }
        if applied.point() != reader.header().at {
            return Err(io::Error::other(format!("restoring {} gives a state that does not match its header", path.display())));
        }
    }
    // The state of the full snapshot was checked when it was read.
    if selection.files.len() > 1 {
        applied.state.check_digest().map_err(|error| io::Error::other(error.to_string()))?;
    }
    let value_count = values_in(&applied.state).count() as u64;
    let full = Some((full, full_path.clone()));
    Ok(FoldedState { applied, spilled, full, downloads: None, value_count })
}

impl FoldedState {
    /// Visits each wanted value once, as of the restore point, until `visit` returns `false`.
    pub fn each_value(
        mut self,
        wanted: impl Fn(&ValueKey) -> bool,
        mut visit: impl FnMut(ValueKey, Payload) -> bool,
    ) -> io::Result<()> {
        let (spilled, mut wants_more) = (&self.spilled, true);
        if let Some((full, _)) = &self.full {
            AppliedState::read_values(full, |_, key, payload| {
                if wants_more && wanted(&key) && !spilled.contains(key) {
                    wants_more = visit(key, payload);
                }
                Ok(())
            })?;
        }
        self.spilled.for_each(|_, key, payload| {
            if wants_more && wanted(&key) {
                wants_more = visit(key, payload);
            }
            Ok(())
        })
    }
}

pub(super) fn open_snapshot(disk: &dyn Disk, path: &Path, keys: KeyLookup<'_>) -> io::Result<SnapshotReader> {
    let version = read_header(disk, path).map_err(io::Error::other)?.key_version;
    let key = keys(version).ok_or_else(|| {
        io::Error::other(format!(
            "{} is encrypted with version {version} of the root key, which the seal file does not hold: use a seal file from \
             that time",
            path.display()
        ))
    })?;
    SnapshotReader::open(disk, path, &key).map_err(io::Error::other)
}

/// Folds an increment. Returns `true` if it stopped at the restore point.
fn replay(applied: &mut AppliedState, reader: &SnapshotReader, spilled: &mut SpillFile, at: RestorePoint) -> io::Result<bool> {
    let mut reached = false;
    // Read past the restore point too: damage anywhere makes the whole file untrustworthy.
    for record in reader.records() {
        let record = record.map_err(io::Error::other)?;
        if reached {
            continue;
        }
        let batch: Batch = codec::decode(Kind::Batch, &record)?;
        if batch.based_on != applied.state.revision() {
            return Err(io::Error::other(format!(
                "the incremental snapshot continues from record {}, but the state is at record {}",
                batch.based_on.0,
                applied.state.revision().0
            )));
        }
        for decision in &batch.decisions {
            if is_beyond(applied, decision, at) {
                reached = true;
                break;
            }
            applied.apply(decision)?;
            decision.events.iter().try_for_each(|event| spilled.add_event(event))?;
        }
    }
    Ok(reached)
}

/// Whether a decision's last record is after the restore point. Decisions are restored atomically.
fn is_beyond(applied: &AppliedState, decision: &Decision, at: RestorePoint) -> bool {
    let events = decision.events.len() as u64;
    match at {
        RestorePoint::Newest => false,
        RestorePoint::Revision(revision) => applied.state.revision().0 + events > revision,
        RestorePoint::Time(stamp_us) => decision.stamp.0 + events.saturating_sub(1) > stamp_us,
    }
}
