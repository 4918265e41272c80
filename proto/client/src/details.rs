//! The machine-readable part of an error: its code and fields.

use proto::v1;
use proto_reason::{CODE_METADATA, FIELDS_METADATA, Fields, Kind, Reason, fields_from_header};
use tonic::{Status, metadata::MetadataMap};

use crate::error_text::TransportFailure;

/// The metadata key with the word of a rejection's [`Kind`].
const KIND_METADATA: &str = "holdfast-reason";

/// The code and the fields of an error. Act on these, and never on the message, whose wording may change.
#[derive(Clone, Debug, Default)]
pub struct ErrorDetails {
    code: Option<String>,
    fields: Fields,
    /// It classifies a code that is newer than this release's table.
    kind_word: Option<String>,
    transport: Option<TransportFailure>,
}

impl ErrorDetails {
    /// The details of a failed batch item.
    #[must_use]
    pub fn from_refusal(refusal: &v1::Refusal) -> ErrorDetails {
        let code = Some(refusal.reason_code.clone()).filter(|code| !code.is_empty());
        ErrorDetails { code, fields: fields_from_header(&refusal.fields), ..ErrorDetails::default() }
    }

    /// The details of a status that a node returned, such as the error of a raw call.
    #[must_use]
    pub fn from_status(status: &Status) -> ErrorDetails {
        let metadata = status.metadata();
        ErrorDetails {
            code: metadata_text(metadata, CODE_METADATA),
            fields: metadata_text(metadata, FIELDS_METADATA).map_or_default(|header| fields_from_header(&header)),
            kind_word: metadata_text(metadata, KIND_METADATA),
            transport: None,
        }
    }

    pub(crate) fn from_transport(failure: TransportFailure) -> ErrorDetails {
        ErrorDetails { transport: Some(failure), ..ErrorDetails::default() }
    }

    /// The stable code: that of a [`Reason`], such as `secret-version`, or else a broader word, such as `not-found`.
    #[must_use]
    pub fn reason_code(&self) -> Option<&str> {
        self.code.as_deref()
    }

    /// The fields of the reason by name.
    #[must_use]
    pub fn fields(&self) -> &Fields {
        &self.fields
    }

    /// The typed reason, if the code is in this release's table.
    #[must_use]
    pub fn reason(&self) -> Option<Reason> {
        Reason::from_fields(self.code.as_deref()?, &self.fields)
    }

    /// Whether the error belongs to this class of failures.
    #[must_use]
    pub fn is_kind(&self, kind: Kind) -> bool {
        match self.reason() {
            Some(reason) => reason.kind() == kind,
            None => self.kind_word.as_deref().or(self.reason_code()) == Some(kind.word()),
        }
    }

    /// Why no node answered. It is `None` if one did.
    #[must_use]
    pub fn transport_failure(&self) -> Option<TransportFailure> {
        self.transport
    }
}

pub(crate) fn metadata_text(metadata: &MetadataMap, name: &str) -> Option<String> {
    metadata.get(name).and_then(|value| value.to_str().ok()).map(str::to_owned)
}
