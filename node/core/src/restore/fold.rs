//! Folds a full snapshot and increments up to a point.

use super::Progress;
use super::options::RestorePoint;
use super::selection::Selection;
use super::values::SpillFile;
use crate::engine::applied_state::{AppliedState, values_in};
use crate::engine::state_check::{MismatchPolicy, StateMismatch};
use crate::engine::values::ValueKey;
use node_domain::sealed::Payload;
use node_domain::{Batch, Decision};
use proto_record::codec::{self, Kind};
use std::io;
use std::path::{Path, PathBuf};
use storage::snapshot::read_header;
use storage::{Disk, SnapshotReader};
use storage_backup::{Entry, KeyLookup};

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
    /// Whether the state did not match its digest, and was accepted anyway.
    pub(super) is_mismatch_accepted: bool,
    /// What the operator should know about how the state was obtained.
    pub(super) warnings: Vec<String>,
}

/// Why files could not be folded.
pub(super) struct FoldError {
    /// The file at which it failed.
    pub(super) file: String,
    pub(super) error: io::Error,
}

/// Folds the files up to `at`. It verifies the chain hash after each complete file, and the state's digest at the end.
pub(super) fn fold(
    selection: &Selection,
    disk: &dyn Disk,
    keys: KeyLookup<'_>,
    at: RestorePoint,
    policy: MismatchPolicy,
    progress: Progress<'_>,
) -> Result<FoldedState, FoldError> {
    let failed_at = |entry: &Entry| {
        let file = entry.file.clone();
        move |error| FoldError { file, error }
    };
    let (entry, path) = &selection.files[0];
    let mut folded = read_full(entry, path, disk, keys, policy, progress).map_err(failed_at(entry))?;
    for (entry, path) in &selection.files[1..] {
        let reader = open_snapshot(disk, path, keys).map_err(failed_at(entry))?;
        // Only the last file says anything about the result: a node that has been rebuilt records the right digest again.
        folded.warnings.clear();
        if replay(&mut folded.applied, &reader, &mut folded.spilled, at).map_err(failed_at(entry))? {
            break;
        }
        let end = &reader.header().at;
        if !folded.applied.has_records_of(end) {
            return Err(failed_at(entry)(io::Error::other("its records do not match its header")));
        }
        // The records are authenticated and complete, so they outrank the memory of the node that saved them.
        if folded.applied.state.digest() != end.digest {
            folded.warnings.push(format!(
                "the node that saved {} had another state than its records produce, so it may have been corrupt; the restored \
                 state follows the records",
                entry.file
            ));
        }
    }
    // A full snapshot alone was checked when it was read.
    if selection.files.len() > 1 || policy == MismatchPolicy::Accept {
        folded.check_state(policy).map_err(failed_at(selection.last()))?;
    }
    folded.value_count = values_in(&folded.applied.state).count() as u64;
    Ok(folded)
}

fn read_full(
    entry: &Entry,
    path: &Path,
    disk: &dyn Disk,
    keys: KeyLookup<'_>,
    policy: MismatchPolicy,
    progress: Progress<'_>,
) -> io::Result<FoldedState> {
    let full = open_snapshot(disk, path, keys)?;
    let mut records = 0;
    let applied = AppliedState::read(&full, path, policy, |_, _, _| {
        records += 1;
        if records % PROGRESS_RECORDS == 0 {
            progress("reading", records, entry.secrets.max(records));
        }
        Ok(())
    })?;
    Ok(FoldedState::new(applied, SpillFile::new()?, Some((full, path.to_owned()))))
}

impl FoldedState {
    pub(super) fn new(applied: AppliedState, spilled: SpillFile, full: Option<(SnapshotReader, PathBuf)>) -> FoldedState {
        let value_count = values_in(&applied.state).count() as u64;
        FoldedState { applied, spilled, full, downloads: None, value_count, is_mismatch_accepted: false, warnings: Vec::new() }
    }

    /// Checks that the state would load. If `policy` accepts a mismatch, the digest is computed from the rows as they are.
    pub(super) fn check_state(&mut self, policy: MismatchPolicy) -> io::Result<()> {
        let Err(mismatch) = StateMismatch::check(&self.applied.state) else { return Ok(()) };
        if policy == MismatchPolicy::Refuse {
            return Err(io::Error::other(mismatch));
        }
        self.applied.state = self.applied.state.with_recomputed_digest().map_err(io::Error::other)?;
        self.is_mismatch_accepted = true;
        self.warnings.push(format!(
            "{mismatch}, and is used as it is: at least one secret's metadata, token, policy or setting may be wrong"
        ));
        Ok(())
    }

    /// Visits each wanted value once, as of the restore point, until `visit` returns `false`.
    pub fn each_value(
        mut self,
        wanted: impl Fn(&ValueKey) -> bool,
        mut visit: impl FnMut(ValueKey, Payload) -> bool,
    ) -> io::Result<()> {
        let spilled = &self.spilled;
        let mut wants_more = true;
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
