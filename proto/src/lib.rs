//! Holdfast's gRPC definitions: the client API ([`v1`]) and the node-to-node API ([`peer::v1`]).
//!
//! # This crate never
//! holds logic: only what the `.proto` files say, how their calls reach tonic, a `Debug` without content for messages that carry secrets,
//! the format of the timeline header, which methods are edits, enums for string fields with a closed set of values, and the sentences
//! for warnings that responses carry as numbers.

pub mod edits;
mod redacted;
mod sets;
mod timeline;
pub mod tls;
mod transfers;
mod unary;
mod values;
mod warnings;

pub use timeline::{TIMELINE_METADATA, Timeline};
pub use values::{is_empty_field, is_empty_value};
pub use warnings::{WARNING_METADATA, warnings_in};

/// The header with a node id: in a request, the member that must handle it; in the response, the one that did.
pub const NODE_METADATA: &str = "holdfast-node";

/// The metadata key of a final refusal. Its value is a request id: no attempt with that id, message and token was or will be applied.
pub const FINAL_METADATA: &str = "holdfast-final";

/// The metadata key by which a node states that a failed proxy call did not reach the upstream server. Only such a call may be repeated.
pub const NOT_SENT_METADATA: &str = "holdfast-not-sent";

/// Every message and service, for reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptor.bin"));

// `for_each_service!` and `with_unary_methods!`, from which the Rust client and the server generate their methods.
include!(concat!(env!("OUT_DIR"), "/service_macros.rs"));

/// The client API.
#[allow(missing_docs, unreachable_pub, clippy::all)]
pub mod v1 {
    pub use crate::sets::*;

    tonic::include_proto!("holdfast.v1");
}

/// The node-to-node API.
pub mod peer {
    /// Version 1.
    #[allow(missing_docs, unreachable_pub, clippy::all)]
    pub mod v1 {
        tonic::include_proto!("holdfast.peer.v1");
    }
}
