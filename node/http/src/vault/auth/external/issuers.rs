//! Builds a Holdfast issuer from a mount's configuration (who signs the JWTs) and a role (which of them may log in).

use super::aws;
use super::pem_keys::key_set;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use node_domain::auth_type::AuthType;
use node_domain::identity::{ANY_ISSUER, Issuer, NO_AUDIENCE, NONCE, OIDC_ONLY, OWN_KEYS, has_no_identity_claim};
use node_services::authn::claims::{any_of, as_patterns, parse_bound};
use node_services::authn::oidc::ENDPOINTS_KEY;
use proto::v1;
use serde_json::Value;
use std::collections::BTreeMap;

/// The default issuer of Kubernetes service account tokens.
const KUBERNETES_ISSUER: &str = "https://kubernetes.default.svc.cluster.local";
/// The discovered JWKS URL. It is stored with the mount's configuration and returned on reads, because the holder of its keys can
/// log in as anyone.
pub(super) const FOUND_JWKS_URL: &str = "found_jwks_url";
/// The discovered issuer name, which applies if `bound_issuer` is not set. It is stored and returned in the same way.
pub(super) const FOUND_ISSUER: &str = "found_issuer";
/// The error for a role that lacks a required audience.
const NEEDS_AUDIENCE: &str =
    "bound_audiences has to name an audience: Holdfast rejects tokens that may be meant for another service";

/// Whether the public keys are configured directly, not by URL. Any holder of one of the private keys is then the issuer.
pub(super) fn is_inline(keys: &v1::issuer::Keys) -> bool {
    matches!(keys, v1::issuer::Keys::Jwks(_))
}

/// Returns a mount's verification keys: an inline key set or a JWKS URL.
pub(super) fn key_source(mount: &Call) -> Result<Option<v1::issuer::Keys>, Refusal> {
    let setting = |name: &str| mount.nonempty_text(name);
    for name in ["jwt_validation_pubkeys", "pem_keys"] {
        let pems: Vec<String> = match mount.body.get(name) {
            Some(Value::String(text)) if text.is_empty() => Vec::new(),
            // PEM contains no commas, so splitting at them is safe.
            _ => mount.texts(name)?.unwrap_or_default(),
        };
        if !pems.is_empty() {
            return key_set(&pems).map(|set| Some(v1::issuer::Keys::Jwks(set))).map_err(Refusal::invalid);
        }
    }
    let kubernetes_url = setting("kubernetes_host")?.map(|host| format!("{}/openid/v1/jwks", host.trim_end_matches('/')));
    let configured = setting("jwks_url")?;
    let found = setting(FOUND_JWKS_URL)?;
    let url = if found.as_deref() == Some(OWN_KEYS) { found } else { configured.or(found).or(kubernetes_url) };
    Ok(url.map(v1::issuer::Keys::JwksUrl))
}

/// Whether a role is for OIDC browser logins.
pub(super) fn is_oidc(kind: AuthType, role: &Call) -> Result<bool, Refusal> {
    if kind == AuthType::Kubernetes {
        return Ok(false);
    }
    match role.text("role_type")?.as_deref() {
        Some("jwt") => Ok(false),
        None | Some("" | "oidc") => Ok(true),
        Some(other) => Err(Refusal::invalid(format!("invalid 'role_type': {other}"))),
    }
}

/// Builds the issuer for a role. Returns `None` while the mount has no keys or, for an OIDC role, no OIDC client.
pub(super) fn build_issuer(
    kind: AuthType,
    name: String,
    mount: Option<&Call>,
    role: &Call,
    grants: v1::Grants,
) -> Result<Option<v1::Issuer>, Refusal> {
    if kind == AuthType::Aws {
        return aws::build_issuer(name, mount, role, grants);
    }
    if is_oidc(kind, role)? {
        return oidc_issuer(name, mount, role, grants);
    }
    let keys = mount.map(key_source).transpose()?.flatten();
    let url = mount.map(configured_issuer).transpose()?.flatten();
    let is_kubernetes = kind == AuthType::Kubernetes;
    let (audience, bound_claims) = if is_kubernetes { kubernetes_bindings(role)? } else { jwt_bindings(role)? };
    if !is_kubernetes {
        check_binding(keys.as_ref(), url.as_ref(), audience.as_deref(), &bound_claims)?;
    }
    let Some(keys) = keys else { return Ok(None) };
    let url = url.unwrap_or_else(|| default_issuer(kind));
    Ok(Some(v1::Issuer {
        name,
        audience: audience.unwrap_or_else(|| if is_kubernetes { url.clone() } else { NO_AUDIENCE.to_owned() }),
        url,
        keys: Some(keys),
        // A role that binds no identifying claim admits every subject.
        any_subject: has_no_identity_claim(&bound_claims),
        bound_claims,
        grants: Some(grants),
        groups_claim: if is_kubernetes { String::new() } else { role.text("groups_claim")?.unwrap_or_default() },
        ..Default::default()
    }))
}

/// Builds the issuer for an OIDC role. Returns `None` while the mount has no OIDC client.
///
/// Unless the role binds claims, it admits everyone whom the provider allows to use that client.
fn oidc_issuer(name: String, mount: Option<&Call>, role: &Call, grants: v1::Grants) -> Result<Option<v1::Issuer>, Refusal> {
    if role.texts("allowed_redirect_uris")?.is_none_or(|uris| uris.is_empty()) {
        return Err(Refusal::invalid("'allowed_redirect_uris' must be set if 'role_type' is 'oidc' or unspecified."));
    }
    // An earlier release stored the client id without its secret, and did not discover the endpoints.
    let Some(mount) = mount.filter(|mount| mount.body.contains_key(ENDPOINTS_KEY)) else { return Ok(None) };
    let (Some(keys), Some(url), Some(audience)) =
        (key_source(mount)?, configured_issuer(mount)?, mount.nonempty_text("oidc_client_id")?)
    else {
        return Ok(None);
    };
    if role.text("callback_mode")?.is_some_and(|mode| !["", "client"].contains(&mode.as_str())) {
        return Err(Refusal::invalid(
            "callback_mode has to be client: the browser must be redirected to the program that started the login",
        ));
    }
    if !role.texts("oauth2_metadata")?.unwrap_or_default().is_empty() {
        return Err(Refusal::invalid(
            "oauth2_metadata is not supported by Holdfast: the identity provider's tokens are never returned",
        ));
    }
    let mut bound_claims = bound_claims(role)?;
    let audiences = role.texts("bound_audiences")?.unwrap_or_default();
    if !audiences.is_empty() {
        bound_claims.insert("aud".to_owned(), any_of(&audiences));
    }
    bound_claims.insert(NONCE.to_owned(), OIDC_ONLY.to_owned());
    let groups_claim = role.text("groups_claim")?.unwrap_or_default();
    Ok(Some(v1::Issuer {
        name,
        url,
        audience,
        keys: Some(keys),
        bound_claims,
        grants: Some(grants),
        groups_claim,
        ..Default::default()
    }))
}

/// Whether an existing issuer matches the settings of a role and its mount. It may bind fewer claims, because an earlier release
/// ignored those sent as a string.
pub(super) fn matches_settings(kind: AuthType, mount: &Call, role: &Call, existing: &Issuer) -> Result<bool, Refusal> {
    let expected = build_issuer(kind, String::new(), Some(mount), role, v1::Grants::default())?;
    Ok(expected.is_some_and(|expected| {
        let is_bound = |(claim, wanted): (&String, &String)| expected.bound_claims.get(claim) == Some(wanted);
        expected.url == existing.url && expected.audience == existing.audience && existing.bound_claims.iter().all(is_bound)
    }))
}

/// Returns the mount's value for [`Issuer::SOURCE`], which identifies its token issuer and keys, or `None` if it has no keys.
pub(super) fn source(kind: AuthType, mount: &Call) -> Result<Option<String>, Refusal> {
    if kind == AuthType::Aws {
        return Ok(aws::source(mount));
    }
    let url = configured_issuer(mount)?.unwrap_or_else(|| default_issuer(kind));
    let keys = key_source(mount)?.map(|(v1::issuer::Keys::Jwks(keys) | v1::issuer::Keys::JwksUrl(keys))| keys);
    Ok(keys.map(|keys| Issuer::source_of(&url, &keys)))
}

fn default_issuer(kind: AuthType) -> String {
    if kind == AuthType::Kubernetes { KUBERNETES_ISSUER.to_owned() } else { ANY_ISSUER.to_owned() }
}

/// Returns the mount's configured or discovered issuer name.
fn configured_issuer(mount: &Call) -> Result<Option<String>, Refusal> {
    for name in ["bound_issuer", FOUND_ISSUER, "oidc_discovery_url", "issuer"] {
        if let Some(url) = mount.nonempty_text(name)? {
            return Ok(Some(url));
        }
    }
    Ok(None)
}

/// Refuses a role without an effective binding. It needs an audience alone, or a claim that identifies the caller.
///
/// With inline keys the audience is optional, because only the holder of a private key can issue tokens. If such a mount names no
/// issuer, `iss` is also an identifying claim.
fn check_binding(
    keys: Option<&v1::issuer::Keys>,
    issuer: Option<&String>,
    audience: Option<&str>,
    claims: &BTreeMap<String, String>,
) -> Result<(), Refusal> {
    let has_inline_keys = keys.is_none_or(is_inline);
    if audience.is_none() && !has_inline_keys {
        return Err(Refusal::invalid(NEEDS_AUDIENCE));
    }
    let identifies_caller = !has_no_identity_claim(claims) || (has_inline_keys && issuer.is_none() && claims.contains_key("iss"));
    if identifies_caller || (audience.is_some() && claims.is_empty()) {
        return Ok(());
    }
    Err(Refusal::invalid(if claims.is_empty() {
        "must have at least one bound constraint when creating/updating a role: without any, everybody with a token may log in by it"
    } else {
        "bound_claims contains no claim that identifies the caller: all tokens for this audience have these claims"
    }))
}

/// A role's bound audience and bound claims.
type Bindings = (Option<String>, BTreeMap<String, String>);

fn kubernetes_bindings(role: &Call) -> Result<Bindings, Refusal> {
    let mut claims = BTreeMap::new();
    for (name, claim) in [
        ("bound_service_account_names", "/kubernetes.io/serviceaccount/name"),
        ("bound_service_account_namespaces", "/kubernetes.io/namespace"),
    ] {
        let texts = role.texts(name)?.unwrap_or_default();
        if texts.is_empty() {
            return Err(Refusal::invalid(format!("{name:?} can not be empty")));
        }
        if !texts.iter().any(|text| text == "*") {
            claims.insert(claim.to_owned(), as_patterns(&any_of(&texts)));
        }
    }
    if role.nonempty_text("bound_service_account_namespace_selector")?.is_some() {
        return Err(Refusal::invalid(
            "bound_service_account_namespace_selector is not supported by Holdfast: name the namespaces",
        ));
    }
    Ok((role.nonempty_text("audience")?, claims))
}

fn jwt_bindings(role: &Call) -> Result<Bindings, Refusal> {
    let audiences = role.texts("bound_audiences")?.filter(|audiences| !audiences.is_empty());
    Ok((audiences.as_deref().map(any_of), bound_claims(role)?))
}

/// Parses a role's `bound_claims` and `bound_subject`.
fn bound_claims(role: &Call) -> Result<BTreeMap<String, String>, Refusal> {
    let mut claims = parse_bound(role.body.get("bound_claims").unwrap_or(&Value::Null)).map_err(Refusal::invalid)?;
    match role.text("bound_claims_type")?.as_deref() {
        None | Some("" | "string") => {}
        Some("glob") => claims.values_mut().for_each(|wanted| *wanted = as_patterns(wanted)),
        Some(_) => return Err(Refusal::invalid("bound_claims_type has to be string or glob")),
    }
    let subject = role.nonempty_text("bound_subject")?;
    if claims.contains_key("sub") && subject.is_some() {
        return Err(Refusal::invalid("bound_subject and the claim \"sub\" are the same in Holdfast: name one of them"));
    }
    claims.extend(subject.map(|subject| ("sub".to_owned(), subject)));
    Ok(claims)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    async fn put(role: Value) -> Result<v1::Issuer, Refusal> {
        put_at(json!({ "bound_issuer": "https://ci.example.org", "jwks_url": "https://ci.example.org/keys" }), role).await
    }

    async fn put_at(mount: Value, role: Value) -> Result<v1::Issuer, Refusal> {
        let mut whole = json!({ "role_type": "jwt", "bound_audiences": "holdfast" });
        whole.as_object_mut().unwrap().extend(role.as_object().unwrap().clone());
        let found = build_issuer(
            AuthType::Jwt,
            "deploy".into(),
            Some(&Call::test_write(mount).await),
            &Call::test_write(whole).await,
            v1::Grants::default(),
        )?;
        Ok(found.unwrap())
    }

    #[tokio::test]
    async fn a_role_binds_what_the_command_line_says_or_is_refused() {
        let made = put(json!({ "bound_claims": r#"{"project": "shop"}"# })).await.unwrap();
        assert_eq!(made.bound_claims, BTreeMap::from([("project".to_owned(), "shop".to_owned())]));
        assert!(!made.any_subject);
        assert!(put(json!({})).await.unwrap().any_subject, "whoever binds nothing means everybody");
        for wrong in [
            json!({ "bound_claims": "project=shop" }),
            json!({ "bound_claims": "" }),
            json!({ "bound_claims": { "aud": "holdfast" } }),
            json!({ "bound_claims": { "sub": "a" }, "bound_subject": "b" }),
        ] {
            assert_eq!(put(wrong.clone()).await.unwrap_err().code, 400, "{wrong}");
        }
    }

    #[tokio::test]
    async fn a_role_binds_patterns_and_several_audiences_but_not_a_pattern_that_everyone_matches() {
        let role =
            |pattern| json!({ "bound_audiences": "a,b", "bound_claims_type": "glob", "bound_claims": { "repository": pattern } });
        let made = put(role("shop/*")).await.unwrap();
        assert_eq!((made.audience.as_str(), made.bound_claims["repository"].as_str()), (r#"["a","b"]"#, r#"glob:["shop/*"]"#));
        for open in ["*", "*/app", "repo:*", "repo:shop*"] {
            assert_eq!(put(role(open)).await.unwrap_err().code, 400, "{open}");
        }
    }

    #[tokio::test]
    async fn tokens_by_a_key_that_is_written_down_need_no_issuer_and_no_audience() {
        let role = json!({ "bound_audiences": null, "bound_claims": { "iss": "ci" } });
        let made = put_at(by_key(), role.clone()).await.unwrap();
        assert_eq!((made.url.as_str(), made.audience.as_str(), made.any_subject), ("*", "-", true));
        assert_eq!(put(role).await.unwrap_err().code, 400);
    }

    /// A mount with a key that is written down, and no word of whose it is.
    fn by_key() -> Value {
        json!({ "jwt_validation_pubkeys": rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem() })
    }

    #[tokio::test]
    async fn a_mount_tells_its_own_issuer_from_one_with_other_keys() {
        let by_address = json!({ "bound_issuer": "https://ci.example.org", "jwks_url": "https://ci.example.org/keys" });
        for mount in [by_address, by_key()] {
            let made = put_at(mount.clone(), json!({ "bound_subject": "ana" })).await.unwrap();
            let Some(v1::issuer::Keys::Jwks(keys) | v1::issuer::Keys::JwksUrl(keys)) = made.keys else { panic!("it has keys") };
            let source = source(AuthType::Jwt, &Call::test_write(mount).await).unwrap().unwrap();
            assert_eq!(source, Issuer::source_of(&made.url, &keys));
            assert_ne!(source, Issuer::source_of(&made.url, "https://eve.example.org/keys"));
        }
        assert_eq!(source(AuthType::Cert, &Call::test_write(json!({})).await).unwrap(), None);
    }

    #[tokio::test]
    async fn a_role_by_a_key_alone_that_binds_nobody_is_refused() {
        let mut mount = by_key();
        for nobody in [json!({ "bound_audiences": null }), json!({ "bound_claims": { "typ": "JWT" } })] {
            assert_eq!(put_at(mount.clone(), nobody.clone()).await.unwrap_err().code, 400, "{nobody} binds nobody");
        }
        mount["bound_issuer"] = "ci".into();
        let role = json!({ "bound_audiences": null, "bound_claims": { "iss": "ci" } });
        assert_eq!(put_at(mount, role).await.unwrap_err().code, 400, "all tokens of the issuer have his name");
    }

    /// What comes of a role for browsers, with these settings besides, at a mount.
    async fn put_for_browser(mount: &Value, more: Value) -> Result<Option<v1::Issuer>, Refusal> {
        let mut whole = json!({ "user_claim": "email", "allowed_redirect_uris": "http://localhost:8250/oidc/callback" });
        whole.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let mount = Call::test_write(mount.clone()).await;
        let role = Call::test_write(whole).await;
        build_issuer(AuthType::Oidc, "people".into(), Some(&mount), &role, v1::Grants::default())
    }

    #[tokio::test]
    async fn people_come_with_a_browser_once_their_issuer_knows_this_cluster() {
        let url = "https://idp.example.org";
        let keys = "https://idp.example.org/keys";
        let mut mount = json!({ "oidc_discovery_url": url, "oidc_client_id": "holdfast", FOUND_JWKS_URL: keys });
        assert!(put_for_browser(&mount, json!({})).await.unwrap().is_none(), "nobody has said the secret of the client");
        mount[ENDPOINTS_KEY] = json!({});
        let everybody = put_for_browser(&mount, json!({})).await.unwrap().unwrap();
        assert_eq!((everybody.url.as_str(), everybody.audience.as_str(), everybody.any_subject), (url, "holdfast", false));
        assert_eq!(everybody.bound_claims, BTreeMap::from([(NONCE.to_owned(), OIDC_ONLY.to_owned())]));
        let some = json!({ "bound_claims": { "groups": "ops" }, "bound_audiences": "holdfast,shop" });
        let some = put_for_browser(&mount, some).await.unwrap().unwrap().bound_claims;
        assert_eq!((some["groups"].as_str(), some["aud"].as_str(), some.len()), ("ops", r#"["holdfast","shop"]"#, 3));
        for wrong in [
            json!({ "allowed_redirect_uris": [] }),
            json!({ "role_type": "none" }),
            json!({ "callback_mode": "device" }),
            json!({ "oauth2_metadata": "access_token" }),
        ] {
            assert_eq!(put_for_browser(&mount, wrong.clone()).await.unwrap_err().code, 400, "{wrong}");
        }
    }
}
