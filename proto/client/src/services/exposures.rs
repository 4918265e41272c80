//! Exposed values.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, exposures_client::ExposuresClient};

service! {
    /// Values known to a person who should not have them.
    Exposures as ExposuresClient, raw exposures;
    calls {
        /// Lists exposed values.
        list(ListExposuresRequest) -> ListExposuresResponse;
        /// Accepts the risk that an exposed value stays in use.
        sign_off(SignOffExposureRequest) -> SignOffResponse;
        /// Confirms that a leaver cannot use an account.
        sign_off_account(SignOffAccountRequest) -> SignOffResponse;
    }
    streams {}
}
