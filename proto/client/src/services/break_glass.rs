//! Emergency access, and the inbox of everything that needs approval.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, approvals_client::ApprovalsClient, break_glass_client::BreakGlassClient};

service! {
    /// Emergency access that needs approval, expires automatically, and is reviewed.
    BreakGlass as BreakGlassClient, raw break_glass;
    calls {
        /// Creates or replaces a profile. Open requests and active grants of the old version end.
        put_profile(PutBreakGlassProfileRequest) -> BreakGlassProfile;
        /// Shows a profile, with what would hinder a request today.
        get_profile(GetBreakGlassProfileRequest) -> BreakGlassProfile;
        /// Lists the profiles that the caller may see.
        list_profiles(ListBreakGlassProfilesRequest) -> ListBreakGlassProfilesResponse;
        /// Deletes a profile. Its open requests and active grants end.
        delete_profile(DeleteBreakGlassProfileRequest) -> DeleteBreakGlassProfileResponse;
        /// Requests emergency access, or starts a drill.
        request(CreateBreakGlassRequest) -> BreakGlassRequest;
        /// Shows a request.
        get(GetBreakGlassRequest) -> BreakGlassRequest;
        /// Lists the requests that the caller may see, the newest first.
        list(ListBreakGlassRequest) -> ListBreakGlassResponse;
        /// Approves another person's request.
        approve(ApproveBreakGlassRequest) -> BreakGlassRequest;
        /// Denies a request. One denial is final.
        deny(CloseBreakGlassRequest) -> BreakGlassRequest;
        /// Withdraws the caller's own request.
        withdraw(CloseBreakGlassRequest) -> BreakGlassRequest;
        /// Starts an approved grant. Its token is only in this response.
        activate(ActivateBreakGlassRequest) -> ActivateBreakGlassResponse;
        /// Ends an active grant early.
        end(CloseBreakGlassRequest) -> BreakGlassRequest;
        /// Signs off the review of an ended grant.
        review(ReviewBreakGlassRequest) -> BreakGlassRequest;
        /// Returns the data of the incident report.
        report(GetBreakGlassRequest) -> BreakGlassReport;
    }
    streams {}
}

service! {
    /// One inbox for change requests, break-glass requests and reviews, promotions and emergency rotations.
    Approvals as ApprovalsClient, raw approvals;
    calls {
        /// Lists what waits for approval or review, the oldest first.
        list(ListApprovalsRequest) -> ListApprovalsResponse;
    }
    streams {}
}
