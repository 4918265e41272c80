//! Reserves the file for a secret that the server returns only once, so that the secret is not lost to a wrong path.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
};

use super::{FileId, new_private_file};
use crate::exit::Failure;

/// A new private file. If it is still empty when dropped, it is removed, so that the command can be repeated.
pub(crate) struct ReservedFile {
    file: File,
    path: PathBuf,
}

impl ReservedFile {
    pub(crate) fn create(path: &Path) -> Result<ReservedFile, Failure> {
        Ok(ReservedFile { file: new_private_file(path)?, path: path.to_owned() })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn write(&self, text: &str) -> Result<(), Failure> {
        self.sync((&self.file).write_all(text.as_bytes()))
    }

    pub(crate) fn write_line(&self, text: &str) -> Result<(), Failure> {
        self.sync(writeln!(&self.file, "{text}"))
    }

    fn sync(&self, written: io::Result<()>) -> Result<(), Failure> {
        let synced = written.and_then(|()| self.file.sync_all());
        synced.map_err(|error| Failure::io(format!("cannot write {}", self.path.display()), &error))
    }
}

impl Drop for ReservedFile {
    fn drop(&mut self) {
        // Any contents may be a key, even after a failed write. So may another file that has replaced this one.
        let Ok(metadata) = self.file.metadata() else { return };
        if metadata.len() == 0 && FileId::at(&self.path) == Some(FileId::from_metadata(&metadata)) {
            let _ = fs::remove_file(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_empty_reserved_file_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let first = folder.path().join("first");
        let second = folder.path().join("second");
        drop(ReservedFile::create(&first).unwrap());
        ReservedFile::create(&first).unwrap().write("key").unwrap();
        assert!(ReservedFile::create(&first).is_err());

        let replaced = ReservedFile::create(&second).unwrap();
        fs::rename(&first, &second).unwrap();
        drop(replaced);
        assert_eq!(fs::read_to_string(&second).unwrap(), "key");
    }
}
