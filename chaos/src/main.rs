//! `holdfast-chaos`: injects faults into a real cluster, and checks that every invariant holds.
//!
//! A run starts real servers, each with its own network namespace and disk if the machine supports that. It runs a client
//! workload and injects the faults of a plan. Meanwhile it checks the clients' history and the journal (audit log), and stops at
//! the first violation. At the end it heals the cluster and checks the nodes' final state. With `--attach`, it tests an existing staging cluster instead, using only API calls and the
//! operator's commands.
//!
//! # Outcome
//!
//! | exit code | meaning |
//! |---|---|
//! | 0 | passed: all invariants held |
//! | 1 | failed: an invariant was violated. Or inconclusive: the harness failed, a planned fault never occurred, or too few requests completed |
//! | 2 | usage error, or an empty history |
//! | 3 | no report: the run could not start, or was interrupted |
//!
//! - Faults that the machine does not support are skipped and named on the report's first line. With `--strict`, the run is then
//!   inconclusive.
//! - If some faults have not occurred in the planned time, the run is extended by the same time, and by at least a minute.
//! - SIGTERM, SIGINT and SIGHUP stop a run and clean up everything that it created. Under `nohup`, SIGHUP is ignored.
//!
//! # With `--attach`
//!
//! - The stop and start commands each have 60 s. The node must respond before the stop, not respond after it, and respond again
//!   after the start; otherwise the fault is reported as missed.
//! - Stopped nodes are started and sealed environments are unsealed on every exit path, including errors, Ctrl-C, SIGTERM and
//!   SIGHUP. Anything that cannot be undone is reported with its fix.
//! - The commands may contain a token, so reports show `$EXEC_STOP` and `$EXEC_START` instead.
//!
//! # This crate never
//! kills a process that it did not start, sets the machine's clock, or changes a network that is not its own.

mod areas;
mod checker;
mod cluster;
mod error;
mod execution;
mod fault_kind;
mod fork;
mod history_file;
mod logs;
mod minimum_work;
mod nemesis;
mod options;
mod plan;
mod probes;
mod profile;
mod proxy;
mod recorder;
mod report;
mod results;
mod run;
mod series;
mod shell;
mod statistics;
mod stop;
mod supervisor;
mod verdict;
mod workload;

use std::{
    io::Write,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{Args, Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

use crate::{
    cluster::capabilities::Capabilities,
    error::RunError,
    fault_kind::FaultKind,
    nemesis::Hooks,
    options::{DEFAULT_ENVIRONMENT, RunOptions},
    plan::{BUILT_IN, Plan, PlanDuration},
    verdict::Verdict,
};

/// An invariant was violated, or the run was inconclusive.
const EXIT_FAILED: u8 = 1;
/// An invalid plan, configuration or command line. clap uses the same code.
const EXIT_USAGE: u8 = 2;
/// Any other error that kept the run from finishing.
const EXIT_NO_RESULT: u8 = 3;

/// Injects faults into a real cluster, and checks that every invariant holds.
#[derive(Parser)]
#[command(name = "holdfast-chaos", version, after_help = EXAMPLES)]
struct Arguments {
    #[command(subcommand)]
    command: Subcommands,
}

const EXAMPLES: &str = "Examples:
  holdfast-chaos run smoke                           a minute, with the faults that this machine supports
  sudo holdfast-chaos run everything --for 30m       every fault, on three new nodes
  holdfast-chaos run staging --attach client.toml --environment staging --i-know-this-is-not-production
  holdfast-chaos check chaos-out/history.jsonl       check a history again, without a cluster

Exit codes: 0 every invariant held, 1 an invariant was violated or the run was inconclusive, 2 usage, 3 the run did not finish.";

#[derive(Subcommand)]
enum Subcommands {
    /// Run a plan
    Run(RunArguments),
    /// List the plans, and which of their faults this machine supports
    Plans,
    /// Check a recorded history
    Check {
        /// The history.jsonl of a run, with one operation per line
        history: PathBuf,
    },
    /// Regenerate the HTML report of a run, and print its summary
    Report {
        /// The run's directory
        directory: PathBuf,
    },
}

#[derive(Args)]
struct RunArguments {
    /// A built-in plan (see `plans`), or a file
    plan: String,
    /// Determines the order, targets and timing of the faults; random by default
    #[arg(long)]
    seed: Option<u64>,
    /// How long to inject faults, such as 90s or 30m; the plan sets the default
    #[arg(long = "for", value_name = "TIME")]
    duration: Option<PlanDuration>,
    /// The directory for the report, the history and the nodes; by default, a new one in the working directory
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Keep the nodes' disks and logs; they are always kept after a run that did not pass, unless it was interrupted
    #[arg(long)]
    keep: bool,
    /// Do not pass if this machine does not support a fault of the plan; by default, the fault is skipped and reported
    #[arg(long)]
    strict: bool,
    /// The server to run; by default, the one in this program's directory
    #[arg(long, value_name = "PROGRAM", conflicts_with = "attach")]
    holdfastd: Option<PathBuf>,
    /// Test a running cluster instead, given its client.toml; only faults that use the API or the commands below are injected
    #[arg(long, value_name = "CLIENT.TOML", requires = "i_know_this_is_not_production")]
    attach: Option<PathBuf>,
    /// Confirm that nobody relies on the cluster, because faults affect all of its users
    #[arg(long)]
    i_know_this_is_not_production: bool,
    /// The environment to use; a run writes only below chaos/, but a plan may seal the whole environment and rotate its key
    #[arg(long, default_value = DEFAULT_ENVIRONMENT)]
    environment: String,
    /// A command that stops a node of a running cluster; {id} and {host} are replaced with the node's id and host
    #[arg(long, value_name = "COMMAND", requires = "attach")]
    exec_stop: Option<String>,
    /// A command that starts it again
    #[arg(long, value_name = "COMMAND", requires = "attach")]
    exec_start: Option<String>,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let done = start_runtime(&arguments.command).and_then(|runtime| match arguments.command {
        Subcommands::Run(arguments) => runtime.block_on(run(arguments)),
        Subcommands::Plans => {
            show(&plans());
            Ok(true)
        }
        Subcommands::Check { history } => check(&history),
        Subcommands::Report { directory } => report::regenerate(&directory).map(|report| {
            show(&report::summary(&report, &directory));
            report.passed
        }),
    });
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(EXIT_FAILED),
        Err(error) => {
            progress(&format!("error: {error}"));
            ExitCode::from(if matches!(error, RunError::Invalid { .. }) { EXIT_USAGE } else { EXIT_NO_RESULT })
        }
    }
}

fn start_runtime(command: &Subcommands) -> Result<tokio::runtime::Runtime, RunError> {
    if matches!(command, Subcommands::Run(RunArguments { attach: None, .. })) {
        cluster::host::enter_private_mount_namespace()?;
    }
    // No thread may exit early, because that would kill the nodes that it started: see `kill_with_runner`.
    let runtime = tokio::runtime::Builder::new_multi_thread().thread_keep_alive(std::time::Duration::MAX).enable_all().build();
    runtime.map_err(RunError::io("start the runtime of", Path::new("this program")))
}

async fn run(arguments: RunArguments) -> Result<bool, RunError> {
    let plan = Plan::find(&arguments.plan)?;
    let seed = arguments.seed.unwrap_or_else(|| rand::random::<u32>().into());
    let binary = match arguments.attach {
        Some(_) => PathBuf::new(),
        None => run::server_binary(arguments.holdfastd.as_deref())?,
    };
    let name = Path::new(&arguments.plan).file_stem().map_or(arguments.plan.clone(), |stem| stem.to_string_lossy().into_owned());
    let out = arguments.out.unwrap_or_else(|| PathBuf::from(format!("chaos-{name}-{seed}")));
    let options = RunOptions {
        duration: arguments.duration.unwrap_or(plan.duration).0,
        plan,
        name: arguments.plan,
        seed,
        out,
        keep: arguments.keep,
        strict: arguments.strict,
        binary,
        binary_argument: arguments.holdfastd,
        environment: arguments.environment,
        attach: arguments.attach,
        hooks: Hooks { stop: arguments.exec_stop, start: arguments.exec_start },
    };
    progress(&format!("seed {seed}; the report will be in {}", options.out.display()));
    let report = run::run(&options, interrupted()).await?;
    show(&report::summary(&report, &options.out));
    Ok(report.passed)
}

fn plans() -> String {
    let capabilities = Capabilities::of_this_machine();
    let mut text = String::new();
    for (name, source) in BUILT_IN {
        let plan = Plan::parse(name, source).expect("the built-in plans are tested");
        text.push_str(&format!("{name}: {} ({} nodes, {})\n", plan.about, plan.nodes, plan.duration));
        for fault in &plan.fault {
            let unmet_reason =
                fault.kind.unmet_reason(&capabilities).map(|reason| format!(" [unsupported: {reason}]")).unwrap_or_default();
            text.push_str(&format!(
                "    {:<18} {} for {}{unmet_reason}\n",
                fault.kind.name(),
                fault.kind.about(),
                fault.duration
            ));
        }
    }
    text.push_str("Faults for your own plans:\n");
    for kind in FaultKind::ALL {
        let requirements: Vec<&str> = kind.requirements().iter().map(|requirement| requirement.about()).collect();
        let requirements = if requirements.is_empty() { "only a cluster".to_owned() } else { requirements.join("; ") };
        text.push_str(&format!("    {:<18} needs {requirements}\n", kind.name()));
    }
    text.pop();
    text
}

fn check(path: &Path) -> Result<bool, RunError> {
    let results = history_file::check(path)?;
    for result in &results {
        show(&result.to_string());
    }
    Ok(Verdict::of(&results, false, &Default::default()) == Verdict::Passed)
}

/// Prints a progress message to standard error.
fn progress(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// Prints a result to standard output.
fn show(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}

async fn interrupted() {
    // SIGHUP stops the run unless it was ignored at startup, as under nohup.
    let kinds = [SignalKind::terminate(), SignalKind::interrupt(), SignalKind::hangup()];
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let handled = kinds.into_iter().filter(|kind| !(*kind == SignalKind::hangup() && is_signal_ignored(&status, *kind)));
    let mut signals: Vec<_> = handled.filter_map(|kind| signal(kind).ok()).collect();
    // If no handler could be installed, this waits forever.
    std::future::poll_fn(|context| {
        let any = signals.iter_mut().any(|signal| signal.poll_recv(context).is_ready());
        if any { std::task::Poll::Ready(()) } else { std::task::Poll::Pending }
    })
    .await;
}

/// Whether the `SigIgn` mask in `/proc/PID/status` contains the signal.
fn is_signal_ignored(status: &str, signal: SignalKind) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    mask >> (signal.as_raw_value() - 1) & 1 == 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ignored_sighup_is_detected() {
        let status = "Name:\tx\nSigBlk:\t0000000000000001\nSigIgn:\t0000000000001001\n";
        assert!(is_signal_ignored(status, SignalKind::hangup()) && !is_signal_ignored(status, SignalKind::terminate()));
        assert!(!is_signal_ignored("", SignalKind::hangup()));
    }
}
