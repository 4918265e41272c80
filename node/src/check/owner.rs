//! Whose the node's files are. What root copied or restored may be closed to the user who runs the node.

use super::Finding;
use node_core::config::Config;
use node_services::health::file_permissions;
use rustix::fs::{Access, access};
use rustix::io::Errno;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Folders below the data directory that people put back by hand: `data/wal`, `data/state/production`.
const DEPTH: u32 = 2;
/// So many files are named.
const NAMED_MAX: usize = 4;

/// Who is to use the files.
#[derive(Clone, Copy)]
enum User {
    /// The user who runs this program.
    Own,
    /// This one, who owns the data: root runs this program, and may read everything.
    Other(u32),
}

/// The node's user; none where nobody can tell. A volume that belongs to root is opened to others by its group.
fn user(data: &Path) -> Option<User> {
    if !rustix::process::geteuid().is_root() {
        return Some(User::Own);
    }
    data.metadata().ok().map(|found| found.uid()).filter(|owner| *owner != 0).map(User::Other)
}

/// Whether the node's user can read its files.
pub(super) fn files(config: &Config) -> Finding {
    let data = &config.node.data;
    let Some(user) = user(data) else { return Finding::good("owner", "the data belongs to root") };
    let files = file_permissions::private_paths(config);
    let folders = files.iter().filter(|file| *file != data).filter_map(|file| file.parent()).map(Path::to_owned);
    let mut closed: Vec<PathBuf> = folders.chain(files.iter().cloned()).filter(|path| is_closed(path, user)).collect();
    add_closed(data, user, DEPTH, &mut closed);
    closed.sort();
    closed.dedup();
    if closed.is_empty() {
        return Finding::good("owner", "the node's user can read its files");
    }
    let named: Vec<String> = closed.iter().take(NAMED_MAX).map(|path| path.display().to_string()).collect();
    let (more, named) = (closed.len() - named.len(), named.join(" "));
    let more = if more == 0 { String::new() } else { format!(" and {more} more") };
    let mend = format!("as root: chown -R --reference={} {named}", data.display());
    Finding::wrong("owner", format!("the node's user cannot read {named}{more}"), mend)
}

/// Whether the node's user can write files into a directory.
pub(super) fn may_write(directory: &Path, config: &Config) -> Result<(), String> {
    match user(&config.node.data) {
        Some(User::Other(owner)) => {
            let found = directory.metadata().map_err(|error| error.to_string())?;
            let is_open = found.uid() == owner || found.mode() & 0o022 != 0;
            if is_open { Ok(()) } else { Err("it belongs to another user".to_owned()) }
        }
        _ => tempfile::tempfile_in(directory).map(drop).map_err(|error| error.to_string()),
    }
}

fn is_closed(path: &Path, user: User) -> bool {
    match user {
        User::Own => access(path, Access::READ_OK) == Err(Errno::ACCESS),
        User::Other(owner) => path.metadata().is_ok_and(|found| found.uid() != owner && found.mode() & 0o044 == 0),
    }
}

fn add_closed(directory: &Path, user: User, depth: u32, closed: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).into_iter().flatten().filter_map(Result::ok) {
        let path = entry.path();
        // A volume's own folder is always root's.
        if entry.file_name() == "lost+found" {
            continue;
        }
        if is_closed(&path, user) {
            closed.push(path);
        } else if depth > 0 && path.is_dir() {
            add_closed(&path, user, depth - 1, closed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn what_belongs_to_somebody_else_and_is_open_to_nobody_is_found() {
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
            add_closed(top.path(), User::Other(user), DEPTH, &mut closed);
            closed
        };
        assert_eq!(found(0o600, own + 1), std::slice::from_ref(&file));
        assert!(found(0o600, own).is_empty() && found(0o640, own + 1).is_empty());
        std::fs::set_permissions(top.path().join("lost+found"), std::fs::Permissions::from_mode(0o700)).unwrap();
        assert!(found(0o644, own + 1).is_empty(), "a volume's own folder counts for nothing");
    }
}
