//! Why a call did not give its answer.

use tonic::{Code, Status, metadata::MetadataMap};
use uuid::Uuid;

use crate::{error_text, retry};

/// A call that ended without its answer: refused by the cluster, or never answered.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub struct ClientError {
    /// The kind of failure, as gRPC names it.
    pub code: Code,
    /// What happened, in the cluster's words where it answered.
    pub message: String,
    /// What to do about it, where the cluster said so (metadata `holdfast-hint`).
    pub hint: Option<String>,
    /// The exact cause, such as `missing-policy`, or else the error code, such as `not-found`. It is for choosing advice, and may change
    /// between releases.
    pub case: Option<Box<str>>,
    /// The id under which the journal holds the call.
    pub request_id: Uuid,
    /// The node that was asked last.
    pub endpoint: String,
    /// How many times a node was asked.
    pub attempts: u32,
    /// The call may have been done, or may yet be: only asking again with the same request id tells.
    pub outcome_unknown: bool,
}

impl ClientError {
    pub(crate) fn from_status(status: &Status, request_id: Uuid, endpoint: &str, attempts: u32) -> ClientError {
        if retry::is_truncated(status) {
            let unavailable = Status::unavailable("the connection broke before the response was complete");
            let error = ClientError::from_status(&unavailable, request_id, endpoint, attempts);
            return ClientError { outcome_unknown: true, ..error };
        }
        // What a node answers has nothing below it: these are its words.
        let cause = std::error::Error::source(status);
        let message = cause.map_or_else(|| status.message().to_owned(), |cause| error_text::of(cause, endpoint));
        let code = match status.code() {
            // No node has answered: that is all that is known.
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
