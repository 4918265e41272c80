//! The report of a run, as JSON for tools and as HTML for people.

mod chart;
mod failure;
mod headline;
mod page;
mod replay;

use std::{collections::BTreeMap, path::Path};

use chaos_history::CheckResult;
use serde::{Deserialize, Serialize};

use crate::{
    cluster::cpu::CpuUsage,
    error::RunError,
    execution::Observations,
    fault_kind::{FaultKind, Skipped},
    history_file, logs,
    nemesis::{FaultContext, FaultEvent},
    options::RunOptions,
    plan::{FaultPlan, Plan, PlanDuration},
    statistics::Statistics,
    verdict::Verdict,
};

const JSON_FILE: &str = "report.json";
const HTML_FILE: &str = "report.html";
/// The number of operations that are loaded at once to redraw the timeline.
const OPERATIONS_PER_CHUNK: usize = 10_000;

/// The contents of `report.json`. Its keys are released, so renamed fields keep their old key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// Whether the verdict is "passed".
    pub(crate) passed: bool,
    /// It is absent in reports of 0.5.0. Use [`Report::verdict`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    verdict: Option<Verdict>,
    /// What went wrong in the test harness, and what to do about it.
    #[serde(default)]
    pub(crate) harness_failure: Option<String>,
    /// The plan's name, and the plan.
    pub(crate) name: String,
    pub(crate) plan: Plan,
    pub(crate) seed: u64,
    /// The command that repeats the run.
    pub(crate) replay: String,
    /// The wall-clock start time.
    pub(crate) began: String,
    /// How long faults were injected.
    #[serde(rename = "lasted")]
    pub(crate) fault_duration: PlanDuration,
    pub(crate) took_ms: u64,
    pub(crate) healed_at_ms: u64,
    /// Describes the cluster under test.
    pub(crate) cluster: String,
    #[serde(rename = "strikes")]
    pub(crate) fault_events: Vec<FaultEvent>,
    /// The unsupported faults of the plan. The run is inconclusive if there are any and `strict` is set.
    pub(crate) skipped: Vec<Skipped>,
    #[serde(default)]
    pub(crate) strict: bool,
    pub(crate) faults: Vec<FaultCount>,
    /// `None` for an attached cluster.
    #[serde(default, rename = "busy")]
    pub(crate) cpu_usage: Option<CpuUsage>,
    /// Responses that were recorded as unknown, because all nodes were losing power.
    #[serde(default, rename = "doubted")]
    pub(crate) uncertain_responses: u64,
    /// Nodes that exited without a fault, and panics.
    #[serde(rename = "deaths")]
    pub(crate) unexpected_exits: Vec<String>,
    /// The number of operations, by call and then by outcome.
    pub(crate) operations: BTreeMap<String, BTreeMap<String, u64>>,
    #[serde(rename = "verdicts")]
    pub(crate) results: Vec<CheckResult>,
    /// The invariants that this run could not check, and that do not affect the verdict.
    #[serde(default)]
    pub(crate) not_checked: Vec<String>,
    /// How long checking took after the workload had stopped.
    #[serde(default)]
    pub(crate) final_check_ms: u64,
    /// The runner's peak resident memory.
    #[serde(default)]
    pub(crate) peak_memory_kib: u64,
}

impl Report {
    pub(crate) fn verdict(&self) -> Verdict {
        self.verdict.unwrap_or(if self.passed { Verdict::Passed } else { Verdict::Failed })
    }
}

/// How often one kind of fault was injected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FaultCount {
    pub(crate) kind: FaultKind,
    #[serde(rename = "struck")]
    pub(crate) injected: usize,
    pub(crate) missed: usize,
    /// The plan's `times_min`.
    #[serde(rename = "wanted")]
    pub(crate) required: u32,
}

pub(crate) fn of_run(
    options: &RunOptions,
    faults: &[FaultPlan],
    skipped: Vec<Skipped>,
    observations: &Observations,
    context: &FaultContext,
) -> Report {
    let count = |fault: &FaultPlan| {
        let of_kind = || observations.fault_events.iter().filter(|event| event.kind == fault.kind);
        let injected = of_kind().filter(|event| event.injected).count();
        FaultCount { kind: fault.kind, injected, missed: of_kind().count() - injected, required: fault.times_min }
    };
    let results = context.results.all();
    let harness_failure = context.stop.first_harness_failure();
    let verdict = context.results.verdict();
    let crashes = results.iter().filter(|result| result.invariant == logs::NO_CRASH).flat_map(|result| &result.findings);
    Report {
        passed: verdict == Verdict::Passed,
        verdict: Some(verdict),
        harness_failure,
        name: options.name.clone(),
        plan: options.plan.clone(),
        seed: options.seed,
        replay: replay::of(options),
        began: observations.began.strftime("%Y-%m-%d %H:%M:%S UTC").to_string(),
        fault_duration: PlanDuration(options.duration),
        took_ms: context.recorder.now_ms(),
        healed_at_ms: observations.healed_at_ms,
        cluster: if options.attach.is_some() {
            "a running cluster".into()
        } else {
            format!("{} new nodes on this machine", options.plan.nodes)
        },
        fault_events: observations.fault_events.clone(),
        skipped,
        strict: options.strict,
        cpu_usage: observations.cpu_usage,
        uncertain_responses: context.recorder.uncertain_responses(),
        faults: faults.iter().map(count).collect(),
        unexpected_exits: crashes.map(|finding| finding.description.clone()).collect(),
        operations: observations.statistics.counts.clone(),
        results,
        not_checked: context.results.not_checked(),
        final_check_ms: observations.final_check_ms,
        peak_memory_kib: peak_memory_kib(),
    }
}

fn peak_memory_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.trim_end_matches("kB").trim().parse().ok()).unwrap_or(0)
}

/// Writes the report into a run's directory.
pub(crate) fn write(directory: &Path, report: &Report, statistics: &Statistics) -> Result<(), RunError> {
    let json = serde_json::to_vec_pretty(report).map_err(|error| RunError::invalid("the report", error))?;
    let path = directory.join(JSON_FILE);
    std::fs::write(&path, json).map_err(RunError::io("write", &path))?;
    let path = directory.join(HTML_FILE);
    std::fs::write(&path, page::of(report, &statistics.series())).map_err(RunError::io("write", &path))
}

/// Regenerates the HTML report from the files in a run's directory.
pub(crate) fn regenerate(directory: &Path) -> Result<Report, RunError> {
    let path = directory.join(JSON_FILE);
    let text = std::fs::read_to_string(&path).map_err(RunError::io("read", &path))?;
    let report: Report = serde_json::from_str(&text).map_err(|error| RunError::invalid(path.display().to_string(), error))?;
    let mut statistics = Statistics::default();
    let mut chunk = Vec::new();
    history_file::read(&directory.join(history_file::FILE_NAME), |_, operation| {
        chunk.push(operation);
        if chunk.len() == OPERATIONS_PER_CHUNK {
            statistics.add(&std::mem::take(&mut chunk));
        }
    })?;
    statistics.add(&chunk);
    write(directory, &report, &statistics)?;
    Ok(report)
}

/// The summary that is printed to the terminal. Unless the run passed, it shows only what explains the verdict.
pub(crate) fn summary(report: &Report, directory: &Path) -> String {
    let details = failure::explain(report).unwrap_or_else(|| totals(report));
    let label = match report.verdict() {
        Verdict::Passed => "passed",
        Verdict::Failed => "FAILED",
        Verdict::Inconclusive => "INCONCLUSIVE",
    };
    let injected = headline::faults(&report.faults, &report.skipped);
    format!("{details}{label}; {injected}; {}\nto repeat: {}", directory.join(HTML_FILE).display(), report.replay)
}

/// What the run did, and what each check examined.
fn totals(report: &Report) -> String {
    let mut text = String::new();
    let injected: usize = report.faults.iter().map(|fault| fault.injected).sum();
    let answered: u64 = report
        .operations
        .values()
        .flat_map(|counts| counts.iter())
        .filter(|(outcome, _)| is_response(outcome))
        .map(|(_, count)| count)
        .sum();
    text.push_str(&format!("{answered} operations answered, {injected} faults injected\n"));
    for fault in &report.faults {
        text.push_str(&format!("  {:<18} {:>4} times", fault.kind.name(), fault.injected));
        if fault.missed > 0 {
            text.push_str(&format!(", missed {}", fault.missed));
        }
        text.push('\n');
    }
    for Skipped { kind, reason } in &report.skipped {
        text.push_str(&format!("  {:<18} skipped: {reason}\n", kind.name()));
    }
    if let Some(cpu_usage) = &report.cpu_usage {
        text.push_str(&format!("{cpu_usage}\n"));
    }
    text.extend(uncertain_responses_note(report).map(|line| line + "\n"));
    for result in &report.results {
        text.push_str(&format!("{result}\n"));
    }
    text.extend(report.not_checked.iter().map(|invariant| format!("NOT CHECKED: {invariant}\n")));
    if report.peak_memory_kib > 0 {
        let seconds = report.final_check_ms as f64 / 1e3;
        text.push_str(&format!(
            "the final checks took {seconds:.1} s; the runner's peak memory was {} MiB\n",
            report.peak_memory_kib >> 10
        ));
    }
    text
}

/// Describes the responses that were recorded as unknown, if there were any.
fn uncertain_responses_note(report: &Report) -> Option<String> {
    let describe =
        |count: u64| format!("{count} responses arrived while all nodes were losing power, and are checked as unknown");
    Some(report.uncertain_responses).filter(|count| *count > 0).map(describe)
}

fn is_response(outcome: &str) -> bool {
    outcome == "done" || outcome == "refused"
}
