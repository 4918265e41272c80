//! Checks file ownership. Files that root copied or restored may be unreadable for the node's user.

use super::Finding;
use node_core::config::Config;
use node_services::health::file_permissions;
use rustix::fs::{Access, access};
use rustix::io::Errno;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Deep enough for the directories that operators restore by hand: `data/wal`, `data/state/production`.
const DEPTH: u32 = 2;
/// Maximum number of files named in the message.
const LISTED_MAX: usize = 4;

/// The user for whom access is checked.
#[derive(Clone, Copy)]
enum User {
    /// The user who runs this program.
    Current,
    /// The uid that owns the data. Used when root, who can read everything, runs the check.
    Owner(u32),
}

/// The node's user, or `None` if unknown: a root-owned volume may grant access through its group.
fn node_user(data: &Path) -> Option<User> {
    if !rustix::process::geteuid().is_root() {
        return Some(User::Current);
    }
    data.metadata().ok().map(|metadata| metadata.uid()).filter(|owner| *owner != 0).map(User::Owner)
}

/// Whether the node's user can read its files.
pub(super) fn check_files(config: &Config) -> Finding {
    let data = &config.node.data;
    let Some(user) = node_user(data) else { return Finding::good("owner", "the data belongs to root") };
    let files = file_permissions::private_paths(config);
    let folders = files.iter().filter(|file| *file != data).filter_map(|file| file.parent()).map(Path::to_owned);
    let mut unreadable: Vec<PathBuf> = folders.chain(files.iter().cloned()).filter(|path| is_unreadable(path, user)).collect();
    find_unreadable(data, user, DEPTH, &mut unreadable);
    unreadable.sort();
    unreadable.dedup();
    if unreadable.is_empty() {
        return Finding::good("owner", "the node's user can read its files");
    }
    let listed: Vec<String> = unreadable.iter().take(LISTED_MAX).map(|path| path.display().to_string()).collect();
    let more = unreadable.len() - listed.len();
    let listed = listed.join(" ");
    let more = if more == 0 { String::new() } else { format!(" and {more} more") };
    let fix = format!("as root: chown -R --reference={} {listed}", data.display());
    Finding::failed("owner", format!("the node's user cannot read {listed}{more}"), fix)
}

/// Whether the node's user can write files into a directory.
pub(super) fn check_writable(directory: &Path, config: &Config) -> Result<(), String> {
    match node_user(&config.node.data) {
        Some(User::Owner(owner)) => {
            let metadata = directory.metadata().map_err(|error| error.to_string())?;
            let is_writable = metadata.uid() == owner || metadata.mode() & 0o022 != 0;
            if is_writable { Ok(()) } else { Err("it belongs to another user".to_owned()) }
        }
        _ => tempfile::tempfile_in(directory).map(drop).map_err(|error| error.to_string()),
    }
}

fn is_unreadable(path: &Path, user: User) -> bool {
    match user {
        User::Current => access(path, Access::READ_OK) == Err(Errno::ACCESS),
        User::Owner(owner) => path.metadata().is_ok_and(|metadata| metadata.uid() != owner && metadata.mode() & 0o044 == 0),
    }
}

fn find_unreadable(directory: &Path, user: User, depth: u32, unreadable: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).into_iter().flatten().filter_map(Result::ok) {
        let path = entry.path();
        // This directory always belongs to root.
        if entry.file_name() == "lost+found" {
            continue;
        }
        if is_unreadable(&path, user) {
            unreadable.push(path);
        } else if depth > 0 && path.is_dir() {
            find_unreadable(&path, user, depth - 1, unreadable);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn inaccessible_files_of_another_owner_are_found() {
        let top = tempfile::tempdir().unwrap();
        let own = top.path().metadata().unwrap().uid();
        let file = top.path().join("wal/1.seg");
        for folder in ["wal", "lost+found"] {
            std::fs::create_dir(top.path().join(folder)).unwrap();
            std::fs::set_permissions(top.path().join(folder), std::fs::Permissions::from_mode(0o755)).unwrap();
        }
        std::fs::write(&file, "x").unwrap();
        let found = |mode, user| {
            std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).unwrap();
            let mut closed = Vec::new();
            find_unreadable(top.path(), User::Owner(user), DEPTH, &mut closed);
            closed
        };
        assert_eq!(found(0o600, own + 1), std::slice::from_ref(&file));
        assert!(found(0o600, own).is_empty() && found(0o640, own + 1).is_empty());
        std::fs::set_permissions(top.path().join("lost+found"), std::fs::Permissions::from_mode(0o700)).unwrap();
        assert!(found(0o644, own + 1).is_empty(), "a volume's own folder counts for nothing");
    }
}
