//! Offboarding a person.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, offboarding_client::OffboardingClient};

service! {
    /// What a person holds and has set up.
    Offboarding as OffboardingClient, raw offboarding;
    calls {
        /// Lists the items of a person.
        get(GetOffboardingRequest) -> OffboardingInventory;
        /// Revokes, pauses or transfers one of the person's items.
        apply(ApplyOffboardingRequest) -> ApplyOffboardingResponse;
    }
    streams {}
}
