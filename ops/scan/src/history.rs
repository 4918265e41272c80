//! Lists Git objects: those of the whole history, a range of commits, or the index.
//!
//! It lists blobs rather than patches, so merges, binary files and `-diff` attributes hide nothing.

use std::{collections::HashMap, fs, io, path::Path};

use crate::{
    error::Error,
    git,
    glob::Globs,
    inputs::{Content, Input, Version},
    project,
    report::Report,
};

const COMMIT_MESSAGE_PATH: &str = "(commit message)";
const TAG_MESSAGE_PATH: &str = "(tag message)";
const SUBMODULE_MODE: &str = "160000";
const SYMLINK_MODE: &str = "120000";
const RAW_FORMAT: [&str; 3] = ["--raw", "-z", "--no-abbrev"];

/// Which objects to list.
#[derive(Clone, Copy)]
pub(crate) enum Selection<'a> {
    All,
    Range(&'a str),
    Staged,
}

/// The inputs, oldest first. Those of a merge are the files that differ from all its parents.
pub(crate) fn list(repository: &Path, selection: Selection<'_>, excluded: &Globs, report: &mut Report) -> Vec<Input> {
    let (listed, range) = match selection {
        Selection::All => (all(repository, report), None),
        // A range that starts with a dash must not be taken for an option.
        Selection::Range(range) => (commits(repository, &["--end-of-options", range], "--find-renames", report), Some(range)),
        Selection::Staged => (staged(repository, report), None),
    };
    let mut inputs =
        listed.inspect_err(|error| report.fail(&repository.to_string_lossy(), error.to_string())).unwrap_or_default();
    let ignored = project::ignored(&project::root(repository), range, report);
    let is_excluded = |version: &Version| excluded.matches(&version.path) || ignored.matches(&version.path);
    inputs.extract_if(.., |input| is_excluded(&input.version)).for_each(|input| report.omit(&input.version.path, "excluded"));
    // A secret that moves out of an excluded path has never been reported.
    inputs.iter_mut().for_each(|input| input.parents.retain(|parent| !is_excluded(parent)));
    inputs
}

fn all(repository: &Path, report: &mut Report) -> Result<Vec<Input>, Error> {
    let references = git::line(repository, &["for-each-ref", "--format=%(objectname) %(objecttype) %(*objecttype) %(refname)"])?;
    let mut tags = Vec::new();
    let mut stashes = String::new();
    for line in references.lines() {
        let [id, kind, target_kind, name] = line.split(' ').collect::<Vec<_>>()[..] else { continue };
        tags.extend((kind == "tag").then(|| input(object(TAG_MESSAGE_PATH, id), None, Vec::new())));
        if name == "refs/stash" {
            // The reference names only the newest stash.
            stashes = git::line(repository, &["rev-list", "--walk-reflogs", name, "--"])?;
        } else if [kind, target_kind].iter().any(|kind| ["blob", "tree"].contains(kind)) {
            report.omit(name, "the reference does not point to a commit");
        }
    }
    let revisions: Vec<&str> = stashes.lines().chain(["--all"]).collect();
    let mut inputs = commits(repository, &revisions, "--no-renames", report)?;
    // Every earlier version is an input itself.
    inputs.iter_mut().for_each(|input| input.parents = Vec::new());
    inputs.extend(tags);
    Ok(inputs)
}

fn commits(repository: &Path, revisions: &[&str], renames: &str, report: &mut Report) -> Result<Vec<Input>, Error> {
    let list = |flags: &[&str]| git::output(repository, &[&["rev-list"], flags, revisions, &["--"]].concat(), &[]);
    let commits = list(&["--reverse", "--date-order"])?;
    if git::line(repository, &["rev-parse", "--is-shallow-repository"])? == "true" && !list(&["--max-parents=0"])?.is_empty() {
        report.fail(
            &repository.to_string_lossy(),
            "the clone is shallow, so older commits are missing; run `git fetch --unshallow`",
        );
    }
    let command = ["diff-tree", "--stdin", "--always", "--root", "-r", "-c", "--combined-all-paths", renames];
    Ok(parse(&git::output(repository, &[&command[..], &RAW_FORMAT].concat(), &commits)?, report))
}

/// Compares the index with each parent of the next commit.
fn staged(repository: &Path, report: &mut Report) -> Result<Vec<Input>, Error> {
    let merge_heads =
        match fs::read_to_string(repository.join(git::line(repository, &["rev-parse", "--git-path", "MERGE_HEAD"])?)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(Error(format!("cannot read MERGE_HEAD: {error}")));
            }
            heads => heads.unwrap_or_default(),
        };
    let command = ["diff", "--cached", "--no-relative", "--no-color", "--find-renames"];
    let compare = |parent: &[&str]| git::output(repository, &[&command[..], &RAW_FORMAT, parent].concat(), &[]);
    let mut inputs = parse(&compare(&[])?, report);
    for head in merge_heads.lines() {
        let changes = parse(&compare(&["--end-of-options", head, "--"])?, &mut Report::default());
        let mut changes: HashMap<_, _> = changes.into_iter().map(|change| (change.version.path, change.parents)).collect();
        inputs.retain(|input| changes.contains_key(&input.version.path));
        inputs.iter_mut().for_each(|input| input.parents.extend(changes.remove(&input.version.path).unwrap_or_default()));
    }
    Ok(inputs)
}

/// Reads git's raw format. A header has one colon per parent, the modes, the objects and a status; the paths follow it.
fn parse(raw: &[u8], report: &mut Report) -> Vec<Input> {
    let raw = String::from_utf8_lossy(raw);
    let mut inputs = Vec::new();
    let mut commit = None;
    let mut fields = raw.split_terminator('\0');
    while let Some(header) = fields.next() {
        let parents = header.bytes().take_while(|byte| *byte == b':').count();
        if parents == 0 {
            commit = Some(header);
            inputs.push(input(object(COMMIT_MESSAGE_PATH, header), commit, Vec::new()));
            continue;
        }
        let columns: Vec<&str> = header[parents..].split(' ').collect();
        let Some(status) = columns.get(2 * parents + 2) else { break };
        let (modes, ids) = columns.split_at(parents + 1);
        let has_old_paths = parents > 1 || status.starts_with(['R', 'C']);
        let old_paths: Vec<&str> = fields.by_ref().take(if has_old_paths { parents } else { 0 }).collect();
        let Some(path) = fields.next() else { break };
        let version =
            |side: usize| modes[side].starts_with("100").then(|| object(old_paths.get(side).unwrap_or(&path), ids[side]));
        match modes[parents] {
            _ if *status == "U" => report.fail(path, "the merge conflict is not resolved; resolve it and run `git add`"),
            SUBMODULE_MODE => report.omit(path, "submodule; scan it on its own"),
            SYMLINK_MODE => report.omit(path, "symbolic link"),
            _ => inputs.extend(version(parents).map(|new| input(new, commit, (0..parents).filter_map(version).collect()))),
        }
    }
    inputs
}

fn object(path: &str, id: &str) -> Version {
    Version { path: path.to_owned(), content: Content::Object(id.to_owned()) }
}

fn input(version: Version, commit: Option<&str>, parents: Vec<Version>) -> Input {
    Input { version, display_path: None, repository_path: None, commit: commit.map(str::to_owned), parents }
}
