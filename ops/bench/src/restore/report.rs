//! The restore report: the duration and memory usage of each phase.

use std::{
    io::Write,
    path::Path,
    time::{Duration, Instant},
};

use serde::Serialize;

use super::{RestorePlan, checks::CheckSummary, testbed::Testbed};
use crate::{error::BenchError, measure::memory::MemoryMonitor, results::output::show};

/// The target time to restore a million secrets.
const TARGET: Duration = Duration::from_secs(60);

/// The results of a run, as `--json` writes them.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    setting: String,
    secrets: u64,
    value_bytes: u64,
    snapshot_bytes: u64,
    phases: Vec<Phase>,
    /// Seconds from the loss of the data to the first successful read.
    first_read_s: f64,
    /// Seconds from the loss of the data until all three nodes have caught up.
    recovered_s: f64,
    findings: Option<CheckSummary>,
}

/// One step of the run.
#[derive(Debug, Serialize)]
pub(super) struct Phase {
    name: &'static str,
    seconds: f64,
    /// The memory of the largest node in MiB: at the end of the phase, and its peak.
    node_mib: Option<(f64, f64)>,
    /// The peak memory in MiB of the command that ran this phase.
    program_mib: Option<f64>,
}

impl Phase {
    pub(super) fn new(name: &'static str, started: Instant) -> Phase {
        Phase { name, seconds: started.elapsed().as_secs_f64(), node_mib: None, program_mib: None }
    }

    pub(super) fn with_node_memory(self, monitor: &MemoryMonitor) -> Result<Phase, BenchError> {
        let memory = monitor.largest()?;
        Ok(Phase { node_mib: Some((memory.now, memory.peak)), ..self })
    }

    pub(super) fn with_program_memory(self, peak_mib: f64) -> Phase {
        Phase { program_mib: Some(peak_mib), ..self }
    }
}

impl Report {
    pub(super) fn new(plan: &RestorePlan, testbed: &Testbed) -> Report {
        let cores = std::thread::available_parallelism().map_or(0, usize::from);
        let build = if cfg!(debug_assertions) { "without optimizations" } else { "release" };
        Report {
            setting: format!("three servers on loopback, {cores} cores, {build}, data in {}", testbed.directory().display()),
            secrets: plan.secrets,
            value_bytes: plan.value_bytes,
            snapshot_bytes: 0,
            phases: Vec::new(),
            first_read_s: 0.0,
            recovered_s: 0.0,
            findings: None,
        }
    }

    pub(super) fn add(&mut self, phase: Phase) {
        crate::log_progress(&format!("{}: {:.1} s", phase.name, phase.seconds));
        self.phases.push(phase);
    }

    pub(super) fn set_snapshot_bytes(&mut self, bytes: u64) {
        self.snapshot_bytes = bytes;
    }

    pub(super) fn set_first_read_time(&mut self, elapsed: Duration) {
        self.first_read_s = elapsed.as_secs_f64();
    }

    pub(super) fn set_recovery_time(&mut self, elapsed: Duration) {
        self.recovered_s = elapsed.as_secs_f64();
    }

    pub(super) fn set_findings(&mut self, findings: CheckSummary) {
        self.findings = Some(findings);
    }

    /// Whether nothing was lost.
    pub(super) fn has_passed(&self) -> bool {
        self.findings.as_ref().is_some_and(|findings| {
            findings.wrong == 0 && findings.same_state && findings.secrets == self.secrets && findings.values == self.secrets
        })
    }

    pub(super) fn show(&self, json: Option<&Path>) -> Result<(), BenchError> {
        show(self, Report::write, json)
    }

    fn write(&self, out: &mut dyn Write) -> std::io::Result<()> {
        writeln!(out, "{} secrets of {} bytes; {}", self.secrets, self.value_bytes, self.setting)?;
        writeln!(out, "{:<50} {:>9} {:>12} {:>12} {:>12}", "", "seconds", "node MiB", "node peak", "command peak")?;
        let mib = |mib: Option<f64>| mib.map_or_else(String::new, |mib| format!("{mib:.0}"));
        for phase in &self.phases {
            let now = phase.node_mib.map(|(now, _)| now);
            let peak = phase.node_mib.map(|(_, peak)| peak);
            let now = mib(now);
            let peak = mib(peak);
            let command = mib(phase.program_mib);
            writeln!(out, "{:<50} {:>9.1} {now:>12} {peak:>12} {command:>12}", phase.name, phase.seconds)?;
        }
        writeln!(out, "snapshot: {:.1} MiB", self.snapshot_bytes as f64 / f64::from(1 << 20))?;
        let met = if self.recovered_s <= TARGET.as_secs_f64() { "within" } else { "NOT within" };
        writeln!(
            out,
            "from restore to first read: {:.1} s; until all three nodes have caught up: {:.1} s ({met} {} s)",
            self.first_read_s,
            self.recovered_s,
            TARGET.as_secs()
        )?;
        let Some(findings) = &self.findings else { return Ok(()) };
        writeln!(
            out,
            "{} of {} secrets were restored with {} values; {} of {} values read are wrong; the nodes have {}",
            findings.secrets,
            self.secrets,
            findings.values,
            findings.wrong,
            findings.read,
            if findings.same_state { "the same state" } else { "DIFFERENT states" }
        )
    }
}
