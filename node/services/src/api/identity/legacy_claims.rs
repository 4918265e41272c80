//! Enforces bound claims that an earlier release stored but did not parse.
//!
//! Vault's CLI sends `bound_claims` as a string. Earlier releases stored that string, but created an issuer without those claims.
//! Such an issuer accepts only tokens that match the stored claims, and none if they cannot be read.

use crate::authn::claims;
use crate::request::ServiceContext;
use node_core::engine::View;
use node_domain::decide::Purpose;
use node_domain::identity::Issuer;
use node_domain::ids::EnvironmentName;
use node_domain::policy::vault_settings::VAULT_ENV;
use node_domain::secret::Secret;
use prost::Message as _;
use proto::v1;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The claim that a role could also bind through a separate field, which earlier releases did enforce.
const SUBJECT: &str = "sub";

impl ServiceContext {
    /// Returns the issuer with the bound claims of its stored role added.
    ///
    /// # Errors
    /// If those claims cannot be read, or conflict.
    pub(super) async fn with_legacy_claims(&self, view: &Arc<View>, issuer: &Issuer) -> Result<Issuer, String> {
        let mut merged = issuer.clone();
        for role in stored_roles(view, issuer) {
            let Some(version) = role.live() else { continue };
            let plaintext =
                self.decrypt_version(view, &settings_env()?, role.id, version, Purpose::Setting.clearance(&version.seal)).await;
            let (_, plaintext) = plaintext.map_err(|why| format!("the bound claims of {} cannot be read: {why}", role.path))?;
            let fields = v1::Fields::decode(plaintext.expose()).map_err(|_| format!("{} does not contain a role", role.path))?;
            for (claim, wanted) in parse_string_claims(&fields)? {
                let before = merged.bound_claims.insert(claim, wanted.clone());
                if before.is_some_and(|before| before != wanted) {
                    return Err(format!("{} is bound to two subjects", role.path));
                }
            }
        }
        Ok(merged)
    }
}

fn settings_env() -> Result<EnvironmentName, String> {
    EnvironmentName::parse(VAULT_ENV).map_err(|error| error.to_string())
}

/// Returns the stored Vault roles of this issuer, if they may contain claims that the issuer lacks.
fn stored_roles<'a>(view: &'a View, issuer: &Issuer) -> Vec<&'a Secret> {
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
