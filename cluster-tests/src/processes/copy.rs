//! Durable copies of directories.

use std::fs::File;
use std::path::Path;

/// Copies a directory recursively and syncs the copies, so that a later power cut in the test cannot lose them.
///
/// # Panics
/// When something cannot be read or written.
pub fn copy_directory(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("the target can be created");
    for entry in std::fs::read_dir(from).expect("the source can be read") {
        let entry = entry.expect("the source can be read");
        let copy = to.join(entry.file_name());
        if entry.file_type().expect("an entry has a type").is_dir() {
            copy_directory(&entry.path(), &copy);
        } else {
            std::fs::copy(entry.path(), &copy).expect("a file can be copied");
            sync(&copy);
        }
    }
    sync(to);
    to.parent().into_iter().for_each(sync);
}

fn sync(path: &Path) {
    File::open(path).and_then(|file| file.sync_all()).expect("a copy can be synced");
}
