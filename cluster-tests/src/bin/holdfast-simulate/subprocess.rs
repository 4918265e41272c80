//! Runs one seed in a subprocess, and parses its report.

use crate::Options;
use std::collections::BTreeMap;
use std::io::{Read, Seek};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// A run that takes longer is considered hung.
const RUN_TIMEOUT: Duration = Duration::from_secs(600);
/// A planted bug may cause a hang, so such a run gets less time.
const PLANTED_BUG_TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The part that a run plays in the search for a planted bug.
#[derive(Clone, Copy)]
pub(crate) enum Bug<'a> {
    /// An ordinary run.
    None,
    /// A run with this bug enabled.
    Planted(&'a str),
    /// The control run: the same seed without the bug.
    Control,
}

/// The parsed output of a subprocess.
#[derive(Default)]
pub(crate) struct Report {
    pub(crate) trace: String,
    pub(crate) violations: Vec<String>,
    pub(crate) counts: BTreeMap<String, u64>,
}

/// The command line that reproduces a run.
pub(crate) fn reproduce_command(seed: u64, options: &Options) -> String {
    let Options { steps, nodes, excluded, rotations, .. } = options;
    if let Some(scenario) = &options.scenarios {
        return format!("holdfast-simulate --scenarios {scenario} --from {seed} --seeds 1");
    }
    let excluded = excluded.to_string();
    let excluded = if excluded.is_empty() { excluded } else { format!(" --without {excluded}") };
    let rotations = if *rotations { " --outside" } else { "" };
    let late = if options.late_attempts { " --late-attempts" } else { "" };
    format!("holdfast-simulate --seed {seed} --steps {steps} --nodes {nodes}{excluded}{rotations}{late}")
}

/// Runs a seed. A failure of the subprocess itself is reported as a violation.
pub(crate) fn run_seed(seed: u64, options: &Options, bug: Bug<'_>) -> Report {
    match capture_output(seed, options, bug) {
        Ok(output) => parse_report(&output),
        Err(reason) => Report { violations: vec![reason], ..Report::default() },
    }
}

fn capture_output(seed: u64, options: &Options, bug: Bug<'_>) -> Result<String, String> {
    let failed = |error: std::io::Error| format!("the subprocess could not be run: {error}");
    let mut output = tempfile::tempfile().map_err(failed)?;
    let mut command = Command::new(std::env::current_exe().map_err(failed)?);
    for (name, number) in [("--seed", seed), ("--steps", options.steps), ("--nodes", options.nodes)] {
        command.arg(name).arg(number.to_string());
    }
    if let Some(scenario) = &options.scenarios {
        command.arg("--scenarios").arg(scenario);
    }
    if let Some(probe) = &options.probe {
        command.arg("--probe").arg(probe);
    }
    command.arg("--without").arg(options.excluded.to_string());
    command.arg("--one").stdin(Stdio::null()).stdout(output.try_clone().map_err(failed)?);
    for (flag, is_set) in
        [("--trace", options.trace), ("--outside", options.rotations), ("--late-attempts", options.late_attempts)]
    {
        if is_set {
            command.arg(flag);
        }
    }
    if let Bug::Planted(bug) = bug {
        // Panics are an expected symptom of a planted bug, so hide their output.
        command.env("HOLDFAST_FAULT", format!("bug:{bug}")).stderr(Stdio::null());
    }
    let mut child = command.spawn().map_err(failed)?;
    let deadline = Instant::now() + if matches!(bug, Bug::Planted(_)) { PLANTED_BUG_TIMEOUT } else { RUN_TIMEOUT };
    let status = loop {
        if let Some(status) = child.try_wait().map_err(failed)? {
            break status;
        }
        if Instant::now() > deadline {
            child.kill().and_then(|()| child.wait()).map_err(failed)?;
            return Err("the run timed out: a task is probably in an endless loop".to_owned());
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    let mut text = String::new();
    output.rewind().and_then(|()| output.read_to_string(&mut text)).map_err(failed)?;
    if !status.success() && !text.lines().any(|line| line.starts_with("finding ")) {
        return Err(format!("the subprocess failed without reporting a violation: {status}"));
    }
    if text.is_empty() { Err("the subprocess exited without output".to_owned()) } else { Ok(text) }
}

fn parse_report(output: &str) -> Report {
    let mut report = Report::default();
    for line in output.lines() {
        match line.split_once(' ') {
            Some(("trace", trace)) => report.trace = trace.to_owned(),
            Some(("finding", violation)) => report.violations.push(violation.to_owned()),
            Some(("count", count)) => {
                if let Some((name, count)) = count.rsplit_once(' ') {
                    report.counts.insert(name.to_owned(), count.parse().unwrap_or(0));
                }
            }
            _ => {}
        }
    }
    report
}
