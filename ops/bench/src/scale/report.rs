//! The scale report: the results of both clusters, and whether they grow faster than linearly.

use std::{io::Write, path::Path};

use serde::Serialize;

use super::{GROWTH, Size};
use crate::{error::BenchError, results::output::show};

/// The factor by which a result may exceed linear growth. It allows for noise, because each is measured only once.
const TOLERANCE: f64 = 1.25;

/// The measurements of one cluster.
#[derive(Debug, Serialize)]
pub(super) struct ClusterResults {
    #[serde(flatten)]
    pub(super) size: Size,
    /// Memory of the largest node, with all connections open.
    pub(super) running_mib: f64,
    /// Memory of the largest node after the restart, without the connections.
    pub(super) started_mib: f64,
    /// The time from restarting the three killed nodes until each has responded.
    pub(super) start_s: f64,
    /// The p99 latency of reads and writes combined.
    pub(super) p99_ms: f64,
    pub(super) failed: u64,
}

/// The results of a run, as `--json` writes them.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    pub(super) small: ClusterResults,
    pub(super) large: ClusterResults,
}

impl Report {
    /// Each measurement's name, and its value in the small and in the large cluster.
    fn metrics(&self) -> [(&'static str, f64, f64); 4] {
        let Report { small, large } = self;
        [
            ("memory of a node, MiB", small.running_mib, large.running_mib),
            ("the same after a restart, MiB", small.started_mib, large.started_mib),
            ("restart of all nodes, s", small.start_s, large.start_s),
            ("p99 of calls, ms", small.p99_ms, large.p99_ms),
        ]
    }

    pub(super) fn has_passed(&self) -> bool {
        self.small.failed + self.large.failed == 0 && self.metrics().iter().all(|(_, small, large)| is_linear(*small, *large))
    }

    /// Prints the report, and writes it as JSON if a file is given.
    pub(super) fn show(&self, json: Option<&Path>) -> Result<(), BenchError> {
        show(self, Report::write, json)
    }

    fn write(&self, out: &mut dyn Write) -> std::io::Result<()> {
        let Size { secrets, policies, tokens, connections } = self.large.size;
        writeln!(out, "{secrets} secrets, {policies} policies, {tokens} tokens, {connections} connections")?;
        writeln!(out, "{:<30} {:>10} {:>10}", "", format!("1/{GROWTH} of it"), "all")?;
        for (name, small, large) in self.metrics() {
            let verdict = if is_linear(small, large) { "" } else { "  FASTER THAN LINEAR" };
            writeln!(out, "{name:<30} {small:>10.1} {large:>10.1}  × {:.1}{verdict}", large / small)?;
        }
        writeln!(out, "{:<30} {:>10} {:>10}", "calls that failed", self.small.failed, self.large.failed)
    }
}

fn is_linear(small: f64, large: f64) -> bool {
    large <= small * GROWTH as f64 * TOLERANCE
}
