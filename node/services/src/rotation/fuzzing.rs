//! The entry points of the fuzz targets for connection strings and for the replies of targets that issue keys.

use super::layout::{Change, extract_part, rewrite_text};
pub use node_adapters::keys_in_reply;
use node_core::connection_string::CredentialPart;

/// Rotates an unstructured value to `password` and `user`. Returns `None` if that is refused.
#[must_use]
pub fn rotate(text: &str, password: &str, user: &str) -> Option<String> {
    let old_user = extract_part(text, CredentialPart::User);
    let change = Change { password, user: old_user.as_ref().map(|old| (old.as_str(), user)) };
    rewrite_text(text, change).ok().map(|text| text.as_str().to_owned())
}
