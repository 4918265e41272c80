//! `--kept`: reruns the regression seeds in a file. Each of them once exposed a bug.

use crate::{Options, for_each_parallel, parse_excluded, print_line, run_seeds};
use std::sync::atomic::{AtomicBool, Ordering};

/// Returns whether any seed fails, or the file is invalid.
pub(crate) fn run(options: &Options) -> bool {
    let path = options.regression_file.as_deref().unwrap_or_default();
    let text = match std::fs::read_to_string(path) {
        Ok(text) => text,
        Err(error) => {
            print_line(&format!("error: read {path}: {error}"));
            return true;
        }
    };
    let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default().trim());
    let entries: Vec<_> = (1..).zip(lines).filter(|(_, line)| !line.is_empty()).collect();
    if entries.is_empty() {
        print_line(&format!("error: {path} contains no seeds: each line must be SEED STEPS NODES"));
        return true;
    }
    let any_failed = AtomicBool::new(false);
    for_each_parallel(options.jobs, &entries, |_, (number, line)| {
        let has_failed = match parse_line(line, options) {
            Ok((seed, options)) => run_seeds(&[seed], &options),
            Err(reason) => {
                print_line(&format!("error: {path}, line {number}: {reason}"));
                true
            }
        };
        any_failed.fetch_or(has_failed, Ordering::Relaxed);
    });
    any_failed.into_inner()
}

/// Parses `SEED STEPS NODES [KIND,…]`.
fn parse_line(line: &str, options: &Options) -> Result<(u64, Options), String> {
    let mut words = line.split_whitespace();
    let mut number = |what: &str| {
        let word = words.next().ok_or_else(|| format!("the {what} column is missing"))?;
        word.parse::<u64>().map_err(|_| format!("{what}: {word:?} is not a whole number"))
    };
    let seed = number("seed")?;
    let steps = number("steps")?;
    let nodes = number("nodes")?;
    let excluded = parse_excluded(words.next().unwrap_or_default())?;
    Ok((seed, Options { steps, nodes, excluded, ..options.clone() }))
}
