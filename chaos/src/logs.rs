//! Finds panics in the nodes' logs.

use std::path::{Path, PathBuf};

use crate::error::RunError;

/// sled panics on a damaged file, mostly after a power cut. The server catches that panic and rebuilds the database.
const CAUGHT_PANIC_PATH: &str = "/sled-";

/// A panic in a node's log is a bug, even if the node kept running or was removed later.
pub(crate) fn panics(directory: &Path) -> Result<Vec<String>, RunError> {
    let mut found = Vec::new();
    for path in logs(directory)? {
        let log = std::fs::read(&path).map_err(RunError::io("read", &path))?;
        let node = path.file_stem().map_or_else(String::new, |stem| stem.to_string_lossy().into_owned());
        found.extend(panics_in(&String::from_utf8_lossy(&log)).map(|line| format!("{node}: {line}")));
    }
    Ok(found)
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
        assert_eq!(panics(directory.path()).unwrap(), ["node4: thread 'main' panicked at raft/src/a.rs:3:1:"]);
        assert!(panics(&directory.path().join("gone")).is_err());
    }
}
