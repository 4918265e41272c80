//! The nemesis: injects each kind of fault, heals it, and records what happened.
//!
//! # Fault injection
//!
//! | fault | mechanism |
//! |---|---|
//! | kill, pause, restart | signals to the run's own processes |
//! | power cut | `EXT4_IOC_SHUTDOWN` on the node's loop-mounted ext4, which discards unsynced data |
//! | slow, hung, full or failing disk | cgroup I/O throttling, `fsfreeze`, a filler file, and `strace` fault injection on syncs |
//! | partition, flapping, delay, loss, duplication | a software switch connected to a tap device in each node's network namespace. It drops (also in one direction), duplicates, delays and reorders frames under real TCP |
//! | late request, late forward | the first attempt of a change waits in the client, or on a follower's delayed link, until its retry is refused and another client has written. The plan `retries` adds elections and restarts |
//! | new address | a member is stopped, and started with another `listen.peer`. The others must follow it |
//! | corrupt file | bits are flipped in a stopped node's newest Raft log segment, journal segment or snapshot, or in a database. A node that refuses to start is replaced |
//! | clock skew | debug builds of the server read `HOLDFAST_CLOCK_OFFSET_MS`; the machine's clock is never changed |
//! | leadership transfer, snapshot, membership change, key rotation, sealed environment | the API. After a snapshot, the real programs must load the file |
//! | certificate renewal | `holdfastd kit --renew` over the running nodes' files. Each node must load them and serve a new connection |
//! | backup and restore | `holdfast snapshot save`, `snapshot verify`, and `holdfastd restore` into a node that is never started |
//! | switch or loss of a region | `holdfast cluster standby switch`, or `promote` after the standbys have the whole audit log and all voters were killed. The command and one node are killed at a random moment. New standbys replace the lost voters. The plan needs `standbys` |
//!
//! Each fault must have an observable effect, such as dropped frames, rejected writes or a leader with a skewed clock. Otherwise
//! it is reported as missed.

mod administration;
mod attached;
mod backup;
mod catch_up;
mod certificates;
mod cleanup;
mod clock;
mod context;
mod corruption;
mod disk;
mod hooks;
mod late_attempts;
mod loss_report;
mod network;
mod new_address;
mod process;
mod regions;
mod scheduler;
mod snapshots;

use serde::{Deserialize, Serialize};

pub(crate) use self::{
    cleanup::Cleanup,
    context::{FaultContext, Members},
    hooks::{Hooks, START, STOP},
    regions::add_standby,
    scheduler::run_schedule,
    snapshots::check_snapshots,
};
use crate::fault_kind::FaultKind;

/// One attempt to inject a fault. The field names in `report.json` are released and cannot change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FaultEvent {
    pub(crate) kind: FaultKind,
    /// The affected nodes or links.
    pub(crate) target: String,
    /// When the fault was injected and when it was healed, in milliseconds since the run began.
    pub(crate) began_ms: u64,
    pub(crate) ended_ms: u64,
    /// Whether the fault had an observable effect. If not, it "missed".
    #[serde(rename = "fired")]
    pub(crate) injected: bool,
    /// The observed effect, or the reason for the miss.
    pub(crate) evidence: String,
}

/// One line of the fault log.
impl std::fmt::Display for FaultEvent {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{:7.1} – {:7.1} s  ", self.began_ms as f64 / 1e3, self.ended_ms as f64 / 1e3)?;
        match self.injected {
            true => write!(formatter, "injected {} ({}): {}", self.kind.name(), self.target, self.evidence),
            false => write!(formatter, "missed {}: {}", self.kind.name(), self.evidence),
        }
    }
}

/// Describes a fault that was injected successfully.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Injection {
    pub(crate) target: String,
    pub(crate) evidence: String,
}

impl Injection {
    pub(crate) fn of(target: impl Into<String>, evidence: impl Into<String>) -> Injection {
        Injection { target: target.into(), evidence: evidence.into() }
    }
}
