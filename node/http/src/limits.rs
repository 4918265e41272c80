//! The limits that apply before a request is parsed. They bound the memory and time of parsing; the services then check the exact,
//! usually smaller limits of each field.
//!
//! Every string, list and map of the API has a default limit here, so a new field is bounded from the start.

pub(crate) mod grpc;
mod protobuf;

#[doc(hidden)]
pub use grpc::scan;

use node_domain::Rejection;
use node_domain::limits::{
    GROUP_MEMBERS_MAX, SSH_TEXT_BYTES_MAX, TRANSACTION_BYTES_MAX, TRANSIT_BATCH_MAX, VALUE_BYTES_MAX, VALUE_DEPTH_MAX,
    VALUE_ELEMENTS_MAX, VALUE_OBJECTS_MAX,
};
use node_services::request::grpc::RECEIVE_BYTES_MAX;
use node_services::request::json_limits::{Excess, JsonLimits};
use prost_reflect::FieldDescriptor;
use std::time::Duration;

/// The largest HTTP body: as much as a gRPC message, which is a third larger as JSON.
pub(crate) const BODY_BYTES_MAX: usize = 12 << 20;
/// Parameters in the query of a REST request, and items of most lists.
pub const ITEMS_MAX: usize = 1024;
/// Vault API requests that a node completes at the same time after their clients have disconnected.
pub(crate) const ABANDONED_REQUESTS_MAX: usize = 128;
/// How long a node keeps working on an abandoned request.
pub(crate) const ABANDONED_REQUEST_TIME_MAX: Duration = Duration::from_secs(60);
/// Allowance for what a request has besides its value: metadata, options, and the objects around them.
const ENVELOPE: usize = 512;

/// A JSON body that has neither secret values nor data to encrypt.
pub const SETTINGS: JsonLimits = JsonLimits {
    bytes: 1 << 20,
    depth: VALUE_DEPTH_MAX + 2,
    values: 32_768,
    objects: 4096,
    members: 4096,
    items: GROUP_MEMBERS_MAX,
};

/// A JSON body with one secret value, which is a third larger in base64.
pub const VALUE: JsonLimits = JsonLimits {
    bytes: VALUE_BYTES_MAX * 3 / 2,
    depth: VALUE_DEPTH_MAX + 2,
    values: VALUE_ELEMENTS_MAX + ENVELOPE,
    objects: VALUE_OBJECTS_MAX + ENVELOPE,
    ..JsonLimits::FIELDS
};

/// A JSON body with the values of a transaction.
pub const TRANSACTION: JsonLimits = JsonLimits { bytes: TRANSACTION_BYTES_MAX * 3 / 2, depth: VALUE.depth + 3, ..VALUE };

/// A JSON body with transactions in several environments.
pub const TRANSACTIONS: JsonLimits = JsonLimits { depth: TRANSACTION.depth + 2, ..TRANSACTION };

/// A JSON body with data to encrypt, decrypt or sign.
pub const BATCH: JsonLimits = JsonLimits {
    bytes: BODY_BYTES_MAX,
    values: VALUE_ELEMENTS_MAX,
    objects: TRANSIT_BATCH_MAX + ENVELOPE,
    items: TRANSIT_BATCH_MAX,
    ..SETTINGS
};

/// The most items of a repeated field, or entries of a map.
#[must_use]
pub fn items_max(field: &FieldDescriptor) -> usize {
    items_max_by_name(field.parent_message().name(), field.name())
}

fn items_max_by_name(message: &str, field: &str) -> usize {
    match (message, field) {
        ("EncryptRequest" | "DecryptRequest" | "SignRequest", "items") => TRANSIT_BATCH_MAX,
        ("Fields", "json") | ("PatchRequest" | "ProposedPatch", "remove") => VALUE_OBJECTS_MAX,
        // An SSH role is limited by the total size of its names.
        ("SshRole" | "SshCertificateTerms" | "SshPasswordTerms", _) => SSH_TEXT_BYTES_MAX / 4,
        ("PutGroupRequest", "members") => node_domain::limits::GROUP_MEMBERS_MAX,
        _ => ITEMS_MAX,
    }
}

/// The most bytes of a string or bytes field, of each item of a list of them, or of each value of a map.
#[must_use]
pub fn bytes_max(field: &FieldDescriptor) -> usize {
    bytes_max_by_name(field.parent_message().name(), field.name())
}

fn bytes_max_by_name(message: &str, field: &str) -> usize {
    match (message, field) {
        // The services limit secret values themselves, with a dedicated error code. Data to encrypt may fill the message.
        ("Value" | "Fields" | "PlainText" | "SealedText" | "SignedText", _) | (_, "associated_data" | "backup" | "context") => {
            RECEIVE_BYTES_MAX
        }
        ("ApplyEditRequest", "payload") => RECEIVE_BYTES_MAX,
        ("FieldUpdate", "values") => 256 << 10,
        (_, "bundle") => SETTINGS.bytes,
        (_, "ca_pem" | "contents" | "jwks" | "jwt" | "private_key" | "report" | "request" | "seal_file" | "upstream_ca") => {
            256 << 10
        }
        _ => SSH_TEXT_BYTES_MAX,
    }
}

/// Builds the rejection for a JSON body that exceeds `limits`. An oversized secret value gets `Rejection::Limit`, as it does from
/// the services.
pub(crate) fn refusal(limits: &JsonLimits, excess: Excess) -> Rejection {
    let why = format!("the request is too large: it has {excess}");
    let has_values = [VALUE.bytes, TRANSACTION.bytes].contains(&limits.bytes);
    if has_values && matches!(excess, Excess::Bytes(_)) { Rejection::Limit(why) } else { Rejection::Invalid(why) }
}
