//! The commands, events and state for snapshots, restores and restore drills.

mod command;
mod event;
mod failover;
mod state;
mod timeline;

pub use command::{RecoveryCommand, RecoverySystemCommand};
pub use event::{Drill, Recovered, RecoveryEvent, Restored, SavedSnapshot};
pub use failover::{BRANCHES, Branch, ChainPoint, Failback, Failover};
pub use state::{RecordedDrill, RecordedSnapshot, RecoveryRow, RecoveryState, Timeline};
pub use timeline::{BOOTSTRAP_EPOCH, Fork, ReservedVersions, TimelineRole};
