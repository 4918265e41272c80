//! Digests the settings of an OIDC or LDAP mount that determine a user's identity. The configuration is encrypted, so the
//! two-person rule detects changes through this digest.

use node_domain::limits;
use node_domain::state::AuthMount;
use proto_cloud::http::sha256_hex;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;
use serde_json::{Map, Value};

/// The settings in the digest. The provider's URL, keys and client id are left out, because each role stores them.
const SETTINGS: [&str; 6] = ["oidc_discovery_ca_pem", "certificate", "userdn", "userattr", "userfilter", "upndomain"];

/// Returns the value of `AuthMount::TRUST` when the configuration `after` replaces `before`. `stored` is the previous value.
///
/// Earlier releases stored no digest. The value then stays empty until a setting changes, because adding a digest would itself
/// look like a change.
#[must_use]
pub fn updated_digest(stored: Option<String>, before: Option<&Map<String, Value>>, after: &Map<String, Value>) -> String {
    let new = digest(after);
    if stored.is_none() && before.is_some_and(|before| digest(before) == new) { String::new() } else { new }
}

/// Returns these settings as metadata entries, for display when a change is confirmed. Certificates appear as their fingerprints.
#[must_use]
pub fn details(config: &Map<String, Value>) -> Vec<(String, String)> {
    const TRUNCATED: &str = " (truncated: read the mount's configuration)";
    let detail = |name: &str| {
        let text = config.get(name).and_then(Value::as_str).map(str::trim).filter(|text| !text.is_empty())?;
        let mut display = if matches!(name, "oidc_discovery_ca_pem" | "certificate") {
            let hashes: Vec<_> = CertificateDer::pem_slice_iter(text.as_bytes()).flatten().map(|der| sha256_hex(&der)).collect();
            format!("SHA-256 {}", hashes.join(" and "))
        } else {
            format!("{text:?}")
        };
        if display.len() > limits::CUSTOM_VALUE_BYTES_MAX {
            display = limits::truncate(display, limits::CUSTOM_VALUE_BYTES_MAX - TRUNCATED.len()) + TRUNCATED;
        }
        Some((format!("{}{name}", AuthMount::TRUST_DETAIL), display))
    };
    SETTINGS.into_iter().filter_map(detail).collect()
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
            assert_eq!(updated_digest(stored.clone(), Some(&before), &with("binddn")), unchanged);
            assert_ne!(updated_digest(stored, Some(&before), &with("certificate")), unchanged);
        }
    }
}
