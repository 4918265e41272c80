//! Puts the new seal into the kit (bootstrap bundle) that is kept for restores.
//!
//! The replaced files move to `retired-seal-GENERATION`. Restores search every folder of a kit, and older snapshots may need them.

use std::{
    fs,
    path::{Path, PathBuf},
};

use storage_crypto::SealFile;
use zeroize::Zeroizing;

use crate::{exit::Failure, node_files::SEAL, secret_file::write_private};

const KEY: &str = "seal.key";
const RETIRED_PREFIX: &str = "retired-seal-";

/// A kit of the cluster, or a directory for a copy of its seal.
pub(super) struct Kit {
    pub(super) path: PathBuf,
}

impl Kit {
    /// The directory that the operator named. It may be empty, but must not belong to another cluster.
    pub(super) fn open(path: &Path, cluster: &[u8]) -> Result<Kit, Failure> {
        let kit = Kit { path: path.to_owned() };
        if kit.seals().iter().any(|(_, seal)| seal.cluster().as_slice() != cluster) {
            let why = format!("{} has the seal of another cluster", path.display());
            return Err(Failure::usage("the seal was not changed", why, "name this cluster's kit with --kit"));
        }
        tempfile::tempfile_in(path)
            .map_err(|error| Failure::io(format!("cannot write to the kit {}", path.display()), &error))?;
        Ok(kit)
    }

    /// The first of `candidates` that has a seal of this cluster.
    pub(super) fn find<'a>(candidates: impl IntoIterator<Item = &'a Path>, cluster: &[u8]) -> Result<Option<Kit>, Failure> {
        let is_own =
            |path: &&Path| Kit { path: path.to_path_buf() }.seals().iter().any(|(_, seal)| seal.cluster().as_slice() == cluster);
        candidates.into_iter().find(is_own).map(|path| Kit::open(path, cluster)).transpose()
    }

    /// Replaces every older copy of the seal. `key` is the new key file, if the seal has one. A node that runs in the kit has
    /// already replaced its own files.
    pub(super) fn update(&self, json: &[u8], generation: u64, key: Option<&str>) -> Result<(), Failure> {
        let seals = self.seals();
        if seals.is_empty() {
            return write_seal(&self.path, json, key);
        }
        for (folder, old) in seals.iter().filter(|(_, old)| old.generation() < generation) {
            let retired = self.path.join(format!("{RETIRED_PREFIX}{}", old.generation()));
            write_private(&retired.join(SEAL), &old.to_json())?;
            let old_key = folder.join(KEY);
            if old_key.exists() {
                let unreadable = |error| Failure::io(format!("cannot read {}", old_key.display()), &error);
                write_private(&retired.join(KEY), &Zeroizing::new(fs::read(&old_key).map_err(unreadable)?))?;
            }
            write_seal(folder, json, key)?;
        }
        Ok(())
    }

    /// The seal files in the kit and in its nodes' folders, each with its folder.
    fn seals(&self) -> Vec<(PathBuf, SealFile)> {
        let entries = fs::read_dir(&self.path).into_iter().flatten().flatten();
        let is_node = |name: &str| name.starts_with("node") || name == "read-nodes";
        let nodes = entries.filter(|entry| entry.file_name().to_str().is_some_and(is_node)).map(|entry| entry.path());
        let read = |folder: PathBuf| {
            let seal = SealFile::parse(&fs::read(folder.join(SEAL)).ok()?).ok()?;
            Some((folder, seal))
        };
        nodes.chain([self.path.clone()]).filter_map(read).collect()
    }
}

fn write_seal(folder: &Path, json: &[u8], key: Option<&str>) -> Result<(), Failure> {
    key.map_or(Ok(()), |key| write_private(&folder.join(KEY), key.as_bytes()))?;
    write_private(&folder.join(SEAL), json)
}
