//! `history.jsonl`: writing it during a run, and reading it again without loading all of it.

use std::{
    collections::HashMap,
    fs::File,
    io::{BufRead, BufReader, BufWriter, Write},
    path::{Path, PathBuf},
};

use chaos_history::{
    BUDGET_DEFAULT, CheckResult, InvalidLine, Operation, exactly_once, linearizable, no_stale_reads, parse_history, to_json_line,
};

use crate::error::RunError;

pub(crate) const FILE_NAME: &str = "history.jsonl";
const WRITE_REMEDY: &str = "Free some space, or choose another directory with --out.";

pub(crate) struct HistoryWriter {
    file: BufWriter<File>,
    path: PathBuf,
}

impl HistoryWriter {
    pub(crate) fn create(directory: &Path) -> Result<HistoryWriter, RunError> {
        let path = directory.join(FILE_NAME);
        let file = File::create(&path).map_err(RunError::io("create", &path))?;
        Ok(HistoryWriter { file: BufWriter::new(file), path })
    }

    pub(crate) fn append(&mut self, operations: &[Operation]) -> Result<(), RunError> {
        let written = operations.iter().try_for_each(|operation| writeln!(self.file, "{}", to_json_line(operation)));
        written
            .and_then(|()| self.file.flush())
            .map_err(RunError::io("write", &self.path))
            .map_err(RunError::harness(WRITE_REMEDY))
    }
}

/// Calls `visit` with each operation of a file and its line number.
pub(crate) fn read(path: &Path, mut visit: impl FnMut(usize, Operation)) -> Result<(), RunError> {
    let file = File::open(path).map_err(RunError::io("read", path))?;
    for (line, text) in (1..).zip(BufReader::new(file).lines()) {
        let parsed = parse_history(&text.map_err(RunError::io("read", path))?);
        let invalid = |error: InvalidLine| RunError::invalid(path.display().to_string(), InvalidLine { line, ..error });
        parsed.map_err(invalid)?.into_iter().for_each(|operation| visit(line, operation));
    }
    Ok(())
}

/// Checks the invariants that need only the history. A first pass finds each secret's last line, so that the second can check and
/// drop the secret's operations there. A pipe can be read only once, so all of it is loaded.
pub(crate) fn check(path: &Path) -> Result<Vec<CheckResult>, RunError> {
    let mut last_lines: HashMap<String, usize> = HashMap::new();
    if path.is_file() {
        read(path, |line, operation| {
            last_lines.insert(operation.key, line);
        })?;
    }
    let mut results = check_operations(&[]);
    let mut add = |operations: Vec<Operation>| {
        results.iter_mut().zip(check_operations(&operations)).for_each(|(total, result)| total.merge(result));
    };
    let mut by_key: HashMap<String, Vec<Operation>> = HashMap::new();
    read(path, |line, operation| {
        let key = operation.key.clone();
        by_key.entry(key.clone()).or_default().push(operation);
        if last_lines.get(&key) == Some(&line) {
            add(by_key.remove(&key).unwrap_or_default());
        }
    })?;
    add(by_key.into_values().flatten().collect());
    if results.iter().all(|result| result.examined == 0) {
        return Err(RunError::invalid(path.display().to_string(), "it contains no operations; pass the history.jsonl of a run"));
    }
    Ok(results.into())
}

fn check_operations(operations: &[Operation]) -> [CheckResult; 3] {
    [no_stale_reads(operations), linearizable(operations, BUDGET_DEFAULT), exactly_once(operations, &[])]
}
