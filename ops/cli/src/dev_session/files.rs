//! Finds and deletes the files that a session wrote, and no others.

use std::{
    collections::{BTreeSet, VecDeque},
    fs,
    path::{Path, PathBuf},
};

use super::store::{no_home, remove};
use crate::{
    delivery::{FileId, FileRecord, write_private},
    exit::Failure,
    output::Output,
    settings::state_home,
};

/// The maximum number of directory entries that one search visits, which takes about a second. The search for a deleted file
/// cannot stop early.
const ENTRIES_MAX: usize = 200_000;
const WARNINGS_FOLDER: &str = "warnings";

/// Updates the paths of files that have moved. Takes out and returns the records of those that are not found.
pub(crate) fn locate(records: &mut Vec<FileRecord>) -> Vec<FileRecord> {
    let mut missing: Vec<_> = records.extract_if(.., |record| FileId::at(&record.path) != Some(record.id)).collect();
    // An editor replaces the file when it saves, and the original may live on as its backup.
    for record in missing.iter().filter(|record| record.matches(&record.path)) {
        if let Some(id) = FileId::at(&record.path).filter(|id| records.iter().all(|known| known.id != *id)) {
            let mut copy = record.clone();
            copy.id = id;
            records.push(copy);
        }
    }
    records.extend(search(&mut missing));
    missing.retain(|record| records.iter().all(|found| found.path != record.path));
    missing
}

/// Deletes the files that still have the written contents. Every file is tried, whatever happens to the others.
pub(super) fn delete(mut records: Vec<FileRecord>, warnings: &mut Vec<String>) -> Vec<Result<PathBuf, Failure>> {
    let missing = locate(&mut records);
    let mut deleted = Vec::new();
    for record in records.into_iter().chain(missing) {
        let path = record.path.display();
        if record.matches(&record.path) {
            deleted.push(remove(&record.path).map(|()| record.path.clone()));
        } else if record.path.symlink_metadata().is_ok() {
            warnings.push(format!("{path} was changed after the session wrote it, so it is kept; remove any secrets from it"));
        } else {
            warnings.push(format!("{path} was not found; if you moved it, delete it yourself"));
        }
    }
    deleted
}

/// Keeps the warnings of an expiry for the user's next command, because the background process has no terminal.
pub(super) fn defer_warnings(accessor: &str, warnings: &[String]) -> Result<(), Failure> {
    if warnings.is_empty() {
        return Ok(());
    }
    write_private(&state_home().ok_or_else(no_home)?.join(WARNINGS_FOLDER).join(accessor), warnings.join("\n").as_bytes())
}

/// Shows each deferred warning once.
pub(crate) fn show_deferred_warnings(out: &Output) {
    for entry in state_home().and_then(|home| fs::read_dir(home.join(WARNINGS_FOLDER)).ok()).into_iter().flatten().flatten() {
        let text = fs::read_to_string(entry.path()).unwrap_or_default();
        text.lines().for_each(|warning| out.warn(warning));
        // An empty file is still being written, so it is kept.
        if !text.is_empty() {
            let _ = fs::remove_file(entry.path());
        }
    }
}

/// Finds moved files by inode, searching outwards from their old directories and the working directory. Follows no symlinks and
/// opens no files.
fn search(missing: &mut Vec<FileRecord>) -> Vec<FileRecord> {
    let old_dirs =
        missing.iter().filter_map(|record| record.path.ancestors().skip(1).find_map(|folder| folder.canonicalize().ok()));
    let mut queue: VecDeque<PathBuf> = old_dirs.chain(std::env::current_dir()).collect();
    let mut visited = BTreeSet::new();
    let mut found = Vec::new();
    let mut entries_left = ENTRIES_MAX;
    while let Some(folder) = queue.pop_front().filter(|_| !missing.is_empty() && entries_left > 0) {
        if !visited.insert(folder.clone()) {
            continue;
        }
        let device = FileId::at(&folder).map(|id| id.device);
        for entry in fs::read_dir(&folder).into_iter().flatten().flatten().take(entries_left) {
            entries_left -= 1;
            let Ok(metadata) = entry.metadata() else { continue };
            let id = FileId::from_metadata(&metadata);
            if metadata.is_dir() && Some(id.device) == device {
                queue.push_back(entry.path());
            }
            for mut record in missing.extract_if(.., |record| record.id == id) {
                record.path = entry.path();
                found.push(record);
            }
        }
        // A rename stays within one file system.
        queue.extend(folder.parent().filter(|parent| FileId::at(parent).map(|id| id.device) == device).map(Path::to_owned));
    }
    found
}
