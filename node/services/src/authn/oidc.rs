//! OpenID Connect browser login (authorization code flow): a node exchanges the code from the identity provider for an ID token.
//!
//! Nodes store nothing about a pending login, so any node can complete it. Its details travel in the `state` parameter,
//! authenticated by a keyed hash that only nodes can compute. The nonce and the PKCE verifier are derived from `state` with the
//! same key, so an intercepted code, or one issued for another login, is useless.

mod exchange;

pub use exchange::{AuthorizationCode, Client};
pub(crate) use exchange::{Exchange, OidcAuth, ProviderTokens, merge_userinfo};

use super::jwks::check_discovered_url;
use super::jwt::{JwtError, reject};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use node_domain::identity::LoginFailure;
use node_domain::ids::ClockTime;
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use std::iter;
use storage_crypto::password::hashes_equal;
use url::{Url, form_urlencoded};
use zeroize::Zeroizing;

/// Time allowed to complete a login in the browser.
const LOGIN_TTL_SECONDS: u64 = 600;
/// Allowed clock skew between the provider and this node.
const LEEWAY_SECONDS: u64 = 60;
const LOOPBACK_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];
/// The endpoints that are read from the discovery document.
const ENDPOINTS: [&str; 3] = ["authorization_endpoint", "token_endpoint", "userinfo_endpoint"];
/// Supported client authentication methods. The first is the default if the provider lists none.
const AUTH_METHODS: [&str; 2] = ["client_secret_basic", "client_secret_post"];
/// The key under which the chosen method is stored.
const AUTH_METHOD_KEY: &str = "token_endpoint_auth_method";

/// The key under which the result of [`parse_discovery`] is stored in the mount's configuration.
pub const ENDPOINTS_KEY: &str = "found_places";

/// A keyed hash function. Only nodes have the key.
pub type KeyedHash<'a> = &'a dyn Fn(&str) -> [u8; 32];

/// A login in progress, as encoded in the `state` parameter.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct PendingLogin {
    /// The path of the auth mount.
    pub mount: String,
    pub role: String,
    /// The redirect URI.
    pub redirect: String,
    /// Hash of the client nonce, which the callback must present again. Empty if the client sent none.
    pub client: String,
    /// Start time, in Unix seconds.
    pub at: u64,
    /// Makes each `state` unique.
    pub id: uuid::Uuid,
}

impl PendingLogin {
    /// Encodes and signs the login as the OAuth `state` parameter.
    pub fn state(&self, hash: KeyedHash<'_>) -> String {
        let text = URL_SAFE_NO_PAD.encode(json!(self).to_string());
        let mac = URL_SAFE_NO_PAD.encode(signature(&text, hash));
        format!("{text}.{mac}")
    }

    /// Builds the authorization URL. `endpoints` comes from [`parse_discovery`]. The user must authenticate again if they last
    /// did so more than `max_age` seconds ago; 0 means no limit.
    pub fn auth_url(
        &self,
        endpoints: &Map<String, Value>,
        client_id: &str,
        scopes: &[String],
        max_age: u64,
        hash: KeyedHash<'_>,
    ) -> String {
        let state = self.state(hash);
        let max_age = max_age.to_string();
        let nonce = nonce(&state, hash);
        let challenge = challenge(&verifier(&state, hash));
        let others = scopes.iter().map(String::as_str).filter(|scope| *scope != "openid");
        let scopes = iter::once("openid").chain(others).collect::<Vec<_>>().join(" ");
        let mut params = vec![
            ("client_id", client_id),
            ("code_challenge", challenge.as_str()),
            ("code_challenge_method", "S256"),
            ("max_age", max_age.as_str()),
            ("nonce", nonce.as_str()),
            ("redirect_uri", self.redirect.as_str()),
            ("response_type", "code"),
            ("scope", scopes.as_str()),
            ("state", state.as_str()),
        ];
        params.retain(|params| *params != ("max_age", "0"));
        let endpoint = endpoints.get(ENDPOINTS[0]).and_then(Value::as_str).unwrap_or_default();
        format!("{endpoint}{}{}", if endpoint.contains('?') { '&' } else { '?' }, encode_form(&params))
    }

    /// Decodes a `state` parameter. Returns `None` if it is invalid or has expired.
    pub fn from_state(state: &str, now: ClockTime, hash: KeyedHash<'_>) -> Option<PendingLogin> {
        let (text, mac) = state.split_once('.')?;
        let mac: [u8; 32] = URL_SAFE_NO_PAD.decode(mac).ok()?.try_into().ok()?;
        if !hashes_equal(&mac, &signature(text, hash)) {
            return None;
        }
        let login: PendingLogin = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()?;
        let age = (now.as_ms() / 1000).saturating_sub(login.at);
        (age < LOGIN_TTL_SECONDS).then_some(login)
    }
}

// Tokens contain no spaces, so these hashes cannot collide with a token's hash.

fn signature(text: &str, hash: KeyedHash<'_>) -> [u8; 32] {
    hash(&format!("a login in a browser: {text}"))
}

/// Hashes the nonce that a client sends when it starts a login and again in the callback. An empty nonce stays empty.
pub fn client_nonce_hash(client_nonce: &str, hash: KeyedHash<'_>) -> String {
    if client_nonce.is_empty() {
        String::new()
    } else {
        URL_SAFE_NO_PAD.encode(hash(&format!("a client that shows {client_nonce}")))
    }
}

/// Derives the nonce that binds the ID token to this login.
pub fn nonce(state: &str, hash: KeyedHash<'_>) -> String {
    URL_SAFE_NO_PAD.encode(hash(&format!("the nonce of {state}")))
}

/// Derives the PKCE code verifier (RFC 7636).
fn verifier(state: &str, hash: KeyedHash<'_>) -> Zeroizing<String> {
    Zeroizing::new(URL_SAFE_NO_PAD.encode(hash(&format!("the code verifier of {state}"))))
}

/// Returns the PKCE `S256` challenge for a verifier.
fn challenge(verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(verifier))
}

/// Whether a redirect URI exactly matches one of `allowed`. The port of a loopback URI is ignored, because native apps listen on
/// any free port (RFC 8252).
pub fn is_allowed_redirect(uri: &str, allowed: &[String]) -> bool {
    let without_port = |text: &str| {
        let mut url = Url::parse(text).ok()?;
        let is_loopback = url.host_str().is_some_and(|host| LOOPBACK_HOSTS.contains(&host));
        (is_loopback && url.set_port(None).is_ok()).then_some(url)
    };
    match without_port(uri) {
        Some(loopback) => allowed.iter().filter_map(|entry| without_port(entry)).any(|entry| entry == loopback),
        None => allowed.iter().any(|entry| entry == uri),
    }
}

fn encode_form(fields: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish()
}

/// Extracts the endpoints and the client authentication method from a discovery document.
///
/// # Errors
/// If an endpoint URL is not allowed, or the provider does not support client secrets.
pub fn parse_discovery(issuer: &str, discovery: &Map<String, Value>) -> Result<Map<String, Value>, String> {
    let mut stored = Map::new();
    for name in ENDPOINTS {
        let Some(endpoint) = discovery.get(name).and_then(Value::as_str) else { continue };
        check_discovered_url(issuer, endpoint).map_err(|why| format!("{name}: {why}"))?;
        stored.insert(name.to_owned(), endpoint.into());
    }
    let methods = discovery.get("token_endpoint_auth_methods_supported").and_then(Value::as_array);
    let is_supported = |method: &&str| methods.is_none_or(|methods| methods.iter().any(|known| known == *method));
    let method = AUTH_METHODS
        .into_iter()
        .find(is_supported)
        .ok_or("the identity provider does not support authentication by client secret")?;
    stored.insert(AUTH_METHOD_KEY.to_owned(), method.into());
    Ok(stored)
}

/// Rejects an ID token that belongs to another login or client. `since` is the earliest acceptable `auth_time`, in Unix seconds.
pub(crate) fn check_id_token(claims: &Map<String, Value>, nonce: &str, client: &str, since: Option<u64>) -> Result<(), JwtError> {
    let text = |name: &str| claims.get(name).and_then(Value::as_str);
    if text("nonce") != Some(nonce) {
        return reject(LoginFailure::Claims, "the ID token's nonce belongs to another login");
    }
    if claims.get("azp").is_some_and(|given| given != client) {
        return reject(LoginFailure::Claims, "the ID token was issued to another client");
    }
    // OpenID Connect Core 3.1.3.7. Some providers always list further audiences; only `azp` shows that the token is ours then.
    let has_others = claims.get("aud").and_then(Value::as_array).is_some_and(|all| all.iter().any(|entry| entry != client));
    if has_others && text("azp") != Some(client) {
        return reject(LoginFailure::Claims, "the ID token has further audiences, and no azp claim that names this client");
    }
    let auth_time = claims.get("auth_time").and_then(Value::as_u64).unwrap_or(0);
    if since.is_some_and(|since| auth_time.saturating_add(LEEWAY_SECONDS) < since) {
        return reject(LoginFailure::Claims, "the user authenticated too long ago (max_age)");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(text: &str) -> [u8; 32] {
        Sha256::digest(text).into()
    }

    fn begun() -> PendingLogin {
        PendingLogin {
            mount: "oidc".into(),
            role: "people".into(),
            redirect: "http://localhost:8250/oidc/callback".into(),
            client: client_nonce_hash("a random word", &hash),
            at: 1_000,
            id: uuid::Uuid::from_u128(7),
        }
    }

    #[test]
    fn a_login_that_began_at_one_node_is_known_at_all_for_a_while_and_nobody_writes_one() {
        let own = begun();
        let at = |seconds: u64| ClockTime(seconds * 1_000_000);
        let state = own.state(&hash);
        assert_eq!(PendingLogin::from_state(&state, at(1_599), &hash), Some(own.clone()));
        assert_eq!(PendingLogin::from_state(&state, at(1_600), &hash), None, "he took too long");
        let other =
            PendingLogin { role: "admins".into(), ..own }.state(&|text| Sha256::digest(format!("{text}, by somebody")).into());
        let mixed = format!("{}.{}", other.split('.').next().unwrap(), state.split('.').nth(1).unwrap());
        for forged in [other, mixed, "x".into(), String::new(), format!("{state}.")] {
            assert_eq!(PendingLogin::from_state(&forged, at(1_000), &hash), None, "{forged}");
        }
    }

    #[test]
    fn what_belongs_to_a_login_differs_from_one_to_the_next() {
        let states = [begun().state(&hash), PendingLogin { id: uuid::Uuid::from_u128(8), ..begun() }.state(&hash)];
        let [one, other] = states.each_ref().map(|state| (nonce(state, &hash), verifier(state, &hash)));
        assert!(one.0 != other.0 && one.1 != other.1 && one.0 != *one.1);
        assert!((43..=128).contains(&one.1.len()), "as RFC 7636 wants it");
        assert_eq!(challenge("dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"), "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
        assert!(client_nonce_hash("", &hash).is_empty() && client_nonce_hash("a", &hash) != client_nonce_hash("b", &hash));
    }

    #[test]
    fn people_are_sent_to_their_issuer_with_what_belongs_to_the_login() {
        let place = "https://idp.example.org/authorize?tenant=a";
        let places = Map::from_iter([("authorization_endpoint".to_owned(), Value::from(place))]);
        let url = begun().auth_url(&places, "hold fast", &["openid".into(), "email".into()], 0, &hash);
        assert!(url.starts_with(&format!("{place}&client_id=hold+fast&code_challenge=")), "{url}");
        assert!(
            url.ends_with(&format!("&scope=openid+email&state={}", begun().state(&hash))) && !url.contains("max_age"),
            "{url}"
        );
        let nowhere = begun().auth_url(&Map::new(), "holdfast", &[], 60, &hash);
        assert!(nowhere.starts_with("?client_id=holdfast&") && nowhere.contains("&max_age=60&"), "{nowhere}");
    }

    #[test]
    fn a_browser_comes_back_to_an_address_of_the_role_alone() {
        let allowed = ["http://localhost:8250/oidc/callback", "https://vault.example.org/ui/callback"].map(str::to_owned);
        for to in ["http://localhost:8250/oidc/callback", "http://localhost:49152/oidc/callback", allowed[1].as_str()] {
            assert!(is_allowed_redirect(to, &allowed), "{to}");
        }
        for to in [
            "http://localhost:8250/other",
            "https://localhost:8250/oidc/callback",
            "http://127.0.0.1:8250/oidc/callback",
            "http://localhost:8250@eve.example.org/oidc/callback",
            "http://localhost.eve.example.org:8250/oidc/callback",
            "https://vault.example.org:8443/ui/callback",
            "https://vault.example.org/ui/callback?to=eve",
            "https://VAULT.example.org/ui/callback",
            "",
        ] {
            assert!(!is_allowed_redirect(to, &allowed), "{to}");
        }
    }

    #[test]
    fn an_issuer_names_its_places_over_https_and_none_on_this_machine() {
        let document = |place: &str, methods: Value| {
            json!({ "authorization_endpoint": place, "token_endpoint_auth_methods_supported": methods })
                .as_object()
                .unwrap()
                .clone()
        };
        let issuer = "https://idp.example.org";
        let place = "https://idp.example.org/authorize";
        for (methods, method) in [
            (Value::Null, AUTH_METHODS[0]),
            (json!(["x", AUTH_METHODS[1]]), AUTH_METHODS[1]),
            (json!(AUTH_METHODS), AUTH_METHODS[0]),
        ] {
            assert_eq!(parse_discovery(issuer, &document(place, methods)).unwrap()[AUTH_METHOD_KEY], method);
        }
        assert!(parse_discovery(issuer, &document(place, json!(["private_key_jwt"]))).is_err());
        for wrong in ["http://127.0.0.1:8200/v1/sys/seal", "http://idp.example.org/", "https://ana:hunter2@idp.example.org/"] {
            let why = parse_discovery(issuer, &document(wrong, Value::Null)).unwrap_err();
            assert!(!why.contains("hunter2"), "{why}");
        }
        assert!(parse_discovery("http://localhost:8080", &document("http://localhost:8080/authorize", Value::Null)).is_ok());
    }

    #[test]
    fn a_token_of_another_login_or_client_does_not_count() {
        let of = |claims: Value| check_id_token(claims.as_object().unwrap(), "n", "holdfast", Some(1_000)).is_ok();
        assert!(of(json!({ "nonce": "n", "auth_time": 1_000 })));
        assert!(of(json!({ "nonce": "n", "auth_time": 950, "azp": "holdfast" })));
        assert!(of(json!({ "nonce": "n", "auth_time": 1_000, "aud": ["holdfast"] })));
        assert!(of(json!({ "nonce": "n", "auth_time": 1_000, "aud": ["holdfast", "others"], "azp": "holdfast" })));
        for wrong in [
            json!({ "auth_time": 1_000 }),
            json!({ "nonce": "m", "auth_time": 1_000 }),
            json!({ "nonce": "n", "auth_time": 1_000, "azp": "others" }),
            json!({ "nonce": "n", "auth_time": 900 }),
            json!({ "nonce": "n", "auth_time": 1_000, "aud": ["holdfast", "others"] }),
            json!({ "nonce": "n" }),
        ] {
            assert!(!of(wrong.clone()), "{wrong}");
        }
    }
}
