//! Operations of audit streams, audit retention and snapshot names.
//!
//! Policies refer to them by the system paths `audit-streams/NAME`, `audit-retention/ENVIRONMENT` and `snapshot-names/NAME`.

macro_rules! audit_streams {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Create or replace a stream of the audit log to a SIEM. Also requires `audit`.
            AuditStreamPut = 540 "audit-stream.put" Cluster Destination Admin NotReplayed,
            /// List audit streams.
            AuditStreamList = 541 "audit-stream.list" Audit Query Allowed,
            /// Delete an audit stream.
            AuditStreamDelete = 542 "audit-stream.delete" Cluster Destination Admin NotReplayed,
            /// Save the position of an audit stream. The leader does this by itself.
            AuditStreamDelivered = 543 "audit-stream.delivered" nothing Progress Admin,
            /// Record that an audit stream cannot deliver. The leader does this by itself.
            AuditStreamFailed = 544 "audit-stream.failed" nothing Progress Admin,
            /// Set how long an environment's audit records stay on the nodes.
            AuditRetentionSet = 545 "audit-retention.set" Governance Setting Admin,
            /// Read how long audit records stay on the nodes.
            AuditRetentionRead = 546 "audit-retention.read" Audit Query Allowed,
            /// Name a snapshot, which protects it from pruning.
            SnapshotName = 547 "snapshot.name" Cluster Setting Admin,
            /// Remove the name of a snapshot.
            SnapshotUnname = 548 "snapshot.unname" Cluster Setting Admin,
            /// Record what an application says that it did with a secret, or refused to do.
            ApplicationEvent = 740 "application.event" Read Progress Allowed,
        }
    };
}
