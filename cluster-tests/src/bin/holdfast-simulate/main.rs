//! Runs whole clusters in a deterministic simulation, and reports invariant violations.
//!
//! Each seed runs in its own process, because some libraries keep process-wide counters, which would make a run depend on the
//! runs before it.
//!
//! # Planted bugs (bug injection)
//!
//! `storage/crypto/src/injected_bugs.rs` lists classic bugs, which a debug build enables with `HOLDFAST_FAULT=bug:NAME`. `--bugs`
//! searches for each and fails if one is missed. The seed that finds a bug must pass without it.
//!
//! Two bugs are masked by other defenses, so no random run can expose them: a ciphertext whose associated data omits the
//! environment, and a snapshot that is written in place, without an atomic rename. `holdfast-simulate/probes.rs` checks them
//! directly. No injected bug persists a Raft vote after later log entries, because openraft waits until each vote is durable.

mod bugs;
mod probes;
mod regression_seeds;
mod scenarios;
mod shrink;
mod subprocess;

use crate::subprocess::{Bug, Report};
use cluster_tests::simulation::{self, ExcludedSteps, RunOptions, RunResult};
use std::collections::BTreeMap;
use std::io::Write;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

cluster_tests::seeded_getrandom!();

/// Replaces libc's `clock_gettime` for the whole process.
///
/// # Safety
/// `time` must be valid for writes.
#[allow(unsafe_code)]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_gettime(clock: i32, time: *mut libc::timespec) -> i32 {
    // SAFETY: both functions have the same contract.
    unsafe { cluster_tests::simulation::monotonic_clock::clock_gettime(clock, time) }
}

/// The server's allocator, but without zeroing freed memory: a simulation has no real secrets.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const HELP: &str = "usage: holdfast-simulate [--seeds N] [--from SEED] [--steps N] [--nodes N] [--jobs N] [--outside] [--late-attempts]
       holdfast-simulate --seed SEED [--steps N] [--nodes N] [--without KIND,…] [--outside] [--late-attempts] [--trace] [--twice] [--shrink]
       holdfast-simulate --kept FILE
       holdfast-simulate --scenarios FILE|DIRECTORY [--seeds N] [--from SEED] [--trace]
       holdfast-simulate --bugs [--only BUG] [--seeds N] [--steps N]

Runs N seeds starting at SEED (default: 20 from 1), each for N steps (default: 2000), and checks the invariants.

  --seeds N           the number of seeds to run
  --from SEED         the first seed
  --steps N           the number of random steps (requests, faults and operator actions) for each seed
  --nodes N           the initial size of the cluster, from 1 to 9 (default: 3)
  --jobs N            the number of seeds to run in parallel (default: the number of cores)
  --outside           adds workloads on a simulated external database: password rotation and dynamic credentials
  --late-attempts     delays some attempts of a request until its retry is answered and another client has written
  --seed SEED         runs one seed
  --trace             prints every event
  --twice             runs the seed twice and compares the traces, to check that the run is deterministic
  --shrink            minimizes a failure: searches for fewer steps and fewer kinds of steps that still fail
  --without KIND,…    skips kinds of steps, named as in the printed counts
  --kept FILE         runs regression seeds: runs that once found a bug and are kept in FILE, one per line
  --scenarios PATH    runs a scripted scenario, or all in a directory, with N seeds each (default: 3)
  --bugs              enables each planted (injected) bug in turn (debug builds only), and prints how many seeds it took to find it
  --only BUG          with --bugs, searches for this bug only
  -h, --help          prints this help

Exit codes: 0 no violation (with --bugs: all bugs were found), 1 otherwise, 2 usage error.";

/// A scenario must pass whatever the random timing is, so it runs with several seeds.
const SEEDS_PER_SCENARIO: u64 = 3;

const NODES_MAX: u64 = 9;

#[derive(Clone)]
struct Options {
    seeds: u64,
    from: u64,
    steps: u64,
    nodes: u64,
    jobs: u64,
    seed: Option<u64>,
    trace: bool,
    twice: bool,
    bugs: bool,
    rotations: bool,
    late_attempts: bool,
    excluded: ExcludedSteps,
    shrink: bool,
    regression_file: Option<String>,
    /// A scenario file, or a directory of them. A subprocess always gets one file.
    scenarios: Option<String>,
    only_bug: Option<String>,
    help: bool,
    /// Internal: makes the subprocess run this bug's probe instead of a simulation.
    probe: Option<String>,
    /// Internal (`--one`): this is the subprocess that runs one seed.
    is_subprocess: bool,
}

fn main() -> ExitCode {
    let options = match parse_arguments(std::env::args().skip(1)) {
        Ok(options) => options,
        Err(reason) => {
            print_error(&format!("error: {reason}\n{HELP}"));
            return ExitCode::from(2);
        }
    };
    if options.help {
        print_line(HELP);
        return ExitCode::SUCCESS;
    }
    let has_failed = match options.seed {
        _ if options.bugs => bugs::run(&options),
        _ if options.regression_file.is_some() => regression_seeds::run(&options),
        Some(seed) if options.is_subprocess => run_in_this_process(seed, &options),
        _ if options.scenarios.is_some() => scenarios::run(&options),
        Some(seed) if options.shrink => shrink::run(seed, &options),
        Some(seed) => run_seeds(&[seed, seed][..if options.twice { 2 } else { 1 }], &options),
        None => run_seeds(&(options.from..options.from + options.seeds).collect::<Vec<_>>(), &options),
    };
    if has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

fn parse_arguments(mut arguments: impl Iterator<Item = String>) -> Result<Options, String> {
    let jobs = std::thread::available_parallelism().map_or(1, usize::from) as u64;
    let mut options = Options {
        seeds: 20,
        from: 1,
        steps: 2000,
        nodes: 3,
        jobs,
        seed: None,
        trace: false,
        twice: false,
        bugs: false,
        rotations: false,
        late_attempts: false,
        excluded: ExcludedSteps::default(),
        shrink: false,
        regression_file: None,
        scenarios: None,
        only_bug: None,
        help: false,
        probe: None,
        is_subprocess: false,
    };
    let mut seeds = None;
    while let Some(argument) = arguments.next() {
        let mut text = || arguments.next().ok_or_else(|| format!("{argument} needs a value"));
        let mut number = || {
            let value = text()?;
            value.parse::<u64>().map_err(|_| format!("{argument}: {value:?} is not a whole number"))
        };
        match argument.as_str() {
            "--seeds" => seeds = Some(number()?),
            "--from" => options.from = number()?,
            "--steps" => options.steps = number()?,
            "--nodes" => options.nodes = number()?,
            "--jobs" => options.jobs = number()?,
            "--seed" => options.seed = Some(number()?),
            "--trace" => options.trace = true,
            "--twice" => options.twice = true,
            "--bugs" => options.bugs = true,
            "--outside" => options.rotations = true,
            "--late-attempts" => options.late_attempts = true,
            "--shrink" => options.shrink = true,
            "--without" => options.excluded = parse_excluded(&text()?)?,
            "--scenarios" => options.scenarios = Some(text()?),
            "--kept" => options.regression_file = Some(text()?),
            "--only" => options.only_bug = Some(text()?),
            "--probe" => options.probe = Some(text()?),
            "--one" => options.is_subprocess = true,
            "--help" | "-h" => options.help = true,
            _ => return Err(format!("unknown argument {argument}")),
        }
    }
    let default_seeds = if options.scenarios.is_some() { SEEDS_PER_SCENARIO } else { options.seeds };
    options.seeds = seeds.unwrap_or(default_seeds);
    validate(&options).map(|()| options)
}

/// Rejects options that would run nothing, or that the selected mode would ignore.
fn validate(options: &Options) -> Result<(), String> {
    let Options { seed, bugs, regression_file, scenarios, .. } = options;
    for (flag, number) in [("--seeds", options.seeds), ("--steps", options.steps), ("--jobs", options.jobs)] {
        if number == 0 {
            return Err(format!("{flag} 0 does nothing: use 1 or more"));
        }
    }
    if !(1..=NODES_MAX).contains(&options.nodes) {
        return Err(format!("--nodes {}: a simulated cluster has 1 to {NODES_MAX} nodes", options.nodes));
    }
    let modes = [
        ("--bugs", *bugs),
        ("--kept", regression_file.is_some()),
        ("--scenarios", scenarios.is_some()),
        ("--seed", seed.is_some()),
    ];
    let modes: Vec<&str> = modes.iter().filter(|(_, is_set)| *is_set && !options.is_subprocess).map(|(flag, _)| *flag).collect();
    if let [first, second, ..] = modes[..] {
        return Err(format!("{first} and {second} cannot be combined"));
    }
    for (flag, is_set, has_required, required) in [
        ("--only", options.only_bug.is_some(), *bugs, "--bugs"),
        ("--shrink", options.shrink, seed.is_some(), "--seed"),
        ("--twice", options.twice, seed.is_some(), "--seed"),
    ] {
        if is_set && !has_required {
            return Err(format!("{flag} requires {required}"));
        }
    }
    Ok(())
}

fn parse_excluded(names: &str) -> Result<ExcludedSteps, String> {
    names.split(',').filter(|name| !name.is_empty()).try_fold(ExcludedSteps::default(), |excluded, name| {
        let known = || ExcludedSteps::names().collect::<Vec<_>>().join(", ");
        excluded
            .with(name)
            .ok_or_else(|| format!("--without: {name:?} is not a kind of step that can be excluded; choose from {}", known()))
    })
}

/// Runs one seed, and prints the result in the line format that the parent process parses. Returns whether the run failed.
fn run_in_this_process(seed: u64, options: &Options) -> bool {
    let scenario = match options.scenarios.as_deref().map(scenarios::read).transpose() {
        Ok(scenario) => scenario,
        Err(reason) => return report_failure(&reason),
    };
    if let Some(probe) = options.probe.as_deref().and_then(probes::for_bug) {
        return match probe(seed) {
            Ok(()) => {
                print_line("count probes 1");
                false
            }
            Err(reason) => report_failure(&reason),
        };
    }
    let run_options = RunOptions {
        seed,
        steps: options.steps,
        nodes: options.nodes,
        excluded: options.excluded,
        rotations: options.rotations,
        late_attempts: options.late_attempts,
    };
    let trace = options.trace;
    record_panics();
    // A new thread has cached no randomness yet, so everything that it uses comes from the seed.
    let result = std::thread::Builder::new().stack_size(16 << 20).spawn(move || match scenario {
        Some(scenario) => simulation::run_scenario(&scenario, seed, trace),
        None => simulation::run(run_options, trace),
    });
    let result = result.map(std::thread::JoinHandle::join);
    let panics = std::mem::take(&mut *PANICS.lock().unwrap_or_else(PoisonError::into_inner));
    for panic in &panics {
        report_failure(panic);
    }
    let outcome = match result {
        Ok(Ok(Ok(outcome))) => outcome,
        Ok(Ok(Err(reason))) => return report_failure(&reason),
        Ok(Err(_)) => return report_failure("the simulation thread panicked"),
        Err(error) => return report_failure(&error.to_string()),
    };
    let RunResult { trace, violations, counts, virtual_ms, steps_run } = outcome;
    print_line(&format!("trace {:016x} {}", trace.hash(), trace.lines()));
    print_line(&format!("count virtual_ms {virtual_ms}"));
    print_line(&format!("count steps {steps_run}"));
    counts.iter().for_each(|(name, count)| print_line(&format!("count {} {count}", name.replace(' ', "-"))));
    violations.iter().for_each(|violation| print_line(&format!("finding {}", violation.replace('\n', "\nfinding "))));
    !(violations.is_empty() && panics.is_empty())
}

/// The panics of this process. Most happen in a detached task, and would otherwise show only as a missing response.
static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

fn record_panics() {
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        PANICS.lock().unwrap_or_else(PoisonError::into_inner).push(format!("a task or thread panicked: {panic}"));
        default_hook(panic);
    }));
}

/// Prints a violation for the parent process. Always returns true, which means that the run failed.
fn report_failure(reason: &str) -> bool {
    print_line(&format!("finding {}", reason.replace('\n', "\nfinding ")));
    true
}

/// Runs each seed in a subprocess and prints a summary. Returns whether any failed or, with `--twice`, the traces differ.
fn run_seeds(seeds: &[u64], options: &Options) -> bool {
    let started_at = Instant::now();
    let reports = Mutex::new(BTreeMap::new());
    for_each_parallel(options.jobs, seeds, |index, seed| {
        let report = subprocess::run_seed(*seed, options, Bug::None);
        print_report(*seed, options, &report);
        if let Ok(mut reports) = reports.lock() {
            reports.insert(index, report);
        }
    });
    let reports = reports.into_inner().unwrap_or_default();
    let differ = options.twice && reports.values().any(|report| report.trace != reports[&0].trace);
    if options.twice {
        print_line(if differ { "the two runs differ" } else { "the two runs are the same" });
    }
    print_summary(&reports, options, started_at.elapsed());
    differ || reports.values().any(|report| !report.violations.is_empty())
}

/// Calls `work` with each item and its index, on up to `jobs` threads.
fn for_each_parallel<T: Sync>(jobs: u64, items: &[T], work: impl Fn(usize, &T) + Sync) {
    let next = AtomicUsize::new(0);
    let take = || {
        let index = next.fetch_add(1, Ordering::Relaxed);
        items.get(index).map(|item| (index, item))
    };
    std::thread::scope(|scope| {
        for _ in 0..jobs.min(items.len() as u64) {
            scope.spawn(|| {
                while let Some((index, item)) = take() {
                    work(index, item);
                }
            });
        }
    });
}

fn print_report(seed: u64, options: &Options, report: &Report) {
    if !report.violations.is_empty() {
        let violations = report.violations.join("\n  ");
        let command = subprocess::reproduce_command(seed, options);
        print_line(&format!("seed {seed}:\n  {violations}\n  reproduce: {command} --trace\n  shrink: {command} --shrink"));
    } else if options.seed.is_some() {
        print_line(&format!("seed {seed}: passed; trace {}", report.trace));
    }
}

fn print_summary(reports: &BTreeMap<usize, Report>, options: &Options, elapsed: Duration) {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for (name, count) in reports.values().flat_map(|report| &report.counts) {
        *counts.entry(name).or_default() += count;
    }
    let failures = reports.values().filter(|report| !report.violations.is_empty()).count();
    let virtual_h = counts.remove("virtual_ms").unwrap_or(0) as f64 / 3.6e6;
    print_line(&format!(
        "{} seeds of {} steps in {:.1} s, {virtual_h:.2} simulated hours: {failures} failed",
        reports.len(),
        options.steps,
        elapsed.as_secs_f64()
    ));
    let counts: Vec<String> = counts.iter().map(|(name, count)| format!("{name} {count}")).collect();
    print_line(&counts.join(", "));
}

fn print_error(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

fn print_line(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}
