//! The report of a run, as JSON for tools and as HTML for people.

mod chart;
mod headline;
mod page;
mod replay;
mod series;

use std::{collections::BTreeMap, path::Path};

use chaos_history::{CheckResult, Operation, Outcome, parse_history};
use serde::{Deserialize, Serialize};

use crate::{
    cluster::cpu::CpuUsage,
    error::RunError,
    fault_kind::{FaultKind, Skipped},
    nemesis::FaultEvent,
    observations::Observations,
    options::RunOptions,
    plan::{FaultPlan, Plan, PlanDuration},
};

/// The names of a run's files.
pub(crate) const HISTORY: &str = "history.jsonl";
const JSON_FILE: &str = "report.json";
const HTML_FILE: &str = "report.html";

/// The contents of `report.json`. Its keys are released, so renamed fields keep their old key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// Whether every invariant held and the run did enough work.
    pub(crate) passed: bool,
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
    /// The unsupported faults of the plan. They fail the run if `strict` is set.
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
    results: Vec<CheckResult>,
) -> Report {
    let count = |fault: &FaultPlan| {
        let of_kind = || observations.fault_events.iter().filter(|event| event.kind == fault.kind);
        let injected = of_kind().filter(|event| event.injected).count();
        FaultCount { kind: fault.kind, injected, missed: of_kind().count() - injected, required: fault.times_min }
    };
    Report {
        passed: results.iter().all(CheckResult::holds),
        name: options.name.clone(),
        plan: options.plan.clone(),
        seed: options.seed,
        replay: replay::of(options),
        began: observations.began.strftime("%Y-%m-%d %H:%M:%S UTC").to_string(),
        fault_duration: PlanDuration(options.duration),
        took_ms: observations.took_ms,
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
        uncertain_responses: observations.uncertain_responses,
        faults: faults.iter().map(count).collect(),
        unexpected_exits: observations.unexpected_exits.clone(),
        operations: by_outcome(&observations.operations),
        results,
    }
}

fn by_outcome(operations: &[Operation]) -> BTreeMap<String, BTreeMap<String, u64>> {
    let mut counts: BTreeMap<String, BTreeMap<String, u64>> = BTreeMap::new();
    for operation in operations {
        let outcome = match operation.outcome {
            Outcome::Written { .. } | Outcome::Found { .. } | Outcome::Listed { .. } | Outcome::Deleted { .. } => "done",
            Outcome::Refused { .. } => "refused",
            Outcome::NotDone => "not done",
            Outcome::Unknown => "unknown",
        };
        let call = match operation.call {
            chaos_history::Call::Put { .. } => "put",
            chaos_history::Call::Get => "get",
            chaos_history::Call::List => "list",
            chaos_history::Call::Delete => "delete",
        };
        *counts.entry(call.to_owned()).or_default().entry(outcome.to_owned()).or_default() += 1;
    }
    counts
}

/// Writes the report into a run's directory.
pub(crate) fn write(directory: &Path, report: &Report, operations: &[Operation]) -> Result<(), RunError> {
    let json = serde_json::to_vec_pretty(report).map_err(|error| RunError::invalid("the report", error))?;
    let path = directory.join(JSON_FILE);
    std::fs::write(&path, json).map_err(RunError::io("write", &path))?;
    let path = directory.join(HTML_FILE);
    std::fs::write(&path, page::of(report, operations)).map_err(RunError::io("write", &path))
}

/// Regenerates the HTML report from the files in a run's directory.
pub(crate) fn regenerate(directory: &Path) -> Result<Report, RunError> {
    let path = directory.join(JSON_FILE);
    let text = std::fs::read_to_string(&path).map_err(RunError::io("read", &path))?;
    let report: Report = serde_json::from_str(&text).map_err(|error| RunError::invalid(path.display().to_string(), error))?;
    let history = directory.join(HISTORY);
    let operations = parse_history(&std::fs::read_to_string(&history).map_err(RunError::io("read", &history))?);
    let operations = operations.map_err(|error| RunError::invalid(history.display().to_string(), error))?;
    write(directory, &report, &operations)?;
    Ok(report)
}

/// The summary that is printed to the terminal.
pub(crate) fn summary(report: &Report, directory: &Path) -> String {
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
    let outcome = if report.passed { "passed" } else { "FAILED" };
    let injected = headline::faults(&report.faults, &report.skipped);
    text.push_str(&format!("{outcome}; {injected}; {}\n", directory.join(HTML_FILE).display()));
    text.push_str(&format!("to repeat: {}", report.replay));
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
