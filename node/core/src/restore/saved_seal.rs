//! Gives the new nodes the seal file from the backup, after the root key was rotated.
//!
//! An empty node cannot fetch that file from the restored one: it learns of the members from a snapshot, which needs the new key.

use super::options::RestoreOptions;
use crate::kit;
use std::io;
use std::path::{Path, PathBuf};
use storage::Disk;
use storage_crypto::SealFile;

pub(super) struct SavedSeal<'a> {
    pub(super) disk: &'a dyn Disk,
    pub(super) file: &'a SealFile,
    /// The restored node's `seal.file`.
    pub(super) own: &'a Path,
    pub(super) options: &'a RestoreOptions,
}

impl SavedSeal<'_> {
    /// The seal files of these members in the kit. If one is elsewhere, this fails, and leaves a copy for the operator.
    pub(super) fn find_others(&self, ids: &[u64]) -> Result<Vec<PathBuf>, String> {
        let in_kit =
            |id: &u64| Some(kit::node_directory(self.options.kit.as_ref()?, *id).join("seal.json")).filter(|path| path.exists());
        if let Some(found) = ids.iter().map(in_kit).collect::<Option<Vec<_>>>() {
            return Ok(found);
        }
        let why = "the root key was rotated, so the other nodes need the seal.json from the backup";
        if self.options.dry_run {
            return Err(format!("{why}: run this without --dry-run to get it"));
        }
        let copy = self.own.with_added_extension("from-backup");
        storage::disk::replace(self.disk, &copy, &self.file.to_json()).map_err(|error| format!("{why}: {error}"))?;
        Err(format!("{why}. It is in {}: create the nodes again with that file, and restore again", copy.display()))
    }

    /// Replaces this node's seal file and `others`. Returns a warning if the operator may have to copy them.
    pub(super) fn write(&self, others: &[PathBuf]) -> io::Result<Option<String>> {
        if self.options.dry_run {
            return Ok(None);
        }
        // This node's comes last, so that an interrupted restore still finds that the others need the file.
        for path in others.iter().map(PathBuf::as_path).chain([self.own]) {
            storage::disk::replace(self.disk, path, &self.file.to_json())?;
        }
        let warning =
            "the other nodes in the kit have a new seal.json: if you have already copied their directories, copy them again";
        Ok((!others.is_empty()).then(|| warning.to_owned()))
    }
}
