//! The reasons for which a request fails, for code that must tell them apart.
//!
//! [`Reason`] is the one table of them. Each entry has a stable code, typed fields and a message. A server sends the code and the
//! fields beside the message, and a client rebuilds the entry with [`Reason::from_fields`]. A failure that no code acts on needs no
//! entry: its code is the word of its [`Kind`].
//!
//! # This crate never
//! reads a message. What stored records need is in the `stored` module of the crate that reads them.

mod access;
mod declare;
mod fields;
mod kind;
mod object_kind;
mod table;

pub use access::{Access, SYSTEM};
pub use fields::{Fields, fields_from_header, fields_to_header};
pub use kind::Kind;
pub use object_kind::ObjectKind;
pub use table::{NO_RULE, Reason, format_time};

/// The gRPC metadata key, and HTTP header, with the code of an error.
pub const CODE_METADATA: &str = "holdfast-code";
/// The gRPC metadata key with the fields of an error, as a JSON object.
pub const FIELDS_METADATA: &str = "holdfast-fields";
