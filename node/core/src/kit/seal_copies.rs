//! The seal files and key files in a kit. An operator may have updated any one of them, so all are tried.

use crate::config::text;
use crate::seal::Unsealed;
use crate::seal::manager::read_seal;
use std::path::{Path, PathBuf};
use storage_crypto::{Key, SealFile, SealKey};

pub(crate) struct SealCopies {
    /// Newest first.
    pub(crate) files: Vec<SealFile>,
    pub(crate) keys: Vec<Key>,
}

impl SealCopies {
    /// Loads the readable files from the kit's directory and from its nodes' directories.
    pub(crate) fn read(kit: &Path) -> SealCopies {
        let entries = std::fs::read_dir(kit).into_iter().flatten().flatten();
        let dirs: Vec<PathBuf> = entries.map(|entry| entry.path()).chain([kit.to_owned()]).collect();
        let mut files: Vec<SealFile> = dirs.iter().filter_map(|dir| read_seal(&dir.join("seal.json")).ok()?).collect();
        files.sort_by_key(|file| std::cmp::Reverse(file.generation()));
        files.dedup();
        let keys = dirs.iter().filter_map(|dir| SealKey::from_key_file(&text::read(&dir.join("seal.key")).ok()?).ok());
        SealCopies { files, keys: keys.map(|key| key.key().duplicate()).collect() }
    }

    /// Opens a seal file with any of the keys.
    pub(crate) fn open(&self, file: &SealFile) -> Option<Unsealed> {
        self.keys.iter().find_map(|key| crate::seal::unseal_key::open(file, file.seal_key(key.duplicate())).ok())
    }
}
