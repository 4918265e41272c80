//! What the strangers cost, and whether that is within what they may cost.

use std::{io::Write, path::Path};

use serde::Serialize;

use super::{Answers, Measured, StrangersPlan, flood::Done};
use crate::{error::Fault, results::output::show};

/// By how much the answers to callers with a token may become slower.
const SLOWER_MAX: f64 = 0.2;
/// By how many MiB the memory of a server may grow more than it does for the callers.
const MEMORY_MIB_MAX: f64 = 64.0;
/// How many records the journal may have of strangers.
const RECORDS_MAX: u64 = 1000;

/// The figures of a run.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    seconds: u64,
    addresses: u32,
    #[serde(flatten)]
    noise: Done,
    alone: Latencies,
    beside: Latencies,
    failed: u64,
    first_failure: Option<String>,
    /// Of the 99th percentile of all calls.
    slower_by: f64,
    /// Processors that the servers kept busy.
    servers_busy_alone: f64,
    servers_busy_beside: f64,
    memory_grown_mib: f64,
    records: u64,
}

/// Milliseconds.
#[derive(Debug, Serialize)]
struct Latencies {
    calls: u64,
    read_p50_ms: f64,
    read_p99_ms: f64,
    write_p50_ms: f64,
    write_p99_ms: f64,
    all_p99_ms: f64,
}

impl Latencies {
    fn of(answers: &Answers) -> Latencies {
        let ms = |us: f64| us / 1000.0;
        let all = answers.all();
        Latencies {
            calls: all.count(),
            read_p50_ms: ms(answers.reads.quantile_us(0.5)),
            read_p99_ms: ms(answers.reads.quantile_us(0.99)),
            write_p50_ms: ms(answers.writes.quantile_us(0.5)),
            write_p99_ms: ms(answers.writes.quantile_us(0.99)),
            all_p99_ms: ms(all.quantile_us(0.99)),
        }
    }

    fn write(&self, out: &mut dyn Write, whose: &str) -> std::io::Result<()> {
        let Latencies { calls, read_p50_ms, read_p99_ms, write_p50_ms, write_p99_ms, all_p99_ms } = self;
        writeln!(
            out,
            "{whose:<18} {calls:>7} calls  p99 {all_p99_ms:>6.2} ms  (reads p50 {read_p50_ms:.2}, p99 {read_p99_ms:.2}; writes p50 {write_p50_ms:.2}, p99 {write_p99_ms:.2})"
        )
    }
}

impl Report {
    pub(super) fn new(plan: &StrangersPlan, noise: Done, alone: &Measured, beside: &Measured, records: u64) -> Report {
        let quiet = Latencies::of(&alone.answers);
        let noisy = Latencies::of(&beside.answers);
        Report {
            seconds: plan.seconds,
            addresses: plan.addresses,
            noise,
            slower_by: noisy.all_p99_ms / quiet.all_p99_ms.max(f64::MIN_POSITIVE) - 1.0,
            alone: quiet,
            beside: noisy,
            failed: alone.answers.failed + beside.answers.failed,
            first_failure: beside.answers.first_failure.clone().or_else(|| alone.answers.first_failure.clone()),
            servers_busy_alone: alone.busy,
            servers_busy_beside: beside.busy,
            // What callers write takes memory as well.
            memory_grown_mib: beside.grown_mib - alone.grown_mib,
            records,
        }
    }

    /// Each cost with what it may be, and whether it is.
    fn verdicts(&self) -> [(String, bool); 5] {
        let slower = self.slower_by;
        let memory = self.memory_grown_mib;
        let records = self.records;
        [
            (
                format!("p99 of callers with a token {:+.0} % (at most {:.0})", slower * 100.0, SLOWER_MAX * 100.0),
                slower < SLOWER_MAX,
            ),
            (
                format!("memory of a server {memory:+.0} MiB beside callers alone (at most {MEMORY_MIB_MAX:.0})"),
                memory < MEMORY_MIB_MAX,
            ),
            (format!("{records} records (fewer than {RECORDS_MAX})"), records < RECORDS_MAX),
            (format!("{} calls with a token failed (none may)", self.failed), self.failed == 0),
            ("the run counts: strangers were at work, and callers alone were not much slower".to_owned(), self.counts()),
        ]
    }

    /// A machine that stalls while callers are alone must not excuse the strangers, and neither must one that has no time for them.
    fn counts(&self) -> bool {
        let Done { connections, half_messages, refused_calls, .. } = self.noise;
        self.slower_by > -SLOWER_MAX && connections.min(half_messages).min(refused_calls) >= self.seconds
    }

    pub(super) fn is_good(&self) -> bool {
        self.verdicts().iter().all(|(_, is_met)| *is_met)
    }

    /// Shows it to people, and to a machine where a file is named.
    pub(super) fn show(&self, json: Option<&Path>) -> Result<(), Fault> {
        show(self, Report::write, json)
    }

    fn write(&self, out: &mut dyn Write) -> std::io::Result<()> {
        let Report { seconds, addresses, noise, servers_busy_alone, servers_busy_beside, .. } = self;
        let Done { connections, half_messages, refused_calls, processor_seconds } = noise;
        writeln!(
            out,
            "strangers from {addresses} addresses in {seconds} s: {connections} connections, {half_messages} half messages, {refused_calls} refused calls"
        )?;
        self.alone.write(out, "callers alone")?;
        self.beside.write(out, "beside strangers")?;
        writeln!(
            out,
            "processors busy: by the servers {servers_busy_alone:.2} alone and {servers_busy_beside:.2} beside strangers, by the strangers {:.2}",
            processor_seconds / *seconds as f64
        )?;
        for (text, is_met) in self.verdicts() {
            writeln!(out, "{} {text}", if is_met { "met   " } else { "MISSED" })?;
        }
        self.first_failure.iter().try_for_each(|why| writeln!(out, "first failure: {why}"))
    }
}
