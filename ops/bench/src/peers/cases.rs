//! The cases of the comparison: workloads, systems and goals.

use clap::ValueEnum;
use serde::Serialize;

use crate::{plan::BATCH_SIZE, testbed::SECRETS};

/// Without a batch API, each client keeps this many single reads in flight. With 16 clients, the total equals that of the
/// single-read case.
pub(super) const READS_PER_BATCH_IN_FLIGHT: usize = 4;
/// Tokens outlive the run, so that none expires during a measurement.
pub(super) const TOKEN_TTL_HOURS: u64 = 12;

/// A kind of operation to measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Workload {
    Reads,
    #[serde(rename = "vault-reads")]
    VaultReads,
    Writes,
    #[serde(rename = "many")]
    BatchRead,
    Lists,
    Logins,
}

/// A part of the comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Part {
    /// An audited read of a 1 KiB secret
    Reads,
    /// The same through the Vault API of Holdfast and of OpenBao, by the same client
    VaultReads,
    /// A write of a new 1 KiB version
    Writes,
    /// A read of 32 secrets by one client
    #[value(name = "many")]
    BatchRead,
    /// A listing of 1,000 secret names
    Lists,
    /// A machine (AppRole) login that returns a token
    Logins,
    /// Memory and CPU time of idle nodes
    Footprint,
    /// One read with the CLI, from process start to exit
    #[value(name = "command")]
    CliRead,
    /// One client's reads and writes with 1 and 2 ms added to links and syncs
    Delays,
    /// End-to-end tasks of a client with 40 ms of WAN latency: start an application, import 1,000 secrets, and start 500 pods
    #[value(name = "tasks")]
    EndToEnd,
}

/// Which nodes of a system receive the requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Route {
    AllNodes,
    Leader,
}

/// A system or baseline that is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum System {
    Holdfast,
    OpenBao,
    Etcd,
    /// The bare gRPC server, which returns a constant.
    Echo,
    /// `fdatasync` of 1 KiB.
    Disk,
}

/// A system that Holdfast is compared with.
#[derive(Clone, Copy)]
pub(super) struct Competitor {
    pub(super) system: System,
    /// The goal for Holdfast's throughput divided by this system's.
    pub(super) goal: Option<f64>,
}

/// A workload at one concurrency, and the systems that run it.
pub(super) struct Case {
    pub(super) workload: Workload,
    pub(super) in_flight: usize,
    pub(super) competitors: &'static [Competitor],
    /// Baselines that no server can be faster than.
    pub(super) baselines: &'static [System],
}

const fn with_goal(system: System, goal: f64) -> Competitor {
    Competitor { system, goal: Some(goal) }
}

const fn without_goal(system: System) -> Competitor {
    Competitor { system, goal: None }
}

/// All cases, in the order of the report.
pub(super) static CASES: [Case; 8] = [
    Case {
        workload: Workload::Reads,
        in_flight: 64,
        competitors: &[with_goal(System::OpenBao, 4.5), with_goal(System::Etcd, 4.0)],
        baselines: &[System::Echo],
    },
    Case {
        workload: Workload::Reads,
        in_flight: 1,
        competitors: &[without_goal(System::OpenBao), with_goal(System::Etcd, 2.5)],
        baselines: &[],
    },
    Case { workload: Workload::VaultReads, in_flight: 64, competitors: &[without_goal(System::OpenBao)], baselines: &[] },
    Case {
        workload: Workload::Writes,
        in_flight: 64,
        competitors: &[without_goal(System::OpenBao), with_goal(System::Etcd, 1.8)],
        baselines: &[],
    },
    Case {
        workload: Workload::Writes,
        in_flight: 1,
        competitors: &[without_goal(System::OpenBao), with_goal(System::Etcd, 1.3)],
        baselines: &[System::Echo, System::Disk],
    },
    Case {
        workload: Workload::BatchRead,
        in_flight: 16,
        competitors: &[with_goal(System::OpenBao, 60.0), without_goal(System::Etcd)],
        baselines: &[],
    },
    Case {
        workload: Workload::Lists,
        in_flight: 16,
        competitors: &[with_goal(System::OpenBao, 6.0), with_goal(System::Etcd, 5.0)],
        baselines: &[],
    },
    Case { workload: Workload::Logins, in_flight: 16, competitors: &[with_goal(System::OpenBao, 15.0)], baselines: &[] },
];

/// The cases that are also measured with delayed links and syncs.
pub(super) static DELAYED_CASES: [Case; 2] = [
    Case { workload: Workload::Reads, in_flight: 1, competitors: &[without_goal(System::Etcd)], baselines: &[] },
    Case { workload: Workload::Writes, in_flight: 1, competitors: &[without_goal(System::Etcd)], baselines: &[] },
];

impl Case {
    /// All systems and baselines of this case, in the order of the report.
    pub(super) fn systems(&self) -> Vec<System> {
        let competitors = self.competitors.iter().map(|competitor| competitor.system);
        [System::Holdfast].into_iter().chain(competitors).chain(self.baselines.iter().copied()).collect()
    }

    /// The case's title in the report.
    pub(super) fn title(&self) -> String {
        format!("{}, {} in flight", self.workload.title(), self.in_flight)
    }
}

impl Workload {
    pub(super) fn part(self) -> Part {
        match self {
            Workload::Reads => Part::Reads,
            Workload::VaultReads => Part::VaultReads,
            Workload::Writes => Part::Writes,
            Workload::BatchRead => Part::BatchRead,
            Workload::Lists => Part::Lists,
            Workload::Logins => Part::Logins,
        }
    }

    pub(super) fn title(self) -> String {
        match self {
            Workload::Reads => "audited read".to_owned(),
            Workload::VaultReads => "Vault API read".to_owned(),
            Workload::Writes => "write of 1 KiB".to_owned(),
            Workload::BatchRead => format!("{BATCH_SIZE} secrets at once"),
            Workload::Lists => "listing of 1,000 names".to_owned(),
            Workload::Logins => "login of a machine".to_owned(),
        }
    }
}

impl System {
    pub(super) fn name(self) -> &'static str {
        match self {
            System::Holdfast => "Holdfast",
            System::OpenBao => "OpenBao",
            System::Etcd => "etcd",
            System::Echo => "bare echo",
            System::Disk => "fdatasync",
        }
    }
}

/// Checks that a listing is complete, and counts it as one operation.
pub(super) fn check_listing(found: usize) -> Result<u64, String> {
    if found as u64 == SECRETS { Ok(1) } else { Err(format!("a listing has {found} names, not {SECRETS}")) }
}
