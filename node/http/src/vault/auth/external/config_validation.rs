//! Validates the configuration of a JWT, OIDC or Kubernetes mount, and completes it by OpenID Connect Discovery.

use super::issuers::{FOUND_ISSUER, FOUND_JWKS_URL, is_inline, key_source};
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::identity::{is_own_jwks_url, own_jwks_url};
use crate::vault::reply::Refusal;
use node_domain::auth_type::AuthType;
use node_domain::identity::OWN_KEYS;
use node_services::authn::jwt_rules::ca_pem;
use node_services::authn::kubernetes::REVIEWER_SET;
use node_services::authn::oidc::{ENDPOINTS_KEY, parse_discovery};
use proto::v1;
use serde_json::{Map, Value};

/// The error for a configuration without exactly one source of keys.
const ONE_SOURCE: &str = "exactly one of 'jwks_url', 'jwt_validation_pubkeys' or 'oidc_discovery_url' must be set";
/// The OIDC client secret, which is stored separately ([`super::credentials`]).
pub(super) const CLIENT_SECRET: &str = "oidc_client_secret";
/// Request fields that are not stored with the configuration: secrets, and values that the node determines itself.
const NOT_STORED: [&str; 6] = [CLIENT_SECRET, "token_reviewer_jwt", REVIEWER_SET, FOUND_JWKS_URL, FOUND_ISSUER, ENDPOINTS_KEY];

/// Validates a mount's configuration, and returns it with the discovered values added.
pub(super) async fn validate(vault: &Vault, kind: AuthType, call: &Call) -> Result<Map<String, Value>, Refusal> {
    let mut config: Map<String, Value> =
        call.body.iter().filter(|(_, value)| !value.is_null()).map(|(name, value)| (name.clone(), value.clone())).collect();
    let has_secret = call.nonempty_text(CLIENT_SECRET)?.is_some();
    config.retain(|name, _| !NOT_STORED.contains(&name.as_str()));
    if kind == AuthType::Kubernetes && !super::kubernetes::reviewer_jwt(call)?.is_empty() {
        config.insert(REVIEWER_SET.to_owned(), true.into());
    }
    let call = &call.with_body(config.clone());
    if kind == AuthType::Kubernetes {
        call.is_on("disable_iss_validation")?;
        call.nonempty_text("kubernetes_host")?.ok_or_else(|| Refusal::invalid("no host provided"))?;
        let has_ca = call.nonempty_text("kubernetes_ca_cert")?.is_some();
        if call.is_on("disable_local_ca_jwt")? && !has_ca {
            return Err(Refusal::invalid("kubernetes_ca_cert must be given when disable_local_ca_jwt is true"));
        }
        return key_source(call).map(|_| config);
    }
    let has_client = has_oidc_client(call, has_secret)?;
    if let Some(url) = call.nonempty_text("oidc_discovery_url")? {
        let invalid = |why: String| Refusal::invalid(format!("error checking oidc discovery URL: {why}"));
        let (metadata, found) = discover(vault, &url, ca_pem(&call.body)).await.map_err(invalid)?;
        if has_client {
            config.insert(ENDPOINTS_KEY.to_owned(), parse_discovery(&url, &metadata).map_err(invalid)?.into());
        }
        // Tokens carry the issuer's name exactly as its discovery document spells it.
        if let Some(issuer) = metadata.get("issuer").filter(|issuer| **issuer != url) {
            config.insert(FOUND_ISSUER.to_owned(), issuer.clone());
        }
        let found = if is_own_jwks_url(vault, call, &found) { OWN_KEYS.to_owned() } else { found };
        config.insert(FOUND_JWKS_URL.to_owned(), found.into());
        return Ok(config);
    }
    let keys = key_source(call)?.ok_or_else(|| Refusal::invalid(ONE_SOURCE))?;
    if !is_inline(&keys) && call.nonempty_text("bound_issuer")?.is_none() {
        let found = discover_issuer(vault, &call.text("jwks_url")?.unwrap_or_default(), ca_pem(&call.body)).await;
        let missing = || Refusal::invalid("bound_issuer is missing: Holdfast requires it to verify the issuer of a token");
        config.insert(FOUND_ISSUER.to_owned(), found.ok_or_else(missing)?.into());
    }
    if matches!(&keys, v1::issuer::Keys::JwksUrl(url) if is_own_jwks_url(vault, call, url)) {
        config.insert(FOUND_JWKS_URL.to_owned(), OWN_KEYS.into());
    }
    Ok(config)
}

/// Validates the OIDC client settings, and returns whether the mount has a client for browser logins.
fn has_oidc_client(call: &Call, has_secret: bool) -> Result<bool, Refusal> {
    let has_id = call.nonempty_text("oidc_client_id")?.is_some();
    if has_id != has_secret {
        return Err(Refusal::invalid("both 'oidc_client_id' and 'oidc_client_secret' must be set for OIDC"));
    }
    if has_id && call.nonempty_text("oidc_discovery_url")?.is_none() {
        return Err(Refusal::invalid("'oidc_discovery_url' must be set for OIDC"));
    }
    if has_id && key_source(call)?.is_some() {
        return Err(Refusal::invalid(ONE_SOURCE));
    }
    if call.texts("oidc_response_types")?.is_some_and(|types| types.iter().any(|kind| kind != "code")) {
        return Err(Refusal::invalid(
            "oidc_response_types has to be code: other types would expose a token in the browser's URL",
        ));
    }
    // The provider always responds in the redirect URI's query, regardless of this setting.
    match call.text("oidc_response_mode")?.as_deref() {
        None | Some("" | "query" | "form_post") => Ok(has_id),
        Some(mode) => Err(Refusal::invalid(format!("invalid response_mode: {mode:?}"))),
    }
}

/// Fetches an issuer's discovery document and JWKS URL. If the issuer is this cluster, no request is made and the document is
/// empty, because it offers no browser login.
async fn discover(vault: &Vault, issuer: &str, ca_pem: &str) -> Result<(Map<String, Value>, String), String> {
    match own_jwks_url(vault, issuer) {
        Some(own) => Ok((Map::new(), own)),
        None => vault.services.authn.key_sets.discover(issuer, ca_pem).await,
    }
}

/// Derives the issuer from a JWKS URL, and confirms it with the issuer's discovery document.
async fn discover_issuer(vault: &Vault, jwks_url: &str, ca_pem: &str) -> Option<String> {
    let (issuer, _) = jwks_url.split_once("/.well-known/")?;
    let (_, found) = discover(vault, issuer, ca_pem).await.ok()?;
    (found == jwks_url).then(|| issuer.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[tokio::test]
    async fn a_client_is_named_with_its_secret_and_with_its_issuer() {
        let url = "https://idp.example.org";
        let found = async |body: Value, has_secret| has_oidc_client(&Call::test_write(body).await, has_secret);
        assert!(!found(json!({ "oidc_discovery_url": url }), false).await.unwrap());
        let whole = json!({ "oidc_discovery_url": url, "oidc_client_id": "holdfast", "oidc_response_mode": "form_post" });
        assert!(found(whole.clone(), true).await.unwrap());
        assert!(found(whole, false).await.is_err());
        for more in [
            json!({}),
            json!({ "jwks_url": url }),
            json!({ "oidc_discovery_url": url, "jwks_url": url }),
            json!({ "oidc_discovery_url": url, "oidc_response_types": "id_token" }),
            json!({ "oidc_discovery_url": url, "oidc_response_mode": "fragment" }),
        ] {
            let mut body = json!({ "oidc_client_id": "holdfast" });
            body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            assert!(found(body, true).await.is_err(), "{more}");
        }
    }
}
