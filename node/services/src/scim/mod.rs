//! The messages of SCIM 2.0 (RFC 7643 and 7644), as Okta and Microsoft Entra ID send them. `node-areas` serves the endpoints.
//!
//! Names of attributes and operations are case-insensitive. An error never quotes a value, which may be a password.

mod attributes;
pub mod discovery;
mod error;
mod json;
mod notices;
mod query;
mod requests;
pub mod resources;
#[cfg(test)]
mod tests;

pub use error::{ScimError, response};
pub use notices::{Notice, find_notice};
pub use query::{Filter, Projection, Query};
pub use requests::{parse_patch, parse_user};

/// The path below which each mount has its endpoints.
pub const PREFIX: &str = "/scim/v2/";

const USER_SCHEMA: &str = "urn:ietf:params:scim:schemas:core:2.0:User";
