//! The kinds of faults, and what each needs.

use serde::{Deserialize, Serialize};

use crate::cluster::capabilities::{Capabilities, Requirement};

/// A fault that the nemesis can inject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FaultKind {
    /// `kill -9` of one node.
    Kill,
    /// `kill -9` of all nodes at once.
    KillAll,
    /// One process is paused with SIGSTOP, and resumed.
    Pause,
    /// One node is stopped with SIGTERM, and restarted.
    Restart,
    /// Each node in turn is stopped with SIGTERM, and restarted.
    RollingRestart,
    /// One node loses power, and with it all unsynced data.
    PowerCut,
    /// All nodes lose power at once.
    PowerCutAll,
    /// One node is partitioned from the others, in both directions.
    Isolate,
    /// One node is partitioned from the others, in one direction.
    IsolateOneWay,
    /// Each node reaches only its two neighbours, so nodes see different, overlapping majorities.
    Ring,
    /// One node is partitioned and reconnected, several times a second.
    Flap,
    /// Packets between nodes are delayed and reordered.
    Delay,
    /// Some packets between nodes are dropped or duplicated.
    Loss,
    /// A client's first attempt arrives after its retry was answered.
    LateRequest,
    /// An attempt that a follower forwards arrives after its retry was answered.
    LateForward,
    /// One node's disk is throttled to a few writes per second.
    SlowDisk,
    /// One node's file system is frozen.
    HungDisk,
    /// One node's disk has no space left.
    FullDisk,
    /// Syncs of one node fail.
    FailingDisk,
    /// Leadership is transferred to another node.
    #[serde(rename = "hand-over")]
    LeadershipTransfer,
    /// A node takes a snapshot.
    Snapshot,
    /// A new node joins, becomes a voter, and is removed again.
    #[serde(rename = "member")]
    MembershipChange,
    /// The environment's key is rotated.
    RotateKey,
    /// The environment is sealed for a while.
    SealEnvironment,
    /// Nodes get new certificates while they run.
    Certificates,
    /// A snapshot is saved, verified, and restored outside the cluster.
    SaveAndRestore,
    /// One node's clock is skewed by minutes.
    Clock,
    /// A planned switchover makes the standbys the voters.
    RegionSwitch,
    /// All voters are killed, and the standbys are promoted.
    RegionLoss,
    /// A member is stopped, and restarted at another peer address.
    NewAddress,
    /// Bits are flipped in a file of a stopped node.
    CorruptFile,
}

impl FaultKind {
    pub(crate) const ALL: &[FaultKind] = &[
        FaultKind::Kill,
        FaultKind::KillAll,
        FaultKind::Pause,
        FaultKind::Restart,
        FaultKind::RollingRestart,
        FaultKind::PowerCut,
        FaultKind::PowerCutAll,
        FaultKind::Isolate,
        FaultKind::IsolateOneWay,
        FaultKind::Ring,
        FaultKind::Flap,
        FaultKind::Delay,
        FaultKind::Loss,
        FaultKind::LateRequest,
        FaultKind::LateForward,
        FaultKind::SlowDisk,
        FaultKind::HungDisk,
        FaultKind::FullDisk,
        FaultKind::FailingDisk,
        FaultKind::LeadershipTransfer,
        FaultKind::Snapshot,
        FaultKind::MembershipChange,
        FaultKind::RotateKey,
        FaultKind::SealEnvironment,
        FaultKind::Certificates,
        FaultKind::SaveAndRestore,
        FaultKind::Clock,
        FaultKind::RegionSwitch,
        FaultKind::RegionLoss,
        FaultKind::NewAddress,
        FaultKind::CorruptFile,
    ];

    /// The name in plans and reports.
    pub(crate) fn name(self) -> &'static str {
        match self {
            FaultKind::Kill => "kill",
            FaultKind::KillAll => "kill-all",
            FaultKind::Pause => "pause",
            FaultKind::Restart => "restart",
            FaultKind::RollingRestart => "rolling-restart",
            FaultKind::PowerCut => "power-cut",
            FaultKind::PowerCutAll => "power-cut-all",
            FaultKind::Isolate => "isolate",
            FaultKind::IsolateOneWay => "isolate-one-way",
            FaultKind::Ring => "ring",
            FaultKind::Flap => "flap",
            FaultKind::Delay => "delay",
            FaultKind::Loss => "loss",
            FaultKind::LateRequest => "late-request",
            FaultKind::LateForward => "late-forward",
            FaultKind::SlowDisk => "slow-disk",
            FaultKind::HungDisk => "hung-disk",
            FaultKind::FullDisk => "full-disk",
            FaultKind::FailingDisk => "failing-disk",
            FaultKind::LeadershipTransfer => "hand-over",
            FaultKind::Snapshot => "snapshot",
            FaultKind::MembershipChange => "member",
            FaultKind::RotateKey => "rotate-key",
            FaultKind::SealEnvironment => "seal-environment",
            FaultKind::Certificates => "certificates",
            FaultKind::SaveAndRestore => "save-and-restore",
            FaultKind::Clock => "clock",
            FaultKind::RegionSwitch => "region-switch",
            FaultKind::RegionLoss => "region-loss",
            FaultKind::NewAddress => "new-address",
            FaultKind::CorruptFile => "corrupt-file",
        }
    }

    /// A description for the user.
    pub(crate) fn about(self) -> &'static str {
        match self {
            FaultKind::Kill => "kill -9 of one node",
            FaultKind::KillAll => "kill -9 of all nodes at once",
            FaultKind::Pause => "one process is paused (SIGSTOP) and resumed",
            FaultKind::Restart => "one node is stopped (SIGTERM) and restarted",
            FaultKind::RollingRestart => "each node in turn is stopped (SIGTERM) and restarted",
            FaultKind::PowerCut => "one node loses power, and its unsynced data",
            FaultKind::PowerCutAll => "all nodes lose power at once, and their unsynced data",
            FaultKind::Isolate => "one node is partitioned in both directions",
            FaultKind::IsolateOneWay => "one node is partitioned in one direction",
            FaultKind::Ring => "each node reaches only its neighbours",
            FaultKind::Flap => "one node is partitioned and reconnected several times a second",
            FaultKind::Delay => "packets between nodes are delayed and reordered",
            FaultKind::Loss => "packets between nodes are dropped or duplicated",
            FaultKind::LateRequest => "a client's first attempt arrives after its retry was answered",
            FaultKind::LateForward => "an attempt that a follower forwards arrives after its retry was answered",
            FaultKind::SlowDisk => "one disk is throttled to a few writes a second",
            FaultKind::HungDisk => "one file system is frozen",
            FaultKind::FullDisk => "one disk has no space left",
            FaultKind::FailingDisk => "syncs of one node fail (EIO)",
            FaultKind::LeadershipTransfer => "leadership is transferred",
            FaultKind::Snapshot => "a node takes a snapshot",
            FaultKind::MembershipChange => "a new node joins, becomes a voter, and is removed",
            FaultKind::RotateKey => "the environment's key is rotated",
            FaultKind::SealEnvironment => "the environment is sealed for a while",
            FaultKind::Certificates => "nodes get new certificates while they run",
            FaultKind::SaveAndRestore => "a snapshot is saved, verified, and restored outside the cluster",
            FaultKind::Clock => "one node's clock is skewed by minutes (debug builds of the server)",
            FaultKind::RegionSwitch => "a switchover makes the standbys the voters; a node is killed during it",
            FaultKind::RegionLoss => "all voters are lost, and the standbys are promoted; one is killed meanwhile",
            FaultKind::NewAddress => "a member is stopped, and restarted at another peer address",
            FaultKind::CorruptFile => "bits are flipped in a file of a stopped node",
        }
    }

    pub(crate) fn requirements(self) -> &'static [Requirement] {
        match self {
            FaultKind::Kill | FaultKind::KillAll | FaultKind::RollingRestart | FaultKind::Restart => &[Requirement::Processes],
            FaultKind::Pause
            | FaultKind::MembershipChange
            | FaultKind::Certificates
            | FaultKind::NewAddress
            | FaultKind::CorruptFile => &[Requirement::OwnProcesses],
            FaultKind::SaveAndRestore | FaultKind::RegionSwitch | FaultKind::RegionLoss => {
                &[Requirement::OwnProcesses, Requirement::Cli]
            }
            FaultKind::Clock => &[Requirement::OwnProcesses, Requirement::ClockOffset],
            FaultKind::PowerCut | FaultKind::PowerCutAll | FaultKind::HungDisk | FaultKind::FullDisk => &[Requirement::Disks],
            FaultKind::SlowDisk => &[Requirement::Disks, Requirement::Throttle],
            FaultKind::FailingDisk => &[Requirement::OwnProcesses, Requirement::Strace],
            FaultKind::Isolate
            | FaultKind::IsolateOneWay
            | FaultKind::Ring
            | FaultKind::Flap
            | FaultKind::Delay
            | FaultKind::Loss
            | FaultKind::LateForward => &[Requirement::Network],
            FaultKind::LeadershipTransfer
            | FaultKind::Snapshot
            | FaultKind::RotateKey
            | FaultKind::SealEnvironment
            | FaultKind::LateRequest => &[],
        }
    }

    pub(crate) fn needs_standbys(self) -> bool {
        matches!(self, FaultKind::RegionSwitch | FaultKind::RegionLoss)
    }

    /// Returns the reason if the fault cannot be injected with these capabilities.
    pub(crate) fn unmet_reason(self, capabilities: &Capabilities) -> Option<String> {
        let lacking = self
            .requirements()
            .iter()
            .find_map(|requirement| capabilities.unmet_reason(*requirement).map(|reason| (requirement, reason)));
        lacking.map(|(requirement, reason)| format!("{reason} ({})", requirement.about()))
    }
}

/// A fault of the plan whose requirements are not met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Skipped {
    pub(crate) kind: FaultKind,
    #[serde(rename = "why")]
    pub(crate) reason: String,
}
