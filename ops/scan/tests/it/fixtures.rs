//! Generated secrets, and temporary repositories.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::LazyLock,
};

use ops_scan::{Report, RuleSet, Scanner, Source};

pub(crate) static SCANNER: LazyLock<Scanner> = LazyLock::new(|| Scanner::new(RuleSet::builtin()));

pub(crate) fn text(template: &str, seed: u64) -> String {
    String::from_utf8(ops_scan::expand_template(template, seed).unwrap()).unwrap()
}

/// A token that the rule `digitalocean-token` finds.
pub(crate) fn token(seed: u64) -> String {
    text("dop_v1_<hex:64>", seed)
}

pub(crate) fn scan(path: &str, content: impl AsRef<[u8]>) -> Report {
    SCANNER.scan_reader(path, content.as_ref())
}

/// Each finding as `path:line`.
pub(crate) fn locations(report: &Report) -> Vec<String> {
    report.findings.iter().map(|finding| format!("{}:{}", finding.path, finding.line)).collect()
}

pub(crate) fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(order).collect()
}

pub(crate) struct Repository(tempfile::TempDir);

impl Repository {
    pub(crate) fn new() -> Repository {
        let repository = Repository(tempfile::tempdir().unwrap());
        repository.git("init -q -b main");
        repository
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.0.path().to_owned()
    }

    pub(crate) fn git(&self, line: &str) -> String {
        let mut git = Command::new("git");
        git.current_dir(self.0.path()).env("GIT_CONFIG_GLOBAL", "/dev/null");
        let output =
            git.args(["-c", "user.name=test", "-c", "user.email=test@example.com"]).args(line.split(' ')).output().unwrap();
        assert!(output.status.success(), "git {line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    pub(crate) fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap_or(Path::new("."))).unwrap();
        fs::write(path, content).unwrap();
    }

    /// Commits a file and all other changes, and returns the commit.
    pub(crate) fn commit(&self, path: &str, content: impl AsRef<[u8]>) -> String {
        self.write(path, content);
        self.git("add -A");
        self.git("commit -q -m change");
        self.git("rev-parse HEAD")
    }

    pub(crate) fn files(&self) -> Source {
        Source::Paths(vec![self.path()])
    }

    pub(crate) fn history(&self) -> Report {
        SCANNER.scan(&Source::History(self.path()))
    }
}
