//! Lists files and directories.

use std::{
    collections::{HashMap, HashSet},
    fs, io,
    path::{Path, PathBuf},
};

use crate::{
    git,
    glob::Globs,
    inputs::{Content, Input, Version},
    project,
    report::Report,
};

/// The name of standard input, in arguments and in reports.
const STDIN: &str = "-";

pub(crate) fn list(paths: &[PathBuf], excluded: &Globs, include_ignored: bool, report: &mut Report) -> Vec<Input> {
    let mut inputs = Vec::new();
    let mut ignore_files = HashMap::new();
    let mut seen = HashSet::new();
    let checkouts: Vec<PathBuf> =
        [Path::new(".")].into_iter().chain(paths.first().map(PathBuf::as_path)).filter_map(git::repository_root).collect();
    for path in paths {
        let top = project::root(path);
        let is_directory = path != Path::new(STDIN) && path.is_dir();
        let ignored = ignore_files.entry(top).or_insert_with_key(|top| project::ignored(top, None, report));
        let root = Root::new(path, &checkouts, excluded, ignored);
        let files = if root.excludes(path) {
            report.omit(&shown(path), "excluded");
            continue;
        } else if is_directory {
            root.walk(&if include_ignored { HashSet::new() } else { ignored_directories(path) }, report)
        } else {
            vec![path.clone()]
        };
        inputs.extend(files.into_iter().filter(|file| seen.insert(file.as_os_str().to_owned())).map(|file| root.input(file)));
    }
    inputs
}

/// A path that the user named.
struct Root<'a> {
    path: &'a Path,
    /// Its path from the top of its repository.
    in_repository: Option<PathBuf>,
    /// Its path from the top of the repository that a SARIF file describes. That differs for a submodule.
    in_checkout: Option<PathBuf>,
    excluded: &'a Globs,
    ignored: &'a Globs,
}

impl<'a> Root<'a> {
    fn new(path: &'a Path, checkouts: &[PathBuf], excluded: &'a Globs, ignored: &'a Globs) -> Root<'a> {
        let absolute = match (path.parent(), path.file_name()) {
            _ if path == Path::new(STDIN) => None,
            // A link to a file is judged by its own name.
            (Some(parent), Some(name)) if !path.is_dir() => {
                Path::new(".").join(parent).canonicalize().ok().map(|parent| parent.join(name))
            }
            _ => path.canonicalize().ok(),
        };
        let below = |top: &PathBuf| Some(absolute.as_ref()?.strip_prefix(top).ok()?.to_owned());
        let in_repository = git::repository_root(path).as_ref().and_then(below);
        let in_checkout = checkouts.iter().find_map(below);
        Root { path, in_repository, in_checkout, excluded, ignored }
    }

    fn input(&self, file: PathBuf) -> Input {
        let path = self.project_path(&file);
        let display_path = Some(shown(&file));
        let repository_path = self.in_checkout.as_ref().map(|base| self.rebased(base, &file));
        let content = if file == Path::new(STDIN) { Content::Stdin } else { Content::File(file) };
        Input { version: Version { path, content }, display_path, repository_path, commit: None, parents: Vec::new() }
    }

    /// Without a repository, the named directory is the project: those above it say nothing about a file.
    fn project_path(&self, file: &Path) -> String {
        match (&self.in_repository, file.file_name()) {
            (Some(base), _) => self.rebased(base, file),
            (None, Some(name)) if file == self.path && !file.is_dir() => shown(Path::new(name)),
            (None, _) => self.rebased(Path::new(""), file),
        }
    }

    fn rebased(&self, base: &Path, file: &Path) -> String {
        base.join(file.strip_prefix(self.path).unwrap_or(file)).to_string_lossy().trim_end_matches('/').to_owned()
    }

    fn excludes(&self, file: &Path) -> bool {
        if self.excluded.is_empty() && self.ignored.is_empty() {
            return false;
        }
        let name = shown(file);
        let project_path = self.project_path(file);
        // `--exclude build` must not match all of a repository that is checked out below `/build`.
        let is_named = if self.in_repository.is_some() && file.is_absolute() {
            self.excluded.matches_anchored(&name) || self.excluded.matches(&project_path)
        } else {
            self.excluded.matches(&name)
        };
        let is_below = file != self.path && self.excluded.matches(&self.rebased(Path::new(""), file));
        is_named || is_below || self.ignored.matches(&project_path)
    }

    fn walk(&self, ignored_by_git: &HashSet<PathBuf>, report: &mut Report) -> Vec<PathBuf> {
        let mut directories = vec![self.path.to_owned()];
        let mut files = Vec::new();
        while let Some(directory) = directories.pop() {
            let typed = |entry: io::Result<fs::DirEntry>| entry.and_then(|entry| Ok((entry.path(), entry.file_type()?)));
            let entries = fs::read_dir(&directory).and_then(|entries| entries.map(typed).collect::<io::Result<Vec<_>>>());
            for (path, kind) in
                entries.inspect_err(|error| report.fail(&shown(&directory), error.to_string())).unwrap_or_default()
            {
                if self.excludes(&path) {
                    report.omit(&shown(&path), "excluded");
                } else if kind.is_file() {
                    files.push(path);
                } else if !kind.is_dir() {
                    report.omit(&shown(&path), if kind.is_symlink() { "symbolic link" } else { "not a regular file" });
                } else if path.ends_with(".git") {
                    // A remote's URL may hold a password.
                    files.extend(Some(path.join("config")).filter(|config| config.is_file()));
                    report.omit(&shown(&path), "Git objects; use --history");
                } else if ignored_by_git.contains(&path) {
                    report.omit(&shown(&path), "directory ignored by Git; use --include-ignored");
                } else if path.ends_with("objects") && git::is_git_directory(&directory) {
                    report
                        .fail(&shown(&path), "a bare Git repository has no files to read; scan it with --history, or exclude it");
                } else {
                    directories.push(path);
                }
            }
        }
        files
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
