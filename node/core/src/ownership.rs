//! Changes the owner of files that root wrote in a data directory to the user who runs the node.

use rustix::fs::{AtFlags, CWD, Dir, FileType, Gid, Mode, OFlags, Uid, chownat, fstat, openat, statat};
use rustix::process::geteuid;
use std::ffi::CStr;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;

/// Recursively changes the owner of everything in `directory` to the directory's owner. Symlinks are not followed, since that
/// user could point one at a file of root's. Does nothing unless run as root.
///
/// # Errors
/// If an entry cannot be read or changed.
pub fn chown_to_owner(directory: &Path) -> io::Result<()> {
    if !geteuid().is_root() {
        return Ok(());
    }
    let opened = openat(CWD, directory, OFlags::DIRECTORY | OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())?;
    let mut stat = fstat(&opened)?;
    if stat.st_uid == 0 {
        // The volume belongs to root, and the service has access through its group. Files are private to their owner, so use the
        // owner of `identity.json`, who runs the node.
        stat = statat(&opened, "identity.json", AtFlags::SYMLINK_NOFOLLOW).unwrap_or(stat);
    }
    if stat.st_uid == 0 { Ok(()) } else { chown_tree(&opened, stat.st_uid, stat.st_gid) }
}

fn chown_tree(directory: &OwnedFd, uid: u32, gid: u32) -> io::Result<()> {
    for entry in Dir::read_from(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        // `lost+found` always belongs to root.
        if matches!(name.to_bytes(), b"." | b".." | b"lost+found") {
            continue;
        }
        match chown_entry(directory, name, uid, gid) {
            // A running node deletes files.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            result => result?,
        }
    }
    Ok(())
}

fn chown_entry(directory: &OwnedFd, name: &CStr, uid: u32, gid: u32) -> io::Result<()> {
    let stat = statat(directory, name, AtFlags::SYMLINK_NOFOLLOW)?;
    if stat.st_uid != uid {
        chownat(directory, name, Some(Uid::from_raw(uid)), Some(Gid::from_raw(gid)), AtFlags::SYMLINK_NOFOLLOW)?;
    }
    if FileType::from_raw_mode(stat.st_mode) == FileType::Directory {
        let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::RDONLY | OFlags::CLOEXEC;
        chown_tree(&openat(directory, name, flags, Mode::empty())?, uid, gid)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{MetadataExt, chown, lchown, symlink};

    #[test]
    fn files_that_root_wrote_are_given_to_the_owner_and_no_link_is_followed() {
        let top = tempfile::tempdir().unwrap();
        let data = top.path().join("data");
        let outside = top.path().join("outside");
        std::fs::create_dir_all(data.join("wal/old")).unwrap();
        std::fs::create_dir(data.join("lost+found")).unwrap();
        std::fs::write(data.join("wal/old/segment"), "x").unwrap();
        std::fs::write(&outside, "x").unwrap();
        symlink(&outside, data.join("link")).unwrap();
        let own = std::fs::metadata(&outside).unwrap().uid();
        // Only root gives files away; others own what they wrote.
        let owner = if own == 0 { 12_345 } else { own };
        chown(&data, Some(owner), None).unwrap();
        lchown(data.join("link"), Some(own), None).unwrap();
        chown_to_owner(&data).unwrap();
        for path in ["wal", "wal/old", "wal/old/segment", "link"] {
            assert_eq!(std::fs::symlink_metadata(data.join(path)).unwrap().uid(), owner, "{path}");
        }
        std::fs::write(data.join("identity.json"), "x").unwrap();
        chown(data.join("identity.json"), Some(owner), None).unwrap();
        chown(&data, Some(own), None).unwrap();
        std::fs::write(data.join("note"), "x").unwrap();
        chown_to_owner(&data).unwrap();
        assert_eq!(std::fs::metadata(data.join("note")).unwrap().uid(), owner, "on a volume that belongs to root");
        for path in [outside, data.join("lost+found")] {
            assert_eq!(std::fs::metadata(&path).unwrap().uid(), own, "{}", path.display());
        }
    }
}
