//! Granting policies and confirming logins.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, administration_client::AdministrationClient};

service! {
    /// Administration that needs no approval.
    Administration as AdministrationClient, raw administration;
    calls {
        /// Adds policies, permanently or for a limited time.
        grant(GrantPoliciesRequest) -> AdministrationResponse;
        /// Lists temporary grants and delegations.
        list_grants(ListPolicyGrantsRequest) -> ListPolicyGrantsResponse;
        /// Confirms that a user is an independent person.
        confirm_user(ConfirmUserRequest) -> AdministrationResponse;
    }
    streams {}
}
