//! Scans Git objects: the whole history, a range of commits, or the index.
//!
//! It reads blobs rather than patches, so merges, binary files and `-diff` attributes hide nothing, and each blob is read once.

use std::{
    collections::{HashMap, HashSet},
    path::Path,
};

use crate::{
    content::Worker,
    error::Error,
    git::{self, ObjectReader},
    glob::Globs,
    report::{Finding, Report},
    workers::Job,
};

/// The path of findings in a commit's message.
const MESSAGE_PATH: &str = "(commit message)";
const SUBMODULE_MODE: &str = "160000";

/// Which objects to scan.
#[derive(Clone, Copy)]
pub(crate) enum Selection<'a> {
    All,
    Range(&'a str),
    Staged,
}

/// An object that a commit, or the index, puts at a path.
struct Change<'a> {
    commit: Option<&'a str>,
    path: &'a str,
    object: &'a str,
    /// The header of git's raw format, which also names the objects that were there before.
    header: &'a str,
}

impl<'a> Change<'a> {
    fn previous(&self) -> impl Iterator<Item = &'a str> {
        let parents = self.header.bytes().take_while(|byte| *byte == b':').count();
        self.header.split(' ').skip(parents + 1).take(parents).filter(|id| !is_null(id))
    }
}

pub(crate) fn scan(job: &Job<'_>, repository: &Path, selection: Selection<'_>, excluded: &Globs) -> Report {
    let (mut report, name) = (Report::default(), repository.to_string_lossy());
    let raw = raw_changes(repository, selection, &mut report).inspect_err(|error| report.fail(&name, error.to_string()));
    let raw = raw.unwrap_or_default();
    let raw = String::from_utf8_lossy(&raw);
    let mut changes = parse(&raw, &mut report);
    changes.extract_if(.., |change| excluded.matches(change.path)).for_each(|change| report.omit(change.path, "excluded"));
    let found = scan_objects(job, repository, changes.iter().map(|change| (change.path, change.object)), &mut report);
    changes.retain(|change| found.contains_key(change.object));
    // Only what is added is judged, so that a commit may edit or move a file with an old secret, or remove one of two.
    let is_incremental = !matches!(selection, Selection::All);
    let previous = changes.iter().filter(|_| is_incremental).flat_map(|change| change.previous().map(|id| (change.path, id)));
    let known = scan_objects(job, repository, previous, &mut Report::default());
    let mut reported = HashSet::new();
    for change in &changes {
        let old = change.previous().filter_map(|id| known.get(id)).flatten();
        let old: HashSet<(&str, &str)> = old.map(|finding| (finding.path.as_str(), finding.fingerprint.as_str())).collect();
        let added =
            found[change.object].iter().filter(|finding| !old.contains(&(finding.path.as_str(), finding.fingerprint.as_str())));
        for finding in added {
            let path = format!("{}{}", change.path, finding.path);
            if reported.insert((path.clone(), &finding.fingerprint)) {
                let (commit, blob) = (change.commit.map(str::to_owned), Some(change.object.to_owned()));
                report.findings.push(Finding { path, commit, blob, ..finding.clone() });
            }
        }
    }
    report
}

/// The changes in git's raw format, oldest first. For a merge, they are the files that differ from all its parents.
fn raw_changes(repository: &Path, selection: Selection<'_>, report: &mut Report) -> Result<Vec<u8>, Error> {
    let is_shallow = git::line(repository, &["rev-parse", "--is-shallow-repository"])? == "true";
    let (revisions, renames) = match selection {
        Selection::Staged => {
            let flags = ["diff", "--cached", "--raw", "-z", "--no-abbrev", "--no-relative", "--no-color", "--find-renames"];
            return git::output(repository, &flags, &[]);
        }
        Selection::All => ("--all", "--no-renames"),
        Selection::Range(range) => (range, "--find-renames"),
    };
    // A range that starts with a dash must not be taken for an option.
    let guard = if matches!(selection, Selection::All) { "--date-order" } else { "--end-of-options" };
    let commits = git::output(repository, &["rev-list", "--reverse", "--date-order", guard, revisions, "--"], &[])?;
    if is_shallow {
        let roots = git::output(repository, &["rev-list", "--max-parents=0", guard, revisions, "--"], &[])?;
        if !roots.is_empty() {
            report.fail(
                &repository.to_string_lossy(),
                "the clone is shallow, so older commits are missing; run `git fetch --unshallow`",
            );
        }
    }
    git::output(
        repository,
        &["diff-tree", "--stdin", "--always", "--root", "-r", "-c", "--raw", "-z", "--no-abbrev", renames],
        &commits,
    )
}

fn parse<'a>(raw: &'a str, report: &mut Report) -> Vec<Change<'a>> {
    let (mut changes, mut commit, mut fields) = (Vec::new(), None, raw.split_terminator('\0'));
    while let Some(header) = fields.next() {
        let parents = header.bytes().take_while(|byte| *byte == b':').count();
        if parents == 0 {
            commit = Some(header);
            changes.push(Change { commit, path: MESSAGE_PATH, object: header, header: "" });
            continue;
        }
        let columns: Vec<&str> = header.split(' ').collect();
        let is_moved = parents == 1 && columns.last().is_some_and(|status| status.starts_with(['R', 'C']));
        let (Some(path), Some(object)) = (fields.nth(usize::from(is_moved)), columns.get(2 * parents + 1)) else { break };
        if columns[parents] == SUBMODULE_MODE {
            report.omit(path, "submodule; scan it on its own");
        } else if !is_null(object) {
            changes.push(Change { commit, path, object, header });
        }
    }
    changes
}

fn is_null(id: &str) -> bool {
    id.bytes().all(|byte| byte == b'0')
}

#[derive(Default)]
struct ObjectWorker<'a> {
    worker: Worker,
    reader: Option<ObjectReader>,
    found: Vec<(&'a str, Vec<Finding>)>,
}

/// The findings of each object that has any. Their paths hold only the part within an archive.
fn scan_objects<'a>(
    job: &Job<'_>,
    repository: &Path,
    objects: impl Iterator<Item = (&'a str, &'a str)>,
    report: &mut Report,
) -> HashMap<&'a str, Vec<Finding>> {
    let mut seen = HashSet::new();
    let mut objects: Vec<(&str, &str)> = objects.filter(|(_, id)| seen.insert(*id)).collect();
    // Versions of one file are deltas of each other, so this order finds their bases in git's cache.
    objects.reverse();
    objects.sort_by_key(|(path, _)| *path);
    let states = job.run(&objects, |state: &mut ObjectWorker<'a>, &(path, id), following| {
        let reader = state.reader.take().map_or_else(|| ObjectReader::start(repository), Ok);
        let read = reader.and_then(|mut reader| {
            let following = following.iter().map(|(_, id)| *id);
            reader.read(id, following, |size, content| state.worker.scan(job, path, size, content, None)).map(|()| reader)
        });
        state.reader = read.inspect_err(|error| state.worker.report.fail(path, error.to_string())).ok();
        let mut findings = std::mem::take(&mut state.worker.report.findings);
        findings.iter_mut().for_each(|finding| finding.path.replace_range(..path.len(), ""));
        state.found.extend((!findings.is_empty()).then_some((id, findings)));
    });
    let mut found = HashMap::new();
    for state in states {
        report.merge(state.worker.report);
        found.extend(state.found);
    }
    found
}
