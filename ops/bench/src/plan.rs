//! The options of the default benchmark: what to measure, for how long, and on which cluster.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use serde::Serialize;

/// The number of secrets in one `GetMany`.
pub(crate) const BATCH_SIZE: usize = 32;
/// The number of concurrent read streams.
pub(crate) const STREAMS: usize = 4;
/// The number of reads in flight on each stream.
pub(crate) const STREAM_WINDOW: usize = 64;
/// The number of concurrent `GetMany` requests.
pub(crate) const BATCHES_IN_FLIGHT: usize = 16;
/// The number of rules in each policy that `--policies` adds.
pub(crate) const RULES_PER_TEAM_POLICY: usize = 20;
/// The upper limit of `--policies`: how many policies a token may have in addition to the benchmark's own.
const POLICIES_MAX: u64 = 255;
/// The upper limit of `--in-flight`.
const IN_FLIGHT_MAX: u64 = 4096;

/// The options of the default benchmark.
#[derive(Args, Clone, Debug)]
pub(crate) struct Plan {
    /// Seconds that each case is measured, over all rounds
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3600))]
    pub(crate) seconds: u64,
    /// The number of rounds that the time is divided into; the report shows their median
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=99))]
    pub(crate) rounds: u64,
    /// Measure only these workloads
    #[arg(long, value_enum, value_delimiter = ',', value_name = "WORKLOAD")]
    pub(crate) only: Vec<Workload>,
    /// Numbers of concurrent requests, for writes, reads and the echo
    #[arg(long, value_delimiter = ',', default_value = "1,16,64,256", value_parser = clap::value_parser!(u64).range(1..=IN_FLIGHT_MAX))]
    pub(crate) in_flight: Vec<u64>,
    /// Extra policies of 20 rules each that the client's token has, in addition to the one that grants access
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(0..=POLICIES_MAX))]
    pub(crate) policies: u64,
    /// Also write the results to this file as JSON
    #[arg(long, value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
    /// Benchmark a running cluster, given the `client.toml` of its kit
    #[arg(long, value_name = "CLIENT_TOML")]
    pub(crate) attach: Option<PathBuf>,
    /// The environment to write to and read from, under `bench/`
    #[arg(long, default_value = "development")]
    pub(crate) environment: String,
    /// The directory for the cluster's data and the raw disk file. It must be on a real disk, or write results are meaningless
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) directory: Option<PathBuf>,
}

/// A kind of operation to measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Workload {
    /// `fdatasync` after each 1 KiB written to a pre-written file
    Disk,
    /// `Get` against a bare tonic server that returns a constant
    Echo,
    /// `Put` of 1 KiB
    Writes,
    /// `Get` of 1 KiB, recorded in the journal (audit log) before the response
    Reads,
    /// `GetMany` of 32 secrets
    #[serde(rename = "many")]
    #[value(name = "many")]
    BatchRead,
    /// `GetStream`
    Stream,
}

/// A workload at one concurrency. Each case is one row of the report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Case {
    pub(crate) workload: Workload,
    /// The number of concurrent requests, or of reads in flight on all streams.
    pub(crate) in_flight: usize,
}

impl Plan {
    /// The cases to measure, in the order of the report.
    pub(crate) fn cases(&self) -> Vec<Case> {
        let is_selected = |workload: &Workload| self.only.is_empty() || self.only.contains(workload);
        let mut cases: Vec<_> = Workload::value_variants()
            .iter()
            .filter(|workload| is_selected(workload))
            .flat_map(|workload| self.cases_of(*workload))
            .collect();
        cases.sort_unstable();
        cases.dedup();
        cases
    }

    fn cases_of(&self, workload: Workload) -> Vec<Case> {
        let levels = match workload {
            Workload::Disk => vec![1],
            Workload::BatchRead => vec![BATCHES_IN_FLIGHT],
            Workload::Stream => vec![STREAMS * STREAM_WINDOW],
            Workload::Echo | Workload::Writes | Workload::Reads => {
                self.in_flight.iter().map(|level| usize::try_from(*level).unwrap_or(usize::MAX)).collect()
            }
        };
        levels.into_iter().map(|in_flight| Case { workload, in_flight }).collect()
    }
}

impl Workload {
    /// The workload's title in the report.
    pub(crate) fn title(self) -> &'static str {
        match self {
            Workload::Disk => "fdatasync of 1 KiB",
            Workload::Echo => "bare echo",
            Workload::Writes => "write 1 KiB",
            Workload::Reads => "audited read",
            Workload::BatchRead => "audited GetMany(32)",
            Workload::Stream => "audited GetStream",
        }
    }

    /// Whether the workload runs against the cluster, rather than a baseline.
    pub(crate) fn needs_cluster(self) -> bool {
        !matches!(self, Workload::Disk | Workload::Echo)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::arguments::Arguments;

    fn plan(arguments: &[&str]) -> Plan {
        Arguments::try_parse_from([&["ops-bench"], arguments].concat()).unwrap().plan
    }

    #[test]
    fn everything_is_measured_by_default() {
        let cases = plan(&[]).cases();
        assert_eq!(cases.len(), 1 + 4 + 4 + 4 + 1 + 1);
        assert_eq!(cases.first(), Some(&Case { workload: Workload::Disk, in_flight: 1 }));
    }

    #[test]
    fn repeated_arguments_do_not_duplicate_cases() {
        let cases = plan(&["--only", "reads,disk,reads", "--in-flight", "64,1,64"]).cases();
        let case = |workload, in_flight| Case { workload, in_flight };
        assert_eq!(cases, [case(Workload::Disk, 1), case(Workload::Reads, 1), case(Workload::Reads, 64)]);
    }

    #[test]
    fn zero_requests_in_flight_are_rejected() {
        assert!(Arguments::try_parse_from(["ops-bench", "--in-flight", "0"]).is_err());
    }
}
