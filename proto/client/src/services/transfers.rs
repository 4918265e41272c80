//! Moves and copies of secrets and folders.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1;
use proto::v1::transfers_client::TransfersClient;

service! {
    /// Moves and copies of secrets and folders.
    Transfers as TransfersClient, raw transfers;
    calls {
        /// Checks every secret before it changes any, and reports what starts or stops applying to them.
        apply(TransferRequest) -> TransferResponse;
    }
    streams {}
}
