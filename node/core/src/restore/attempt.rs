//! Records the last restore or recovery in the data directory, so that running it again can replace its result.
//!
//! A test copy is activated by running the restore again as a takeover. The copy's own data never becomes live, because it has
//! trial changes and lacks what production has done since.

use super::planner::{Intent, Plan};
use super::timeline_start::{OLD_DATA_PREFIX, undo};
use crate::engine::Barrier;
use crate::restore_markers::RECOVERING;
use node_domain::ids::{Accessor, TokenHash};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};
use storage::Disk;

pub(super) const FILE: &str = "restored.json";

#[derive(Serialize, Deserialize)]
pub(super) struct Attempt {
    epoch: u32,
    is_test_copy: bool,
    /// The other members.
    others: Vec<u64>,
    /// The accessor of the root token. A recovery creates none.
    accessor: Option<String>,
}

/// Whether a restore or recovery has made this data directory a test copy.
pub(crate) fn is_test_copy(data: &Path) -> bool {
    Attempt::read(data).is_some_and(|attempt| attempt.is_test_copy)
}

impl Attempt {
    /// Saves the plan, before it is carried out.
    pub(super) fn write(
        disk: &dyn Disk,
        data: &Path,
        plan: &Plan,
        others: Vec<u64>,
        token: Option<&TokenHash>,
    ) -> io::Result<()> {
        let accessor = token.map(|hash| Accessor::from_hash(hash).to_string());
        let attempt = Attempt { epoch: plan.epoch, is_test_copy: plan.fork.is_test_copy, others, accessor };
        storage::disk::replace(disk, &data.join(FILE), &serde_json::to_vec(&attempt)?)?;
        plan.takeover.as_ref().map_or(Ok(()), |takeover| takeover.write(disk, data, plan.epoch))
    }

    /// Without a readable note, nothing is replaced.
    pub(super) fn read(data: &Path) -> Option<Attempt> {
        serde_json::from_slice(&std::fs::read(data.join(FILE)).ok()?).ok()
    }

    /// The test copy in `data`, if it may be discarded: it has never run, or the operator takes over.
    pub(super) fn replaceable(data: &Path, intent: Intent, others: &[u64]) -> io::Result<Option<Attempt>> {
        let has_run = data.join("journal").exists();
        let copy = Attempt::read(data).filter(|attempt| attempt.is_test_copy && (!has_run || intent == Intent::TakeOver));
        let used = copy.iter().flat_map(|copy| &copy.others).copied().find(|id| has_run && others.contains(id));
        match used {
            Some(id) => Err(io::Error::other(format!(
                "the test copy has run, so node {id} may hold its data: stop the copy, and create new nodes with `holdfastd kit`"
            ))),
            None => Ok(copy),
        }
    }

    /// Replaces the error about a directory that is not empty, if it holds a finished restore.
    pub(super) fn explain(data: &Path, not_empty: io::Error) -> io::Error {
        Attempt::read(data).filter(|attempt| attempt.is_restore() && !attempt.is_test_copy).map_or(not_empty, |attempt| {
            io::Error::other(format!(
                "{} was restored already, as epoch {}: start this node. Another restore needs an empty data directory",
                data.display(),
                attempt.epoch
            ))
        })
    }

    pub(super) fn is_restore(&self) -> bool {
        self.accessor.is_some()
    }

    /// Whether `file` is this attempt's token file. It is empty if the attempt ended while writing it.
    pub(super) fn wrote_token(&self, file: &Path, barrier: &Barrier) -> bool {
        let Ok(token) = std::fs::read_to_string(file).map(zeroize::Zeroizing::new) else { return false };
        token.is_empty() || self.accessor == Some(Accessor::from_hash(&barrier.token_hash(&token)).to_string())
    }

    /// Returns the directory in which a recovery kept the node's original data.
    pub(super) fn original(&self, data: &Path) -> Option<PathBuf> {
        Some(data.join(format!("{OLD_DATA_PREFIX}{}", self.epoch))).filter(|aside| aside.join("wal").exists())
    }

    /// Puts the [`original`](Attempt::original) back. The data directory must be locked.
    pub(super) fn discard(&self, disk: &dyn Disk, data: &Path) -> io::Result<()> {
        storage::disk::replace(disk, &data.join(RECOVERING), format!("{OLD_DATA_PREFIX}{}", self.epoch).as_bytes())?;
        undo(disk, data)
    }
}
