//! Where the audit log goes besides the nodes: streams to a SIEM, retention per environment, and names of backups.

mod application_event;
mod command;
mod event;
mod state;
mod stream;

pub use application_event::ApplicationEvent;
pub use command::{AuditStreamsCommand, AuditStreamsSystemCommand};
pub use event::AuditStreamsEvent;
pub use state::{AuditStreams, AuditStreamsRow};
pub use stream::{Destination, Stream, StreamFailure, StreamKind};

/// The folder of streams in policies and records.
pub const STREAMS_FOLDER: &str = "audit-streams/";
/// The folder of retention settings in policies and records.
pub const RETENTION_FOLDER: &str = "audit-retention/";

/// The system path of a stream.
#[must_use]
pub fn stream_path(name: &str) -> String {
    format!("{STREAMS_FOLDER}{name}")
}

/// The system path of an environment's retention.
#[must_use]
pub fn retention_path(environment: &str) -> String {
    format!("{RETENTION_FOLDER}{environment}")
}

/// The system path of a snapshot's name.
#[must_use]
pub fn snapshot_name_path(name: &str) -> String {
    format!("snapshot-names/{name}")
}
