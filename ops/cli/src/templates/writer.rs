//! Writes rendered files. Files with the same hook command are written together, and the command stays pending until it succeeds.
//!
//! File records are stored in `$XDG_STATE_HOME/holdfast/files`. Where that is not writable, as in many containers, they are kept
//! in memory.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use super::{Rendered, Template};
use crate::{
    delivery::{FileRecord, StagedFile, write_private},
    exit::Failure,
    output::Output,
    settings::{Session, state_home},
};

/// With more records than this, those of deleted files are removed.
const RECORDS_PRUNED_ABOVE: usize = 256;

/// Templates with the same command form one group. Each of the others is a group by itself.
pub(crate) fn groups(templates: &[Template]) -> Vec<Vec<&Template>> {
    let mut groups: Vec<Vec<&Template>> = Vec::new();
    for template in templates {
        let shares_command =
            |other: &Template| other.hook.as_ref().zip(template.hook.as_ref()).is_some_and(|(one, other)| one.line == other.line);
        match groups.iter_mut().find(|group| shares_command(group[0])) {
            Some(group) => group.push(template),
            None => groups.push(vec![template]),
        }
    }
    groups
}

/// Writes groups of files and runs their commands.
#[derive(Default)]
pub(crate) struct Writer {
    /// Records that could not be stored, by destination.
    unstored: BTreeMap<PathBuf, FileRecord>,
}

impl Writer {
    /// Writes all files of a group or none, and returns whether any has changed.
    pub(crate) fn write(&mut self, group: &[&Template], rendered: &[Rendered], out: &Output) -> Result<bool, Failure> {
        let mut files = Vec::new();
        for (Template { destination, hook, .. }, rendered) in group.iter().copied().zip(rendered) {
            let previous = self.load(&destination.path);
            let mut file = rendered.stage(destination, previous.as_ref(), out)?;
            file.record.is_command_pending =
                (file.is_change() && hook.is_some()) || previous.is_some_and(|record| record.is_command_pending);
            files.push(file);
        }
        for (template, file) in group.iter().zip(&files) {
            self.save(&template.destination.path, file.record.clone());
        }
        commit_all(group, files, out)
    }

    /// Runs the group's command if one of its files has changed since the command last succeeded.
    pub(crate) async fn run_pending(&mut self, group: &[&Template], settings: &Session) -> Result<(), Failure> {
        let paths = group.iter().map(|template| &template.destination.path);
        let pending: Vec<_> =
            paths.filter_map(|path| Some((path, self.load(path).filter(|record| record.is_command_pending)?))).collect();
        let hook = group.iter().filter_map(|template| template.hook.as_ref()).max_by_key(|hook| hook.timeout);
        let Some(hook) = hook.filter(|_| !pending.is_empty()) else { return Ok(()) };
        if let Err(failure) = hook.run(settings.token()).await {
            return Err(failure.hint(if pending.iter().any(|(path, _)| self.unstored.contains_key(*path)) {
                "the files are up to date; run the command yourself. To have it retried, set XDG_STATE_HOME to a writable folder"
            } else {
                "the files are up to date; correct the cause and try again, which runs the command again"
            }));
        }
        for (path, mut record) in pending {
            record.is_command_pending = false;
            self.save(path, record);
        }
        Ok(())
    }

    fn load(&self, destination: &Path) -> Option<FileRecord> {
        self.unstored.get(destination).cloned().or_else(|| read(&record_file(destination)?))
    }

    fn save(&mut self, destination: &Path, record: FileRecord) {
        match store(destination, &record) {
            Some(()) => self.unstored.remove(destination),
            None => self.unstored.insert(destination.to_owned(), record),
        };
    }
}

/// Moves the changed files into place. If a rename fails, the files that were already replaced get their old contents back.
fn commit_all(group: &[&Template], files: Vec<StagedFile>, out: &Output) -> Result<bool, Failure> {
    let mut replaced = Vec::new();
    for (template, file) in group.iter().zip(files).filter(|(_, file)| file.is_change()) {
        let old = fs::read(&template.destination.path).ok();
        let record = file.record.clone();
        match file.commit() {
            Ok(_) => replaced.push((&template.destination, old, record)),
            Err(failure) => {
                for (destination, old, record) in replaced {
                    old.map(|old| destination.stage(&old, Some(&record))?.commit()).transpose()?;
                }
                return Err(failure);
            }
        }
    }
    replaced.iter().for_each(|(destination, ..)| out.note(&format!("wrote {}", destination.path.display())));
    Ok(!replaced.is_empty())
}

fn record_file(destination: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(destination).ok()?.parent()?.canonicalize().ok()?.join(destination.file_name()?);
    Some(state_home()?.join("files").join(format!("{}.json", blake3::hash(path.as_os_str().as_encoded_bytes()))))
}

fn read(file: &Path) -> Option<FileRecord> {
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

fn store(destination: &Path, record: &FileRecord) -> Option<()> {
    let file = record_file(destination)?;
    if !file.exists() {
        prune(file.parent()?);
    }
    write_private(&file, &serde_json::to_vec(record).ok()?).ok()
}

fn prune(folder: &Path) {
    let entries: Vec<_> = fs::read_dir(folder).into_iter().flatten().flatten().collect();
    if entries.len() <= RECORDS_PRUNED_ABOVE {
        return;
    }
    for entry in entries {
        // The file of a new record may not be in place yet.
        let age = entry.metadata().and_then(|found| found.modified()).ok().and_then(|at| at.elapsed().ok());
        if age.is_some_and(|age| age.as_secs() > 60) && read(&entry.path()).is_none_or(|record| !record.path.exists()) {
            let _ = fs::remove_file(entry.path());
        }
    }
}
