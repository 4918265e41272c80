//! Client and system commands for audit streams.

use super::{ApplicationEvent, Destination, RETENTION_FOLDER, STREAMS_FOLDER, retention_path, snapshot_name_path, stream_path};
use crate::areas::Described;
use crate::ids::{EnvironmentName, IdentityName, Revision};
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// Commands from authenticated clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AuditStreamsCommand {
    /// Without `from`, a new stream starts at this request, and an existing one keeps its cursor.
    Put {
        name: IdentityName,
        description: String,
        destination: Destination,
        from: Option<Revision>,
    },
    List,
    Delete {
        name: IdentityName,
    },
    /// A `keep_ms` of 0 removes the setting.
    SetRetention {
        environment: EnvironmentName,
        keep_ms: u64,
    },
    ReadRetention,
    /// Names are stored beside the snapshots, because they must outlive the cluster. The log only authorizes and records the change.
    NameSnapshot {
        name: String,
    },
    UnnameSnapshot {
        name: String,
    },
    RecordEvent(Box<ApplicationEvent>),
}

/// The leader's delivery reports for the stream `name`. `version` is the record that last wrote the stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AuditStreamsSystemCommand {
    Delivered { name: IdentityName, version: Revision, through: Revision },
    Failed { name: IdentityName, version: Revision, error: String },
}

impl Described for AuditStreamsCommand {
    fn describe(&self) -> (Operation, String, String) {
        use AuditStreamsCommand as C;
        let (operation, subject) = match self {
            C::Put { name, .. } => (Operation::AuditStreamPut, stream_path(name.as_str())),
            C::List => (Operation::AuditStreamList, STREAMS_FOLDER.to_owned()),
            C::Delete { name } => (Operation::AuditStreamDelete, stream_path(name.as_str())),
            C::SetRetention { environment, .. } => (Operation::AuditRetentionSet, retention_path(environment.as_str())),
            C::ReadRetention => (Operation::AuditRetentionRead, RETENTION_FOLDER.to_owned()),
            C::NameSnapshot { name } => (Operation::SnapshotName, snapshot_name_path(name)),
            C::UnnameSnapshot { name } => (Operation::SnapshotUnname, snapshot_name_path(name)),
            C::RecordEvent(event) => return (Operation::ApplicationEvent, event.environment.to_string(), event.path.to_string()),
        };
        (operation, String::new(), subject)
    }
}

impl Described for AuditStreamsSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (operation, name) = match self {
            AuditStreamsSystemCommand::Delivered { name, .. } => (Operation::AuditStreamDelivered, name),
            AuditStreamsSystemCommand::Failed { name, .. } => (Operation::AuditStreamFailed, name),
        };
        (operation, String::new(), stream_path(name.as_str()))
    }
}
