//! The file that `vault operator raft snapshot save` writes, read as a store with one snapshot.

use super::verification::temporary_directory;
use super::{Store, StoreError};
use crate::entry::parse_position;
use flate2::read::GzDecoder;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use url::Url;

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// An archive has four members.
const MEMBERS_MAX: usize = 64;
/// Snapshots are encrypted, so only tar's headers and padding can have been compressed.
const EXPANSION_BYTES_MAX: u64 = 1 << 20;

impl Store {
    /// As [`open`](Store::open), for reading: it creates no directory, and also takes a snapshot archive. It blocks while it unpacks one.
    ///
    /// # Errors
    /// When there is nothing at that path, or the archive cannot be unpacked.
    pub fn open_existing(location: &str) -> Result<Store, StoreError> {
        let url = Url::parse(location).ok().filter(|url| url.scheme() == "file");
        let path = url.and_then(|url| url.to_file_path().ok()).unwrap_or_else(|| PathBuf::from(location));
        if path.is_file() {
            let directory = temporary_directory()?;
            let unpacked = unpack(&path, directory.path());
            unpacked.map_err(|cause| StoreError::Disk { action: "cannot unpack the snapshot archive", path, cause })?;
            let store = Store::directory(directory.path())?;
            return Ok(Store { location: location.to_owned(), unpacked: Some(Arc::new(directory)), ..store });
        }
        // A location with a colon may be a URL or a remote export.
        if !path.is_dir() && !path.to_string_lossy().contains(':') {
            return Err(StoreError::Missing(location.to_owned()));
        }
        Store::open(location)
    }

    /// Whether it is an unpacked archive, so that nothing written to it would last.
    #[must_use]
    pub fn is_archive(&self) -> bool {
        self.unpacked.is_some()
    }
}

fn unpack(archive: &Path, directory: &Path) -> io::Result<()> {
    let mut file = BufReader::new(File::open(archive)?);
    if !file.fill_buf()?.starts_with(&GZIP_MAGIC) {
        return Err(io::Error::other("it is not a gzip file; for a single snapshot, name the directory that contains it"));
    }
    let bytes_max = file.get_ref().metadata()?.len().saturating_add(EXPANSION_BYTES_MAX);
    let mut archive = tar::Archive::new(GzDecoder::new(file).take(bytes_max));
    for member in archive.entries()?.take(MEMBERS_MAX) {
        let mut member = member?;
        let name = member.path()?.file_name().unwrap_or_default().to_string_lossy().into_owned();
        // Release 0.2.0 named the manifest X.json.
        let name = name.strip_suffix(".json").map_or_else(|| name.clone(), |stem| format!("{stem}.full.entry"));
        if member.header().entry_type().is_file() && parse_position(&name).is_some() {
            io::copy(&mut member, &mut File::create_new(directory.join(name))?)?;
        }
    }
    Ok(())
}
