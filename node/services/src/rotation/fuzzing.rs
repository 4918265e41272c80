//! The entry points of the fuzz targets for connection strings, cron expressions, AWS access keys and the replies of targets that issue keys.

use super::access_key;
use super::credential::Credential;
use super::layout::{Change, extract_part, rewrite_text};
use node_adapters::Key;
pub use node_adapters::keys_in_reply;
use node_core::connection_string::CredentialPart;

/// Rotates an unstructured value to `password` and `user`. Returns `None` if that is refused.
#[must_use]
pub fn rotate(text: &str, password: &str, user: &str) -> Option<String> {
    let old_user = extract_part(text, CredentialPart::User);
    let change = Change { password, user: old_user.as_ref().map(|old| (old.as_str(), user)) };
    rewrite_text(text, change).ok().map(|text| text.as_str().to_owned())
}

/// Replaces the AWS access key in a structured value. Returns the key id found in the result, which is empty if the result
/// has none or cannot be parsed. Returns `None` if the input is refused.
#[must_use]
pub fn replace_access_key(fields: &[u8], id: &str) -> Option<String> {
    let parse = |bytes: &[u8]| Credential::parse(bytes.to_vec().into(), true).ok();
    let key = Key { id: id.to_owned(), secret: b"a/b+c".to_vec().into() };
    let (replaced, _) = access_key::replace(&parse(fields)?, &key).ok()?;
    Some(parse(replaced.as_slice()).as_ref().and_then(access_key::find).map(|found| found.id).unwrap_or_default())
}

/// Whether `text` is accepted as a cron expression.
#[must_use]
pub fn is_cron_expression(text: &str) -> bool {
    super::cron::parse(text).is_some()
}
