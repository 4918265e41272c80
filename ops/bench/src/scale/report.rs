//! The figures of both clusters, and whether they grow faster than the clusters do.

use std::{io::Write, path::Path};

use serde::Serialize;

use super::{GROWTH, Size};
use crate::{error::Fault, results::output::show};

/// By how much a figure may exceed linear growth: each is measured once.
const NOISE: f64 = 1.25;

/// What was measured of one cluster.
#[derive(Debug, Serialize)]
pub(super) struct Figures {
    #[serde(flatten)]
    pub(super) size: Size,
    /// Memory of the largest node, with all connections open.
    pub(super) running_mib: f64,
    /// The same after the start, without them.
    pub(super) started_mib: f64,
    /// From the start of three killed nodes until each has answered.
    pub(super) start_s: f64,
    /// Of reads and writes together.
    pub(super) p99_ms: f64,
    pub(super) failed: u64,
}

/// The figures of a run.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    pub(super) small: Figures,
    pub(super) large: Figures,
}

impl Report {
    /// Each figure with its name, of the small cluster and of the large one.
    fn rows(&self) -> [(&'static str, f64, f64); 4] {
        let Report { small, large } = self;
        [
            ("memory of a node, MiB", small.running_mib, large.running_mib),
            ("the same after a start, MiB", small.started_mib, large.started_mib),
            ("start of all nodes, s", small.start_s, large.start_s),
            ("p99 of calls, ms", small.p99_ms, large.p99_ms),
        ]
    }

    pub(super) fn is_good(&self) -> bool {
        self.small.failed + self.large.failed == 0 && self.rows().iter().all(|(_, small, large)| is_linear(*small, *large))
    }

    /// Shows it to people, and to a machine where a file is named.
    pub(super) fn show(&self, json: Option<&Path>) -> Result<(), Fault> {
        show(self, Report::write, json)
    }

    fn write(&self, out: &mut dyn Write) -> std::io::Result<()> {
        let Size { secrets, policies, tokens, connections } = self.large.size;
        writeln!(out, "{secrets} secrets, {policies} policies, {tokens} tokens, {connections} connections")?;
        writeln!(out, "{:<30} {:>10} {:>10}", "", format!("1/{GROWTH} of it"), "all")?;
        for (name, small, large) in self.rows() {
            let verdict = if is_linear(small, large) { "" } else { "  FASTER THAN LINEAR" };
            writeln!(out, "{name:<30} {small:>10.1} {large:>10.1}  × {:.1}{verdict}", large / small)?;
        }
        writeln!(out, "{:<30} {:>10} {:>10}", "calls that failed", self.small.failed, self.large.failed)
    }
}

fn is_linear(small: f64, large: f64) -> bool {
    large <= small * GROWTH as f64 * NOISE
}
