//! Files that hold secrets: replaced atomically, and never readable by others on the way.

use std::{
    fs::{self, Metadata, Permissions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, fchown},
    path::{Path, PathBuf},
    process::Command,
};

use crate::exit::Failure;

const MODE_DEFAULT: u32 = 0o600;

/// Where a file goes, and who may read it.
pub(crate) struct Destination {
    pub(crate) path: PathBuf,
    mode: u32,
    owner: Option<u32>,
    group: Option<u32>,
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
        let mode = mode.map_or(Ok(MODE_DEFAULT), parse_mode).map_err(invalid)?;
        let owner = owner.map(|name| numeric_id("passwd", "user", name)).transpose().map_err(invalid)?;
        let group = group.map(|name| numeric_id("group", "group", name)).transpose().map_err(invalid)?;
        Ok(Destination { path, mode, owner, group })
    }

    /// Replaces the file unless it is up to date, and returns whether it did. After an error the old file is still there.
    pub(crate) fn write(&self, contents: &[u8]) -> Result<bool, Failure> {
        let what = || format!("cannot write {}", self.path.display());
        match fs::symlink_metadata(&self.path) {
            // A rename would replace the link or the device itself.
            Ok(found) if !found.is_file() => {
                Err(Failure::usage(what(), "it is a folder, a link or a device", "name a regular file, or a new one"))
            }
            Ok(found) if self.fits(&found) && fs::read(&self.path).is_ok_and(|old| old == contents) => Ok(false),
            _ => self.replace(contents).map(|()| true).map_err(|error| Failure::io(what(), &error)),
        }
    }

    fn fits(&self, found: &Metadata) -> bool {
        found.mode() & 0o7777 == self.mode
            && self.owner.is_none_or(|owner| owner == found.uid())
            && self.group.is_none_or(|group| group == found.gid())
    }

    fn replace(&self, contents: &[u8]) -> io::Result<()> {
        let folder = self.path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        fs::create_dir_all(folder)?;
        let mut file = tempfile::Builder::new().prefix(".holdfast-").tempfile_in(folder)?;
        file.write_all(contents)?;
        if self.owner.is_some() || self.group.is_some() {
            // The group first, so that the mode never applies to another one; the owner last, who alone may change the mode after that.
            fchown(file.as_file(), None, self.group)?;
        }
        file.as_file().set_permissions(Permissions::from_mode(self.mode))?;
        if self.owner.is_some() {
            fchown(file.as_file(), self.owner, None)?;
        }
        file.as_file().sync_all()?;
        file.persist(&self.path)?;
        fs::File::open(folder)?.sync_all()
    }
}

/// Writes a file that only this user can read, in a folder that only this user can enter.
pub(crate) fn write_private(path: &Path, contents: &[u8]) -> Result<(), Failure> {
    if let Some(folder) = path.parent() {
        let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(folder);
        created.map_err(|error| Failure::io(format!("cannot create {}", folder.display()), &error))?;
    }
    Destination { path: path.to_owned(), mode: MODE_DEFAULT, owner: None, group: None }.write(contents).map(drop)
}

fn parse_mode(text: &str) -> Result<u32, String> {
    let digits = text.trim().trim_start_matches("0o");
    let mode = u32::from_str_radix(digits, 8).ok().filter(|mode| *mode <= 0o777 && digits.len() >= 3);
    mode.ok_or_else(|| format!("the mode {text:?} is not three octal digits, such as 0640"))
}

/// Looks a name up through `getent`, which knows every source of users that the system has.
fn numeric_id(database: &str, kind: &str, name: &str) -> Result<u32, String> {
    name.parse().or_else(|_| {
        let found = Command::new("getent").args([database, "--", name]).output();
        let found = found.map_err(|error| format!("cannot look up the {kind} {name} with getent ({error}); give its number"))?;
        let id = String::from_utf8_lossy(&found.stdout).split(':').nth(2).and_then(|id| id.parse().ok());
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
    fn a_link_is_neither_followed_nor_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("link");
        std::os::unix::fs::symlink("target", &link).unwrap();
        assert!(Destination::new(link.clone(), None, None, None).unwrap().write(b"x").is_err());
        assert!(link.is_symlink() && !link.exists());
    }
}
