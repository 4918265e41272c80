//! The kinds of faults, and what each needs.

use serde::{Deserialize, Serialize};

use crate::cluster::capabilities::{Capabilities, Requirement};

/// Something that goes wrong in the field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FaultKind {
    /// `kill -9` of one node.
    Kill,
    /// `kill -9` of all nodes at once.
    KillAll,
    /// One process stands still, and goes on as if nothing had been.
    Pause,
    /// One node is asked to stop, and comes back.
    Restart,
    /// Each node in turn is asked to stop, and comes back.
    RollingRestart,
    /// The power of one node goes: what was not synced is lost.
    PowerCut,
    /// The power of all nodes goes at once.
    PowerCutAll,
    /// One node is cut off from the others, both ways.
    Isolate,
    /// One node hears the others, and they do not hear it.
    IsolateOneWay,
    /// Nodes reach their neighbours on a line only: two of them each see a majority that the other is not in.
    Ring,
    /// One node is cut off and joined again, several times in a second.
    Flap,
    /// Everything between nodes is slow, and overtakes itself.
    Delay,
    /// A part of everything between nodes is lost or comes twice.
    Loss,
    /// A client's first attempt arrives after its retry was answered.
    LateRequest,
    /// An attempt that a follower forwards arrives after its retry was answered.
    LateForward,
    /// One node's disk serves few writes.
    SlowDisk,
    /// One node's disk does not answer.
    HungDisk,
    /// One node's disk has no space left.
    FullDisk,
    /// Syncs of one node fail.
    FailingDisk,
    /// The leader hands over.
    HandOver,
    /// A node takes a snapshot.
    Snapshot,
    /// A new node joins, votes, and is taken out again.
    Member,
    /// The environment gets another key.
    RotateKey,
    /// The environment is sealed for a while.
    SealEnvironment,
    /// Nodes get new certificates while they run.
    Certificates,
    /// A snapshot is saved, verified, and restored beside the cluster.
    SaveAndRestore,
    /// One node's clock is minutes off.
    Clock,
    /// The votes move to the standbys.
    RegionSwitch,
    /// All voters are killed, and the standbys are promoted.
    RegionLoss,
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
        FaultKind::HandOver,
        FaultKind::Snapshot,
        FaultKind::Member,
        FaultKind::RotateKey,
        FaultKind::SealEnvironment,
        FaultKind::Certificates,
        FaultKind::SaveAndRestore,
        FaultKind::Clock,
        FaultKind::RegionSwitch,
        FaultKind::RegionLoss,
    ];

    /// The word in plans and reports.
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
            FaultKind::HandOver => "hand-over",
            FaultKind::Snapshot => "snapshot",
            FaultKind::Member => "member",
            FaultKind::RotateKey => "rotate-key",
            FaultKind::SealEnvironment => "seal-environment",
            FaultKind::Certificates => "certificates",
            FaultKind::SaveAndRestore => "save-and-restore",
            FaultKind::Clock => "clock",
            FaultKind::RegionSwitch => "region-switch",
            FaultKind::RegionLoss => "region-loss",
        }
    }

    /// What it does, in words.
    pub(crate) fn about(self) -> &'static str {
        match self {
            FaultKind::Kill => "kill -9 of one node",
            FaultKind::KillAll => "kill -9 of all nodes at once",
            FaultKind::Pause => "one process stands still (SIGSTOP) and goes on",
            FaultKind::Restart => "one node is asked to stop and comes back",
            FaultKind::RollingRestart => "each node in turn is asked to stop and comes back",
            FaultKind::PowerCut => "one node loses its power, and what it had not synced",
            FaultKind::PowerCutAll => "all nodes lose their power at once, and what they had not synced",
            FaultKind::Isolate => "one node is cut off, both ways",
            FaultKind::IsolateOneWay => "one node hears the others, they do not hear it",
            FaultKind::Ring => "nodes reach their neighbours on a line only",
            FaultKind::Flap => "one node is cut off and joined again several times a second",
            FaultKind::Delay => "messages between nodes are slow and overtake each other",
            FaultKind::Loss => "packets between nodes are lost or come twice",
            FaultKind::LateRequest => "a client's first attempt arrives after its retry was answered",
            FaultKind::LateForward => "an attempt that a follower forwards arrives after its retry was answered",
            FaultKind::SlowDisk => "one disk serves few writes a second",
            FaultKind::HungDisk => "one disk does not answer",
            FaultKind::FullDisk => "one disk has no space left",
            FaultKind::FailingDisk => "syncs of one node fail (EIO)",
            FaultKind::HandOver => "the leader hands over",
            FaultKind::Snapshot => "a node takes a snapshot",
            FaultKind::Member => "a new node joins, votes, and is taken out again",
            FaultKind::RotateKey => "the environment gets another key",
            FaultKind::SealEnvironment => "the environment is sealed for a while",
            FaultKind::Certificates => "nodes get new certificates while they run",
            FaultKind::SaveAndRestore => "a snapshot is saved, verified, and restored beside the cluster",
            FaultKind::Clock => "one node's clock is minutes off (debug builds of the server)",
            FaultKind::RegionSwitch => "the votes move to the standbys; a node is killed meanwhile",
            FaultKind::RegionLoss => "all voters are lost, and the standbys are promoted; one is killed meanwhile",
        }
    }

    /// What has to be there for it to strike.
    pub(crate) fn needs(self) -> &'static [Requirement] {
        match self {
            FaultKind::Kill | FaultKind::KillAll | FaultKind::RollingRestart | FaultKind::Restart => &[Requirement::Processes],
            FaultKind::Pause | FaultKind::Member | FaultKind::Certificates => &[Requirement::OwnProcesses],
            FaultKind::SaveAndRestore | FaultKind::RegionSwitch | FaultKind::RegionLoss => {
                &[Requirement::OwnProcesses, Requirement::CommandLine]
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
            FaultKind::HandOver
            | FaultKind::Snapshot
            | FaultKind::RotateKey
            | FaultKind::SealEnvironment
            | FaultKind::LateRequest => &[],
        }
    }

    /// Whether it needs a plan with standbys.
    pub(crate) fn is_regional(self) -> bool {
        matches!(self, FaultKind::RegionSwitch | FaultKind::RegionLoss)
    }

    /// Why it cannot strike here.
    pub(crate) fn lack(self, capabilities: &Capabilities) -> Option<String> {
        let lacking = self.needs().iter().find_map(|need| capabilities.lack(*need).map(|why| (need, why)));
        lacking.map(|(need, why)| format!("{why} ({})", need.about()))
    }
}

/// A fault that can not strike here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Skipped {
    pub(crate) kind: FaultKind,
    pub(crate) why: String,
}
