//! Finds panics in the nodes' logs.

use std::{
    collections::HashMap,
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use chaos_history::CheckResult;

use crate::error::RunError;

pub(crate) const NO_CRASH: &str = "no node panics or exits unexpectedly";
pub(crate) const UNIT: &str = "log lines";
/// sled panics on a damaged file, mostly after a power cut. The server catches that panic and rebuilds the database.
const CAUGHT_PANIC_PATH: &str = "/sled-";

/// Reads each log once, as it grows.
pub(crate) struct PanicScanner {
    directory: PathBuf,
    /// The number of bytes of each log that have been scanned.
    offsets: HashMap<PathBuf, u64>,
}

impl PanicScanner {
    pub(crate) fn new(directory: &Path) -> PanicScanner {
        PanicScanner { directory: directory.to_owned(), offsets: HashMap::new() }
    }

    /// Checks the new lines. A panic is a bug, even if the node kept running or was removed later.
    pub(crate) fn scan(&mut self) -> Result<CheckResult, RunError> {
        let mut result = CheckResult::new(NO_CRASH, 0, UNIT);
        for path in logs(&self.directory)? {
            let offset = self.offsets.entry(path.clone()).or_default();
            let text = read_complete_lines(&path, offset).map_err(RunError::io("read", &path))?;
            let node = path.file_stem().unwrap_or_default().to_string_lossy();
            let panics = panics_in(&text).map(|line| format!("{node}: {line}"));
            result.merge(CheckResult::new(NO_CRASH, text.lines().count(), UNIT).with_violations(panics));
        }
        Ok(result)
    }
}

/// Reads from `offset` to the last line break, and advances `offset` to there.
fn read_complete_lines(path: &Path, offset: &mut u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(*offset))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    bytes.truncate(bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1));
    *offset += bytes.len() as u64;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The logs of all nodes that ever ran in `directory`.
fn logs(directory: &Path) -> Result<Vec<PathBuf>, RunError> {
    let listed = std::fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let paths = listed.map_err(RunError::io("list", directory))?.into_iter().map(|entry| entry.path());
    let is_log = |path: &PathBuf| {
        let name = path.file_name().map(|name| name.to_string_lossy());
        name.is_some_and(|name| name.starts_with("node") && name.ends_with(".log"))
    };
    let mut logs: Vec<PathBuf> = paths.filter(is_log).collect();
    logs.sort();
    Ok(logs)
}

fn panics_in(log: &str) -> impl Iterator<Item = &str> {
    log.lines().filter(|line| line.contains("panicked at") && !line.contains(CAUGHT_PANIC_PATH)).map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panics_are_found_even_in_the_log_of_a_removed_node() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
        write("node1.log", "all is well\n");
        write("node4.log", "  thread 'main' panicked at raft/src/a.rs:3:1:\nwhat it says\n");
        write("node2.log", "thread 'x' panicked at /home/u/.cargo/sled-0.34/src/b.rs:1:1:\nbytes \u{fffd}\n");
        write("kit.txt", "panicked at nothing");
        let mut scanner = PanicScanner::new(directory.path());
        let mut new_panics =
            || scanner.scan().unwrap().findings.into_iter().map(|finding| finding.description).collect::<Vec<_>>();
        assert_eq!(new_panics(), ["node4: thread 'main' panicked at raft/src/a.rs:3:1:"]);
        write("node1.log", "all is well\nthread 'x' pani");
        assert_eq!(new_panics(), [""; 0]);
        write("node1.log", "all is well\nthread 'x' panicked at b.rs\n");
        assert_eq!(new_panics(), ["node1: thread 'x' panicked at b.rs"]);
        assert!(PanicScanner::new(&directory.path().join("gone")).scan().is_err());
    }
}
