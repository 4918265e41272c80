//! Signed checkpoints of the journal, and proofs.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, proofs_client::ProofsClient};

service! {
    /// Checkpoints and proofs of the journal. The crate `proto-proof` verifies them.
    Proofs as ProofsClient, raw proofs;
    calls {
        /// Has a majority of the nodes sign a checkpoint that covers every record so far.
        create_checkpoint(CreateCheckpointRequest) -> Checkpoint;
        /// Returns the newest checkpoint.
        get_checkpoint(GetCheckpointRequest) -> Checkpoint;
        /// Returns the key file.
        get_keys(GetCheckpointKeysRequest) -> CheckpointKeys;
        /// Proves that records are in the journal.
        prove(ProveRequest) -> ProveResponse;
        /// Proves that a newer checkpoint extends an older one.
        prove_consistency(ProveConsistencyRequest) -> ProveConsistencyResponse;
        /// Counts one page of the records of a period.
        summarize(SummarizeRequest) -> SummarizeResponse;
        /// Records the digest of a report.
        record_report(RecordReportRequest) -> RecordReportResponse;
    }
    streams {}
}
