//! Edits of configuration objects.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1;
use proto::v1::edits_client::EditsClient;

service! {
    /// Edits of configuration objects, with a report of their effect.
    Edits as EditsClient, raw edits;
    calls {
        /// Calls a method that writes or deletes an object. [`Client::with_edit_observer`] does this for typed requests.
        apply(ApplyEditRequest) -> ApplyEditResponse;
        /// Changes the named fields of an object and keeps all others.
        update(UpdateObjectRequest) -> EditReport;
    }
    streams {}
}
