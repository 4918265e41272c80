//! Writes files that contain secrets: atomically, without exposing them to other users, and out of Git's reach.

mod record;
mod reserved;

use std::{
    fs::{self, File, Metadata, Permissions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, fchown},
    path::{Path, PathBuf},
};

use proto_file::{MODE_PRIVATE, exclude_from_git};
use tempfile::NamedTempFile;

pub(crate) use self::record::{FileId, FileRecord, FolderContents};
pub(crate) use self::reserved::ReservedFile;
use crate::{
    exit::Failure,
    platform,
    xdg::{cache_home, state_home},
};

/// Sticky, or writable by everyone.
const SHARED_FOLDER_BITS: u32 = 0o1002;

/// Where a file goes, and who may read it.
pub(crate) struct Destination {
    pub(crate) path: PathBuf,
    mode: Option<u32>,
    owner: Option<u32>,
    group: Option<u32>,
    holds_secret: bool,
}

impl Destination {
    /// `mode` is octal. `owner` and `group` are names or numbers.
    pub(crate) fn new(
        path: PathBuf,
        mode: Option<&str>,
        owner: Option<&str>,
        group: Option<&str>,
    ) -> Result<Destination, Failure> {
        let invalid = |why: String| Failure::usage(format!("cannot write {}", path.display()), why, "correct that setting");
        let mode = mode.map(parse_mode).transpose().map_err(invalid)?;
        let owner = owner.map(|name| numeric_id("user", name)).transpose().map_err(invalid)?;
        let group = group.map(|name| numeric_id("group", name)).transpose().map_err(invalid)?;
        Ok(Destination { path, mode, owner, group, holds_secret: true })
    }

    /// A file without a secret, such as a certificate, which may be committed.
    pub(crate) fn without_secret(path: PathBuf, mode: u32) -> Destination {
        Destination { path, mode: Some(mode), owner: None, group: None, holds_secret: false }
    }

    /// Replaces the file unless it is up to date, and returns whether it did. After an error the old file is still there.
    pub(crate) fn write(&self, contents: &[u8]) -> Result<bool, Failure> {
        self.stage(contents, None)?.commit()
    }

    /// Does everything but the final rename. `previous` is the record of the last write to this path.
    pub(crate) fn stage(&self, contents: &[u8], previous: Option<&FileRecord>) -> Result<StagedFile, Failure> {
        let what = || format!("cannot write {}", self.path.display());
        let found = fs::symlink_metadata(&self.path).ok();
        // A rename would replace the link or the device itself.
        if found.as_ref().is_some_and(|found| !found.is_file()) {
            return Err(Failure::usage(what(), "it is a folder, a link or a device", "name a regular file, or a new one"));
        }
        self.stage_over(found.as_ref(), contents, previous).map_err(|error| Failure::io(what(), &error))
    }

    fn stage_over(&self, found: Option<&Metadata>, contents: &[u8], previous: Option<&FileRecord>) -> io::Result<StagedFile> {
        let folder = parent_dir(&self.path);
        fs::create_dir_all(folder)?;
        if self.holds_secret {
            exclude_from_git(&self.path)?;
        }
        let own = found.zip(previous).filter(|(found, record)| FileId::from_metadata(found) == record.id);
        // A later `chmod` of a written file stays in effect, except for what it grants to everyone.
        let kept_mode = own.filter(|(_, record)| !record.has_configured_mode).map(|(found, _)| found.mode() & 0o770);
        let mode = self.mode.or(kept_mode).unwrap_or(MODE_PRIVATE);
        let record_of = |metadata: &Metadata| FileRecord::new(&self.path, metadata, contents, self.mode.is_some());
        if let Some(found) = found.filter(|found| self.has_access_settings(found, mode) && self.contains(contents)) {
            return Ok(StagedFile { file: None, record: record_of(found), warnings: Vec::new() });
        }
        // In a folder such as /tmp, another user could create the file first in order to be given the secret.
        let is_shared = fs::metadata(folder)?.mode() & SHARED_FOLDER_BITS != 0;
        let mut file = tempfile::Builder::new().prefix(".holdfast-").tempfile_in(folder)?;
        file.write_all(contents)?;
        self.set_access(file.as_file(), mode, found.filter(|_| own.is_some() || !is_shared))?;
        file.as_file().sync_all()?;
        let record = record_of(&file.as_file().metadata()?);

        let path = self.path.display();
        let (user, group) = record.owner;
        let mut warnings = Vec::new();
        if let Some((old_user, old_group)) = found.map(|found| (found.uid(), found.gid())).or(previous.map(|record| record.owner))
            && (self.owner.unwrap_or(old_user), self.group.unwrap_or(old_group)) != record.owner
        {
            warnings.push(format!("the owner of {path} changes from {old_user}:{old_group} to {user}:{group}"));
        }
        if let Some(old) = found.map(|found| found.mode() & 0o777).filter(|old| self.mode.is_none() && *old != mode) {
            warnings.push(format!("the mode of {path} changes from {old:04o} to {mode:04o}; set a mode to choose another"));
        }
        Ok(StagedFile { file: Some(file), record, warnings })
    }

    pub(crate) fn contains(&self, contents: &[u8]) -> bool {
        fs::read(&self.path).is_ok_and(|old| old == contents)
    }

    fn has_access_settings(&self, found: &Metadata, mode: u32) -> bool {
        found.mode() & 0o7777 == mode
            && self.owner.is_none_or(|owner| owner == found.uid())
            && self.group.is_none_or(|group| group == found.gid())
    }

    /// Sets the mode and ownership. An owner or group that is not configured is copied from `old`, if this user may set it.
    fn set_access(&self, file: &File, mode: u32, old: Option<&Metadata>) -> io::Result<()> {
        // Set the group first, so that the mode never applies to another group, and the owner last, because only the owner may
        // change the mode.
        let chgrp_result = fchown(file, None, self.group.or(old.map(Metadata::gid)));
        self.group.map_or(Ok(()), |_| chgrp_result)?;
        file.set_permissions(Permissions::from_mode(mode))?;
        let chown_result = fchown(file, self.owner.or(old.map(Metadata::uid)), None);
        self.owner.map_or(Ok(()), |_| chown_result)
    }
}

/// A complete new file beside its destination. Dropping it leaves the old file in place.
pub(crate) struct StagedFile {
    /// None if the destination is up to date.
    file: Option<NamedTempFile>,
    pub(crate) record: FileRecord,
    pub(crate) warnings: Vec<String>,
}

impl StagedFile {
    pub(crate) fn is_change(&self) -> bool {
        self.file.is_some()
    }

    /// Puts the file in place, and returns whether that changed anything.
    pub(crate) fn commit(self) -> Result<bool, Failure> {
        let (Some(file), path) = (self.file, &self.record.path) else { return Ok(false) };
        let renamed = file.persist(path).map_err(io::Error::from).and_then(|_| File::open(parent_dir(path))?.sync_all());
        renamed.map(|()| true).map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))
    }
}

fn parent_dir(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Writes a file that only this user can read, in a folder that only this user can enter.
pub(crate) fn write_private(path: &Path, contents: &[u8]) -> Result<(), Failure> {
    create_private_parent(path)?;
    // A home directory may be a repository. One rule for our folder then replaces one for each of its short-lived files.
    if let Some(home) = [state_home(), cache_home()].into_iter().flatten().find(|home| path.starts_with(home)) {
        exclude_from_git(&home).map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))?;
    }
    Destination { holds_secret: true, ..Destination::without_secret(path.to_owned(), MODE_PRIVATE) }.write(contents).map(drop)
}

/// Like [`write_private`], for settings without a secret, which users may keep in a repository.
pub(crate) fn write_settings(path: &Path, contents: &[u8]) -> Result<(), Failure> {
    create_private_parent(path)?;
    Destination::without_secret(path.to_owned(), MODE_PRIVATE).write(contents).map(drop)
}

fn create_private_parent(path: &Path) -> Result<(), Failure> {
    let folder = parent_dir(path);
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(folder);
    created.map_err(|error| Failure::io(format!("cannot create {}", folder.display()), &error))
}

/// Writes a file that only this user can read, at a path that the user chose. Unlike [`write_private`], it creates no folder and
/// does not keep the old owner. With `overwrite` it also replaces a link or a pipe; without, it fails if the path exists.
pub(crate) fn write_atomically(path: &Path, contents: &[u8], overwrite: bool) -> io::Result<()> {
    // Git must not start to ignore a file that is left as it is.
    if !overwrite && path.symlink_metadata().is_ok() {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    let mut file = NamedTempFile::new_in(parent_dir(path))?;
    exclude_from_git(path)?;
    file.write_all(contents)?;
    file.as_file().sync_all()?;
    let persisted = if overwrite { file.persist(path) } else { file.persist_noclobber(path) };
    persisted.map(drop).map_err(|error| error.error)
}

/// Like [`proto_file::create_new`], with an error that names the file.
pub(crate) fn new_private_file(path: &Path) -> Result<File, Failure> {
    proto_file::create_new(path).map_err(|error| Failure::io(format!("cannot create {}", path.display()), &error))
}

fn parse_mode(text: &str) -> Result<u32, String> {
    let digits = text.trim().trim_start_matches("0o");
    let mode = u32::from_str_radix(digits, 8).ok().filter(|mode| *mode <= 0o777 && digits.len() >= 3);
    mode.ok_or_else(|| format!("the mode {text:?} is not three octal digits, such as 0640"))
}

fn numeric_id(kind: &str, name: &str) -> Result<u32, String> {
    name.parse().or_else(|_| {
        let id = platform::account_id(kind, name)
            .map_err(|error| format!("cannot look up the {kind} {name} ({error}); give its number"))?;
        id.ok_or_else(|| format!("there is no {kind} {name:?} on this machine"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mode_is_octal_however_it_is_written() {
        for text in ["640", "0640", "0o640"] {
            assert_eq!(parse_mode(text), Ok(0o640));
        }
        for text in ["", "6", "rw-r-----", "0680", "4755"] {
            assert!(parse_mode(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_file_is_replaced_only_when_its_contents_or_mode_differ() {
        let folder = tempfile::tempdir().unwrap();
        let file = |mode| Destination::new(folder.path().join("a/b"), Some(mode), None, None).unwrap();
        let written =
            [("600", "1"), ("600", "1"), ("600", "2"), ("440", "2")].map(|(mode, text)| file(mode).write(text.as_bytes()));
        assert_eq!(written.map(Result::unwrap), [true, false, true, true]);
        assert_eq!(fs::read_dir(folder.path().join("a")).unwrap().count(), 1);
    }

    #[test]
    fn a_file_is_written_over_only_when_that_is_asked_for_and_nobody_else_may_read_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(".env");
        write_atomically(&path, b"A=1\n", false).unwrap();
        assert_eq!(write_atomically(&path, b"A=2\n", false).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read_to_string(&path).unwrap(), "A=1\n");
        write_atomically(&path, b"A=2\n", true).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "A=2\n");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_link_is_neither_followed_nor_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("link");
        std::os::unix::fs::symlink("target", &link).unwrap();
        assert!(Destination::new(link.clone(), None, None, None).unwrap().write(b"x").is_err());
        assert!(link.is_symlink() && !link.exists());
    }
}
