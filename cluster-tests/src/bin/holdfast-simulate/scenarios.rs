//! `--scenarios`: runs scenario files, each with several seeds.

use crate::subprocess::Bug;
use crate::{Options, for_each_parallel, print_line, subprocess};
use cluster_tests::simulation::Scenario;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

/// Returns whether any scenario fails or cannot be read.
pub(crate) fn run(options: &Options) -> bool {
    let path = options.scenarios.as_deref().unwrap_or_default();
    let files = match scenario_files(Path::new(path)) {
        Ok(files) if !files.is_empty() => files,
        Ok(_) => {
            print_line(&format!("error: there is no scenario in {path}"));
            return true;
        }
        Err(error) => {
            print_line(&format!("error: read {path}: {error}"));
            return true;
        }
    };
    let any_failed = AtomicBool::new(false);
    for_each_parallel(options.jobs, &files, |_, file| {
        let options = Options { scenarios: Some(file.clone()), ..options.clone() };
        let mut failing = 0;
        for seed in options.from..options.from + options.seeds {
            let report = subprocess::run_seed(seed, &options, Bug::None);
            if !report.violations.is_empty() {
                failing += 1;
                print_line(&format!(
                    "seed {seed}:\n  {}\n  reproduce: {} --trace",
                    report.violations.join("\n  "),
                    subprocess::reproduce_command(seed, &options)
                ));
            }
        }
        let verdict = if failing == 0 { "passed".to_owned() } else { format!("{failing} failed") };
        print_line(&format!("{file}, {} seeds: {verdict}", options.seeds));
        any_failed.fetch_or(failing > 0, Ordering::Relaxed);
    });
    any_failed.into_inner()
}

/// Returns `path` if it is a file, and otherwise the `.txt` files in it.
fn scenario_files(path: &Path) -> std::io::Result<Vec<String>> {
    if path.is_file() {
        return Ok(vec![path.display().to_string()]);
    }
    let mut files = Vec::new();
    for entry in std::fs::read_dir(path)? {
        let file = entry?.path();
        if file.extension().is_some_and(|extension| extension == "txt") {
            files.push(file.display().to_string());
        }
    }
    files.sort();
    Ok(files)
}

/// Reads and parses a scenario file.
pub(crate) fn read(file: &str) -> Result<Scenario, String> {
    let text = std::fs::read_to_string(file).map_err(|error| format!("read {file}: {error}"))?;
    Scenario::parse(&text).map_err(|reason| format!("{file}, {reason}"))
}
