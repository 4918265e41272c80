//! Tells the two-person rule when the encrypted configuration of an OIDC or LDAP mount changes who a login is.

use serde_json::{Map, Value};

/// The provider's URL, keys and client id are missing here, because each role stores them.
const SETTINGS: [&str; 6] = ["oidc_discovery_ca_pem", "certificate", "userdn", "userattr", "userfilter", "upndomain"];

/// The value of `AuthMount::TRUST` for a configuration that replaces `before`, whose value was `stored`.
///
/// Earlier releases stored none. It stays empty while nothing changes, because its appearance counts as a change.
#[must_use]
pub fn after_write(stored: Option<String>, before: Option<&Map<String, Value>>, after: &Map<String, Value>) -> String {
    let new = digest(after);
    if stored.is_none() && before.is_some_and(|before| digest(before) == new) { String::new() } else { new }
}

pub(crate) fn digest(config: &Map<String, Value>) -> String {
    let values = SETTINGS.map(|name| config.get(name).and_then(Value::as_str).unwrap_or_default().trim());
    blake3::hash(Value::from(values.to_vec()).to_string().as_bytes()).to_hex().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_ca_is_a_change_and_another_bind_account_is_not() {
        let with = |name: &str| Map::from_iter([(name.to_owned(), Value::from("other"))]);
        let before = Map::new();
        for stored in [None, Some(digest(&before))] {
            let unchanged = stored.clone().unwrap_or_default();
            assert_eq!(after_write(stored.clone(), Some(&before), &with("binddn")), unchanged);
            assert_ne!(after_write(stored, Some(&before), &with("certificate")), unchanged);
        }
    }
}
