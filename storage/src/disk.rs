//! The file system abstraction: a trait, the real implementation, and an in-memory fake that loses unsynced data.
//!
//! Everything but sled goes through a [`Disk`], so that a simulation can cut the power, fill the disk or fail a sync at any call.

pub mod memory;
pub mod throttled;

use std::{
    fs::{DirBuilder, File, OpenOptions},
    io,
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::Path,
    sync::Arc,
};

const EIO: i32 = 5;
/// The error numbers of a failing disk. EBADMSG and Linux's EUCLEAN (117, unused on macOS) report file system corruption.
const FAILURE_ERRNOS: [i32; 3] = [EIO, rustix::io::Errno::BADMSG.raw_os_error(), 117];

/// Whether an error indicates a disk failure or corruption, as opposed to a missing file or a full disk.
#[must_use]
pub fn is_disk_failure(error: &io::Error) -> bool {
    error.raw_os_error().is_some_and(|code| FAILURE_ERRNOS.contains(&code))
}

/// Bytes that an unprivileged process can still write to the file system of `path`. `None` if the file system does not report its size.
#[must_use]
pub fn free_bytes(path: &Path) -> Option<u64> {
    let found = rustix::fs::statvfs(path).ok().filter(|found| found.f_blocks > 0)?;
    Some(found.f_bavail.saturating_mul(found.f_frsize))
}

/// File system operations.
///
/// A create, rename or remove is durable only after [`Disk::sync_dir`] on the directory. File contents are durable only after
/// [`DiskFile::sync_data`].
pub trait Disk: Send + Sync {
    /// Durably creates `dir` and any missing parents.
    ///
    /// # Errors
    /// On an I/O error.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// The names in `dir`, sorted.
    ///
    /// # Errors
    /// On an I/O error.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;

    /// Opens an existing file to read and write.
    ///
    /// # Errors
    /// On an I/O error.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens an existing file that will only be read, such as one of a backup on a read-only volume.
    ///
    /// # Errors
    /// On an I/O error.
    fn open_read_only(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.open(path)
    }

    /// Creates a file that must not exist yet.
    ///
    /// # Errors
    /// On an I/O error.
    fn create_new(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;

    /// Renames a file, replacing any file at `to`.
    ///
    /// # Errors
    /// On an I/O error.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// On an I/O error.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the directory entries of `dir` durable.
    ///
    /// # Errors
    /// On an I/O error.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// Whether there is a file at `path`.
    ///
    /// # Errors
    /// On an I/O error.
    fn exists(&self, path: &Path) -> io::Result<bool>;
}

/// An open file.
pub trait DiskFile: Send + Sync {
    /// Reads at `offset` until `bytes` is full or the file ends. Returns the number of bytes read.
    ///
    /// # Errors
    /// On an I/O error.
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Writes all of `bytes` at `offset`.
    ///
    /// # Errors
    /// On an I/O error.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Makes all writes so far durable (`fdatasync`). After an error their state is unknown, and a retry may falsely succeed, so
    /// the caller must stop using the file.
    ///
    /// # Errors
    /// On an I/O error.
    fn sync_data(&self) -> io::Result<()>;

    /// Truncates the file, or extends it with zeros.
    ///
    /// # Errors
    /// On an I/O error.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// The length in bytes.
    ///
    /// # Errors
    /// On an I/O error.
    fn len(&self) -> io::Result<u64>;

    /// Whether the length is zero.
    ///
    /// # Errors
    /// On an I/O error.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
}

/// Reads exactly `bytes.len()` bytes at `offset`.
///
/// # Errors
/// `UnexpectedEof` if the file is too short, or any I/O error.
pub fn read_exact_at(file: &dyn DiskFile, bytes: &mut [u8], offset: u64) -> io::Result<()> {
    let read = file.read_at(bytes, offset)?;
    if read == bytes.len() { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}

/// Reads a whole file of at most `limit` bytes.
///
/// # Errors
/// If it is longer, or on an I/O error.
pub fn read_all(file: &dyn DiskFile, limit: u64) -> io::Result<Vec<u8>> {
    let len = file.len()?;
    if len > limit {
        return Err(io::Error::new(io::ErrorKind::InvalidData, format!("{len} bytes long, at most {limit} expected")));
    }
    let mut bytes = vec![0; usize::try_from(len).map_err(io::Error::other)?];
    read_exact_at(file, &mut bytes, 0)?;
    Ok(bytes)
}

/// Atomically and durably replaces the file at `path`.
///
/// # Errors
/// On an I/O error. As after a power cut, the file then has either its old or its new contents.
pub fn replace(disk: &dyn Disk, path: &Path, contents: &[u8]) -> io::Result<()> {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".partial");
    let partial = path.with_file_name(name);
    if disk.exists(&partial)? {
        disk.remove(&partial)?;
    }
    let file = disk.create_new(&partial)?;
    file.write_all_at(contents, 0)?;
    file.sync_data()?;
    disk.rename(&partial, path)?;
    disk.sync_dir(path.parent().unwrap_or(Path::new(".")))
}

/// Creates `dir` and its missing parents on the real file system, with mode 0700. Existing directories keep their mode.
///
/// # Errors
/// On an I/O error.
pub fn create_private_dirs(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

/// The real file system. New files and directories are accessible only to their owner.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

impl Disk for RealDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        if dir.is_dir() {
            return Ok(());
        }
        // Sync only the parents of new directories. Higher ancestors are already durable, and may not be readable.
        let is_new = |parent: &Path| !parent.as_os_str().is_empty() && !parent.is_dir();
        let parents: Vec<&Path> = dir.ancestors().take_while(|ancestor| is_new(ancestor)).filter_map(Path::parent).collect();
        create_private_dirs(dir)?;
        parents
            .into_iter()
            .try_for_each(|parent| self.sync_dir(if parent.as_os_str().is_empty() { Path::new(".") } else { parent }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = std::fs::read_dir(dir)?
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .collect::<io::Result<Vec<_>>>()?;
        names.sort_unstable();
        Ok(names)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(OpenOptions::new().read(true).write(true).open(path)?))
    }

    fn open_read_only(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(OpenOptions::new().read(true).open(path)?))
    }

    fn create_new(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(path)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all()
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        path.try_exists()
    }
}

impl DiskFile for File {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut read = 0;
        while read < bytes.len() {
            match std::os::unix::fs::FileExt::read_at(self, &mut bytes[read..], offset + read as u64) {
                Ok(0) => break,
                Ok(count) => read += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(read)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        std::os::unix::fs::FileExt::write_all_at(self, bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        File::sync_data(self)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        File::set_len(self, len)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;
    use std::os::unix::process::CommandExt;

    #[test]
    fn corruption_errors_are_disk_failures_and_a_full_disk_is_not() {
        // EIO, EBADMSG, EUCLEAN; ENOENT, EMFILE, ENOSPC.
        for (code, is_failure) in [(5, true), (74, true), (117, true), (2, false), (24, false), (28, false)] {
            assert_eq!(is_disk_failure(&io::Error::from_raw_os_error(code)), is_failure, "{code}");
        }
    }

    #[test]
    fn what_is_created_is_open_to_its_owner_alone_and_what_was_there_is_left_as_it_is() {
        let top = tempfile::tempdir().unwrap();
        let old = top.path().join("old");
        let new = top.path().join("old/a/b");
        let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
        std::fs::create_dir(&old).unwrap();
        std::fs::set_permissions(&old, std::fs::Permissions::from_mode(0o755)).unwrap();
        RealDisk.create_dir_all(&new).unwrap();
        replace(&RealDisk, &new.join("file"), b"x").unwrap();
        assert_eq!([mode(&old), mode(&old.join("a")), mode(&new), mode(&new.join("file"))], [0o755, 0o700, 0o700, 0o600]);
    }

    #[test]
    fn a_parent_that_may_only_be_walked_through_holds_new_directories_all_the_same() {
        const OWN: &str = "HOLDFAST_TEST_OWN_DIRECTORY";
        if let Some(own) = std::env::var_os(OWN) {
            return RealDisk.create_dir_all(&Path::new(&own).join("a/b")).unwrap();
        }
        let top = tempfile::tempdir().unwrap();
        let closed = top.path().join("closed");
        let own = top.path().join("closed/own");
        let program = top.path().join("program");
        let set_mode = |path: &Path, mode| std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
        std::fs::create_dir_all(&own).unwrap();
        std::fs::copy(std::env::current_exe().unwrap(), &program).unwrap();
        set_mode(top.path(), 0o755);
        set_mode(&closed, 0o311);
        let mut again = std::process::Command::new(&program);
        again.args(["a_parent_that_may_only_be_walked_through"]).env(OWN, &own);
        if File::open(&closed).is_ok() {
            // Root reads everything: this program runs once more, as nobody.
            const NOBODY: u32 = 65534;
            std::os::unix::fs::chown(&own, Some(NOBODY), Some(NOBODY)).unwrap();
            again.uid(NOBODY).gid(NOBODY);
        }
        let output = again.output().unwrap();
        set_mode(&closed, 0o755);
        assert!(output.status.success() && own.join("a/b").is_dir(), "{}", String::from_utf8_lossy(&output.stdout));
    }
}
