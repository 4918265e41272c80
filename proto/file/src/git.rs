//! Keeps a path out of the Git repository that contains it.

use std::{
    ffi::OsString,
    fmt,
    fs::{self, File},
    io::{self, Write},
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// Git sets these for hooks. They describe the hook's repository, which need not be the one that contains the file.
const REPOSITORY_VARIABLES: [&str; 4] = ["GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE"];

/// Why a secret at some path could be committed. [`exclude_from_git`] returns it inside an [`io::Error`].
#[derive(Debug)]
pub enum Committable {
    /// Git tracks the file, so no rule can exclude it.
    Tracked,
    /// A rule with `!` in a `.gitignore` overrides `info/exclude`.
    Included,
    /// The repository's `info/exclude` cannot be written.
    NotExcluded(io::Error),
}

impl Committable {
    /// What the user can do about it.
    #[must_use]
    pub fn advice(&self) -> &'static str {
        match self {
            Committable::Tracked => "choose another file, or stop tracking this one with `git rm --cached`",
            Committable::Included | Committable::NotExcluded(_) => "choose another file, or add this one to .gitignore",
        }
    }
}

impl fmt::Display for Committable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Committable::Tracked => formatter.write_str("Git tracks the file, so the next commit could contain the secret"),
            Committable::Included => formatter.write_str("a rule with `!` in a .gitignore makes Git include the file"),
            Committable::NotExcluded(error) => {
                write!(formatter, "Git does not ignore the file, and the repository's info/exclude cannot be written: {error}")
            }
        }
    }
}

impl std::error::Error for Committable {}

/// Makes Git ignore a file, or a directory with all its contents. Does nothing outside a working tree. The parent must exist.
///
/// # Errors
/// With a [`Committable`] inside, if Git would still commit it.
pub fn exclude_from_git(path: &Path) -> io::Result<()> {
    let Some(entry) = Entry::locate(path) else { return Ok(()) };
    if !path.is_dir() && entry.is_tracked() {
        return Err(io::Error::other(Committable::Tracked));
    }
    match entry.is_ignored() {
        Some(true) => Ok(()),
        Some(false) => {
            entry.add_rule().map_err(|error| io::Error::other(Committable::NotExcluded(error)))?;
            if entry.is_ignored() == Some(false) { Err(io::Error::other(Committable::Included)) } else { Ok(()) }
        }
        // Git may be installed only outside this container. Like Git, trust no repository of another user: anyone can create
        // /tmp/.git. Whether the rule is needed is unknown, so a read-only repository is no error.
        None => {
            if entry.is_own_repository() {
                let _ = entry.add_rule();
            }
            Ok(())
        }
    }
}

/// Whether Git tracks the file or does not ignore it. False outside a working tree, or if Git is not installed.
#[must_use]
pub fn could_be_committed(path: &Path) -> bool {
    Entry::locate(path).is_some_and(|entry| entry.is_tracked() || entry.is_ignored() == Some(false))
}

/// A path in a working tree.
struct Entry {
    root: PathBuf,
    relative: PathBuf,
}

impl Entry {
    /// Finds the innermost working tree, which may be a submodule or a linked worktree.
    fn locate(path: &Path) -> Option<Entry> {
        let absolute = std::path::absolute(path).ok()?;
        let resolved = if absolute.is_dir() {
            absolute.canonicalize().ok()?
        } else {
            absolute.parent()?.canonicalize().ok()?.join(absolute.file_name()?)
        };
        let root = resolved.ancestors().find(|folder| folder.join(".git").exists())?;
        let relative = resolved.strip_prefix(root).ok()?;
        let is_entry = relative.iter().next().is_some_and(|first| first != ".git");
        is_entry.then(|| Entry { root: root.to_owned(), relative: relative.to_owned() })
    }

    fn is_tracked(&self) -> bool {
        self.ask(&["--literal-pathspecs", "ls-files", "--error-unmatch"]) == Some(true)
    }

    fn is_ignored(&self) -> Option<bool> {
        self.ask(&["check-ignore", "--quiet", "--no-index"])
    }

    /// Runs a Git command that answers with its exit code. `None` if Git is missing, or refuses the repository.
    fn ask(&self, arguments: &[&str]) -> Option<bool> {
        let mut git = Command::new("git");
        // A file system monitor is a program that the repository's settings name.
        git.args(["-c", "core.fsmonitor=false"]).args(arguments).arg("--").arg(Path::new(".").join(&self.relative));
        for name in REPOSITORY_VARIABLES {
            git.env_remove(name);
        }
        let status = git.current_dir(&self.root).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
        status.ok()?.code().filter(|code| *code <= 1).map(|code| code == 0)
    }

    fn is_own_repository(&self) -> bool {
        self.root.join(".git").symlink_metadata().is_ok_and(|found| found.uid() == rustix::process::geteuid().as_raw())
    }

    /// Appends the rule for this path to `info/exclude`, unless it is there.
    fn add_rule(&self) -> io::Result<()> {
        let info = self.common_directory()?.join("info");
        if !info.is_dir() {
            fs::create_dir(&info)?;
        }
        let file = info.join("exclude");
        let old = fs::read(&file).unwrap_or_default();
        let rule = self.rule();
        if old.split(|byte| *byte == b'\n').any(|line| line == rule) {
            return Ok(());
        }
        let separator = if old.is_empty() || old.ends_with(b"\n") { "" } else { "\n" };
        // One write, so that the lines of concurrent processes do not mix.
        File::options().append(true).create(true).open(file)?.write_all(&[separator.as_bytes(), &rule, b"\n"].concat())
    }

    /// The pattern that matches this path, as gitignore(5) describes it. No pattern can contain a line break.
    fn rule(&self) -> Vec<u8> {
        let mut rule = vec![b'/'];
        for &byte in self.relative.as_os_str().as_bytes() {
            match byte {
                b'\n' | b'\r' => rule.push(b'?'),
                b'\\' | b'*' | b'?' | b'[' | b' ' => rule.extend([b'\\', byte]),
                _ => rule.push(byte),
            }
        }
        rule
    }

    /// The directory that has `info/exclude`. In a submodule or a linked worktree, `.git` is a file that names the repository,
    /// and all worktrees share the directory in `commondir`: see gitrepository-layout(5).
    fn common_directory(&self) -> io::Result<PathBuf> {
        let read_path = |file: &Path, prefix: &str| -> io::Result<OsString> {
            Ok(fs::read_to_string(file)?.trim_start_matches(prefix).trim_end_matches(['\r', '\n']).into())
        };
        let dot_git = self.root.join(".git");
        let repository = if dot_git.is_dir() { dot_git } else { self.root.join(read_path(&dot_git, "gitdir: ")?) };
        Ok(match read_path(&repository.join("commondir"), "") {
            Ok(common) => repository.join(common),
            Err(_) => repository,
        })
    }
}
