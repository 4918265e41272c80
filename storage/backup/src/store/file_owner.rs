//! Gives the files that root writes into a cluster's backup directory to the service's user, whatever root's umask is.

use super::Store;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

/// A cluster creates this folder in its location. Directories without it hold an operator's own copies.
const SERVICE_FOLDER: &str = "timelines";
const STICKY: u32 = 0o1000;

impl Store {
    /// Call this after writing `name`. Errors are ignored, because the file is saved, and some file servers allow no change of owner.
    pub(super) async fn chown_to_service(&self, name: &str) {
        let Some(directory) = self.directory.clone() else { return };
        let path = directory.join(name);
        let _ = tokio::task::spawn_blocking(move || chown_path(&directory, &path)).await;
    }
}

/// Changes the owner of `written` and of its folders below `directory`. Both paths are canonical.
fn chown_path(directory: &Path, written: &Path) -> io::Result<()> {
    if written.symlink_metadata()?.uid() != 0 {
        return Ok(());
    }
    let top = directory.metadata()?;
    let folder = directory.join(SERVICE_FOLDER).symlink_metadata()?;
    // In a directory such as /tmp, any user could have created the folder.
    let owner = if folder.uid() == 0 || top.mode() & STICKY != 0 { top } else { folder };
    if owner.uid() == 0 {
        return Ok(());
    }
    for path in written.ancestors().take_while(|path| *path != directory) {
        let file = File::open(path)?;
        let found = file.metadata()?;
        // The service's user could have replaced a part of the path with a link to one of root's files.
        let is_inside = std::fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))? == path;
        if is_inside && found.uid() == 0 && (found.is_dir() || found.nlink() == 1) {
            fchown(&file, Some(owner.uid()), Some(owner.gid()))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{chown, symlink};

    #[tokio::test]
    async fn what_root_writes_into_a_clusters_location_belongs_to_the_service() {
        let home = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        let store = Store::directory(home.path()).unwrap();
        let uid = |name: &str| home.path().join(name).metadata().unwrap().uid();
        let own = uid("");
        // Only root can give files away.
        let service = if own == 0 { 12_345 } else { own };
        chown(home.path(), Some(service), None).unwrap();
        symlink(outside.path(), home.path().join("link")).unwrap();
        for name in ["private", "timelines/a/revoked", "link/file"] {
            store.write_object(name, vec![1]).await.unwrap();
        }
        assert_eq!(["timelines", "timelines/a", "timelines/a/revoked"].map(uid), [service; 3]);
        assert_eq!(["private", "link", "link/file"].map(uid), [own; 3]);

        chown(home.path(), Some(own), None).unwrap();
        store.put_file(&home.path().join("private"), "copy").await.unwrap();
        assert_eq!(uid("copy"), service, "also on a volume that belongs to root");
    }
}
