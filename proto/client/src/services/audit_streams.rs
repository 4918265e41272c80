//! Audit streams, audit retention and snapshot names.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1;
use proto::v1::audit_retention_client::AuditRetentionClient;
use proto::v1::audit_streams_client::AuditStreamsClient;
use proto::v1::snapshot_names_client::SnapshotNamesClient;

service! {
    /// Streams of the audit log to a SIEM.
    AuditStreams as AuditStreamsClient, raw audit_streams;
    calls {
        /// Creates or replaces a stream.
        put(PutAuditStreamRequest) -> AuditStream;
        /// Lists all streams with their lag.
        list(ListAuditStreamsRequest) -> ListAuditStreamsResponse;
        /// Deletes a stream.
        delete(DeleteAuditStreamRequest) -> DeleteAuditStreamResponse;
    }
    streams {}
}

service! {
    /// How long audit records stay on the nodes.
    AuditRetention as AuditRetentionClient, raw audit_retention;
    calls {
        /// Sets the minimum for one environment.
        set(SetAuditRetentionRequest) -> AuditRetentionSettings;
        /// Returns all settings.
        get(GetAuditRetentionRequest) -> AuditRetentionSettings;
    }
    streams {}
}

service! {
    /// Names of snapshots in the backup location.
    SnapshotNames as SnapshotNamesClient, raw snapshot_names;
    calls {
        /// Names a full snapshot, which is then never pruned.
        put(PutSnapshotNameRequest) -> SnapshotName;
        /// Lists the names.
        list(ListSnapshotNamesRequest) -> ListSnapshotNamesResponse;
        /// Removes a name.
        delete(DeleteSnapshotNameRequest) -> DeleteSnapshotNameResponse;
    }
    streams {}
}
