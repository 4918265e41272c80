//! SCIM: the users that an identity provider has sent for an auth mount.
//!
//! A user here is only the provider's statement. It is no login, and has no policy or group, so storing one grants nothing.

mod command;
mod event;
mod state;
mod user;

pub use command::{ScimCommand, UserWrite};
pub use event::{ScimConnection, ScimEvent, ScimRow};
pub use state::Scim;
pub use user::{AttributeChange, Deactivation, Email, LoginKeys, MatchKind, ScimId, ScimUser, TextField, UserAttributes};

/// The system path by which policies refer to SCIM at all mounts.
pub const FOLDER: &str = "scim/";

/// The system path of SCIM at a mount. It is also the principal of the mount's token.
#[must_use]
pub fn scim_path(mount: &str) -> String {
    format!("{FOLDER}{mount}")
}
