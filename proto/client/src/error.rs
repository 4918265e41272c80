//! The error type of client calls.

use tonic::{Code, Status, metadata::MetadataMap};
use uuid::Uuid;

use crate::{error_text, retry};

/// A failed call: refused by the cluster, or not answered.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub struct ClientError {
    /// The kind of failure, as gRPC names it.
    pub code: Code,
    /// The cluster's error message, or a description of the transport failure.
    pub message: String,
    /// The cluster's suggested fix, if any (metadata `holdfast-hint`).
    pub hint: Option<String>,
    /// The exact cause, such as `missing-policy`, or else the error code, such as `not-found`. It is for choosing advice, and may change
    /// between releases.
    pub case: Option<Box<str>>,
    /// The call's request id, as recorded in the journal (audit log).
    pub request_id: Uuid,
    /// The address of the node that the error came from.
    pub endpoint: String,
    /// The number of attempts.
    pub attempts: u32,
    /// The call may have taken effect, or still may. Retry with the same request id to find out.
    pub outcome_unknown: bool,
}

impl ClientError {
    pub(crate) fn from_status(status: &Status, request_id: Uuid, endpoint: &str, attempts: u32) -> ClientError {
        if retry::is_truncated(status) {
            let unavailable = Status::unavailable("the connection broke before the response was complete");
            let error = ClientError::from_status(&unavailable, request_id, endpoint, attempts);
            return ClientError { outcome_unknown: true, ..error };
        }
        // A status returned by a node has no source, and its message is used unchanged.
        let cause = std::error::Error::source(status);
        let message = cause.map_or_else(|| status.message().to_owned(), |cause| error_text::of(cause, endpoint));
        let code = match status.code() {
            // A transport error: no node has answered.
            Code::Unknown | Code::Internal | Code::Cancelled if cause.is_some() => Code::Unavailable,
            code => code,
        };
        let case = match cause {
            Some(_) if error_text::is_unknown_ca(&message) => Some("unknown-ca".to_owned()),
            Some(cause) => error_text::is_certificate_error(cause).then(|| "certificate".to_owned()),
            None => {
                metadata_text(status.metadata(), "holdfast-case").or_else(|| metadata_text(status.metadata(), "holdfast-reason"))
            }
        };
        ClientError {
            code,
            message,
            hint: metadata_text(status.metadata(), "holdfast-hint"),
            case: case.map(Box::from),
            request_id,
            endpoint: endpoint.to_owned(),
            attempts,
            outcome_unknown: retry::is_outcome_unknown(status),
        }
    }
}

fn metadata_text(metadata: &MetadataMap, name: &str) -> Option<String> {
    metadata.get(name).and_then(|value| value.to_str().ok()).map(str::to_owned)
}
