//! Forced promotion of standbys, and failback.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, branches_client::BranchesClient, failover_client::FailoverClient};

service! {
    /// Promotes the standbys after the loss of the primary region.
    Failover as FailoverClient, raw failover;
    calls {
        /// Previews, starts or resumes a promotion.
        promote(PromoteStandbysRequest) -> PromoteStandbysResponse;
        /// Returns the progress of the promotion.
        progress(FailoverProgressRequest) -> FailoverProgressResponse;
    }
    streams {}
}

service! {
    /// The audit records that an old primary wrote after a promotion.
    Branches as BranchesClient, raw branches;
    calls {
        /// Lists the branch of each promotion.
        list(ListBranchesRequest) -> ListBranchesResponse;
        /// Uploads one exported file.
        upload(UploadBranchRequest) -> UploadBranchResponse;
        /// Verifies a branch, and lists its changes.
        verify(BranchRequest) -> VerifyBranchResponse;
        /// Declares that the remaining old nodes are gone.
        close(BranchRequest) -> Branch;
    }
    streams {}
}
