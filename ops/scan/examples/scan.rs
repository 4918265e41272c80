//! The scanner without the rest of the command line, for benchmarks. It builds in a fraction of the time.
//!
//! `scan scan [--history] [--low] [-o json] PATH…` prints the JSON of `holdfast scan`, and exits with the same codes.

use std::{io, path::PathBuf, process::ExitCode};

use ops_scan::{Confidence, RuleSet, Scanner, Source};

fn main() -> io::Result<ExitCode> {
    let arguments: Vec<String> = std::env::args().skip(2).collect();
    let has = |flag: &str| arguments.iter().any(|argument| argument == flag);
    let mut paths: Vec<PathBuf> = arguments
        .iter()
        .filter(|word| !["--history", "--low", "-o", "json"].contains(&word.as_str()))
        .map(PathBuf::from)
        .collect();
    let source = if has("--history") { Source::History(paths.pop().unwrap_or_else(|| ".".into())) } else { Source::Paths(paths) };
    let confidence = if has("--low") { Confidence::Low } else { Confidence::Medium };
    let report = Scanner::new(RuleSet::builtin()).with_min_confidence(confidence).scan(&source);
    serde_json::to_writer(io::BufWriter::new(io::stdout()), &report)?;
    Ok(ExitCode::from(match (report.findings.is_empty(), report.complete) {
        (false, _) => 11,
        (true, false) => 9,
        (true, true) => 0,
    }))
}
