//! Scans files and directories.

use std::{
    collections::HashSet,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use crate::{content::Worker, git, glob::Globs, limits::STREAM_BYTES, report::Report, workers::Job};

/// The name of standard input, in arguments and in reports.
const STDIN: &str = "-";

pub(crate) fn scan(job: &Job<'_>, roots: &[PathBuf], excluded: &Globs, include_ignored: bool) -> Report {
    let (mut report, mut files) = (Report::default(), Vec::new());
    for root in roots {
        let mut found = Vec::new();
        if excluded.matches(&shown(root)) {
            report.omit(&shown(root), "excluded");
        } else if root != Path::new(STDIN) && root.is_dir() {
            let ignored = if include_ignored { HashSet::new() } else { ignored_directories(root) };
            walk(root, excluded, &ignored, &mut found, &mut report);
        } else {
            found.push(root.clone());
        }
        let outside_project = outside_project(root);
        files.extend(found.into_iter().map(|path| (path.into_os_string(), outside_project)));
    }
    files.sort_unstable();
    files.dedup_by(|one, other| one.0 == other.0);
    let workers = job.run(&files, |worker: &mut Worker, (path, outside_project), _| {
        worker.outside_project = *outside_project;
        scan_file(job, worker, Path::new(path));
    });
    workers.into_iter().for_each(|worker| report.merge(worker.report));
    report
}

/// How many bytes at the start of the paths below `root` name directories above the project. Without a repository, `root` is the project.
fn outside_project(root: &Path) -> usize {
    let within =
        git::repository_root(root).and_then(|top| Some(root.canonicalize().ok()?.strip_prefix(top).ok()?.as_os_str().len()));
    let within = within.unwrap_or_else(|| root.file_name().filter(|_| !root.is_dir()).map_or(0, |name| name.len()));
    shown(root).trim_end_matches(['.', '/']).len().saturating_sub(within)
}

fn scan_file(job: &Job<'_>, worker: &mut Worker, path: &Path) {
    if path == Path::new(STDIN) {
        return worker.scan(job, STDIN, STREAM_BYTES, &mut io::stdin().lock(), None);
    }
    match File::open(path).and_then(|file| Ok((file.metadata()?, file))) {
        Ok((metadata, file)) if metadata.is_file() => worker.scan(job, &shown(path), metadata.len(), &mut &file, Some(&file)),
        Ok((_, pipe)) => worker.scan(job, &shown(path), STREAM_BYTES, &mut &pipe, None),
        Err(error) => worker.report.fail(&shown(path), error.to_string()),
    }
}

fn walk(root: &Path, excluded: &Globs, ignored: &HashSet<PathBuf>, files: &mut Vec<PathBuf>, report: &mut Report) {
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop() {
        let typed = |entry: io::Result<fs::DirEntry>| entry.and_then(|entry| Ok((entry.path(), entry.file_type()?)));
        let entries = fs::read_dir(&directory).and_then(|entries| entries.map(typed).collect::<io::Result<Vec<_>>>());
        for (path, kind) in entries.inspect_err(|error| report.fail(&shown(&directory), error.to_string())).unwrap_or_default() {
            let name = shown(&path);
            if excluded.matches(&name) || excluded.matches(&shown(path.strip_prefix(root).unwrap_or(&path))) {
                report.omit(&name, "excluded");
            } else if kind.is_file() {
                files.push(path);
            } else if !kind.is_dir() {
                report.omit(&name, if kind.is_symlink() { "symbolic link" } else { "not a regular file" });
            } else if path.ends_with(".git") {
                // A remote's URL may hold a password.
                files.extend(Some(path.join("config")).filter(|config| config.is_file()));
                report.omit(&name, "Git objects; use --history");
            } else if ignored.contains(&path) {
                report.omit(&name, "directory ignored by Git; use --include-ignored");
            } else {
                directories.push(path);
            }
        }
    }
}

/// Directories that an ignore pattern names and that hold no tracked file. If git fails, nothing is left out.
fn ignored_directories(root: &Path) -> HashSet<PathBuf> {
    let list = || {
        git::repository_root(root)?;
        let all =
            git::output(root, &["ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"], &[]).ok()?;
        // That list also has directories whose files merely happen to be ignored, such as one with only `.env` in it.
        let directories = all.split(|byte| *byte == 0).filter_map(|path| path.strip_suffix(b"/")).filter(|path| *path != b".");
        let directories = Some(directories.collect::<Vec<_>>().join(&0)).filter(|list| !list.is_empty())?;
        git::output(root, &["check-ignore", "-z", "--stdin"], &directories).ok()
    };
    String::from_utf8_lossy(&list().unwrap_or_default()).split_terminator('\0').map(|path| root.join(path)).collect()
}

fn shown(path: &Path) -> String {
    let text = path.to_string_lossy();
    text.strip_prefix("./").filter(|rest| !rest.is_empty()).unwrap_or(&text).to_owned()
}
