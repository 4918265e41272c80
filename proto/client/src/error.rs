//! The error type of client calls.

use proto_reason::{Fields, Reason};
use tonic::{Code, Status};
use uuid::Uuid;

use crate::{
    details::{ErrorDetails, metadata_text},
    error_text::{self, TransportFailure},
    retry,
};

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
    /// The call's request id, as recorded in the journal (audit log).
    pub request_id: Uuid,
    /// The address of the node that the error came from.
    pub endpoint: String,
    /// The number of attempts.
    pub attempts: u32,
    /// The call may have taken effect, or still may. Retry with the same request id to find out.
    pub outcome_unknown: bool,
    /// The code and the fields. They are boxed to keep `Result`s small.
    pub details: Box<ErrorDetails>,
}

impl ClientError {
    /// The typed reason, if the cluster gave one that is in this release's table.
    #[must_use]
    pub fn reason(&self) -> Option<Reason> {
        self.details.reason()
    }

    /// The stable code: that of a [`Reason`], such as `secret-version`, or else a broader word, such as `not-found`.
    #[must_use]
    pub fn reason_code(&self) -> Option<&str> {
        self.details.reason_code()
    }

    /// The fields of the reason by name.
    #[must_use]
    pub fn fields(&self) -> &Fields {
        self.details.fields()
    }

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
        let transport = cause.map(|cause| TransportFailure::of(cause, endpoint));
        ClientError {
            code,
            message,
            hint: metadata_text(status.metadata(), "holdfast-hint"),
            request_id,
            endpoint: endpoint.to_owned(),
            attempts,
            outcome_unknown: retry::is_outcome_unknown(status),
            details: Box::new(transport.map_or_else(|| ErrorDetails::from_status(status), ErrorDetails::from_transport)),
        }
    }
}
