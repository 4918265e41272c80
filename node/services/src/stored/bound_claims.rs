//! Enforces bound claims that an earlier release stored but did not parse.
//!
//! Vault's CLI sends `bound_claims` as a string. Earlier releases stored that string, but created an issuer without those claims.
//! Such an issuer accepts only tokens that match the stored claims, and none if they cannot be read.

use crate::authn::claims;
use node_core::engine::View;
use node_domain::identity::Issuer;
use node_domain::secret::Secret;
use prost::Message as _;
use proto::v1;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The claim that a role could also bind through a separate field, which earlier releases did enforce.
const SUBJECT: &str = "sub";

/// Adds the claims of `role`, whose decrypted value is `plaintext`.
///
/// # Errors
/// If those claims cannot be read, or conflict.
pub(crate) fn add_claims(issuer: &mut Issuer, role: &Secret, plaintext: &[u8]) -> Result<(), String> {
    let fields = v1::Fields::decode(plaintext).map_err(|_| format!("{} does not contain a role", role.path))?;
    for (claim, wanted) in parse_string_claims(&fields)? {
        let before = issuer.bound_claims.insert(claim, wanted.clone());
        if before.is_some_and(|before| before != wanted) {
            return Err(format!("{} is bound to two subjects", role.path));
        }
    }
    Ok(())
}

/// Returns the stored Vault roles of this issuer, if they may contain claims that the issuer lacks.
pub(crate) fn stored_roles<'a>(view: &'a View, issuer: &Issuer) -> Vec<&'a Secret> {
    if issuer.bound_claims.keys().any(|claim| claim != SUBJECT) {
        return Vec::new();
    }
    view.state.role_entries_of(issuer.name.as_str())
}

/// Parses bound claims that were sent as a string. Other forms were already applied when the role was written.
fn parse_string_claims(stored: &v1::Fields) -> Result<BTreeMap<String, String>, String> {
    let text: Option<String> = stored.json.get("text").and_then(|json| serde_json::from_str(json).ok());
    let settings: Option<Map<String, Value>> = text.and_then(|text| serde_json::from_str(&text).ok());
    let settings = settings.ok_or("the stored settings of the role cannot be parsed")?;
    match settings.get("bound_claims") {
        // Releases that did not parse the string rejected glob patterns.
        _ if settings.get("bound_claims_type").is_some_and(|kind| kind == "glob") => Ok(BTreeMap::new()),
        Some(text @ Value::String(_)) => claims::parse_bound(text),
        _ => Ok(BTreeMap::new()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_role_that_was_kept_with_a_text_binds_what_it_says() {
        let kept = |claims: Value| {
            let text = json!({ "role_type": "jwt", "bound_claims": claims }).to_string();
            parse_string_claims(&v1::Fields { json: [("text".to_owned(), Value::from(text).to_string())].into() })
        };
        assert_eq!(kept(json!(r#"{"project": "shop"}"#)), Ok([("project".to_owned(), "shop".to_owned())].into()));
        assert!(kept(json!("project=shop")).is_err(), "nobody is let in by what is not understood");
        assert_eq!(kept(json!({ "project": "shop" })), Ok(BTreeMap::new()), "its issuer has them, or somebody took them away");
        assert_eq!(kept(json!(null)), Ok(BTreeMap::new()));
        assert!(parse_string_claims(&v1::Fields::default()).is_err(), "somebody has written over it");
    }
}
