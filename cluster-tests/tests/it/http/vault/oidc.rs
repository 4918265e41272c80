//! Browser logins with OpenID Connect (OIDC), against a fake identity provider whose claims the test controls.

use super::access_control::manual_example;
use super::*;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rcgen::KeyPair;
use sha2::{Digest as _, Sha256};
use std::sync::{Arc, Mutex};
use std::time::{SystemTime, UNIX_EPOCH};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

pub(super) struct Issuer {
    pub(super) url: String,
    /// The signing key. `point` is the matching public key.
    key: EncodingKey,
    point: Vec<u8>,
    /// The claims in each token that it signs.
    pub(super) claims: Mutex<Value>,
    /// The most recent request to the token endpoint, which exchanges an authorization code.
    last_token_request: Mutex<String>,
}

impl Issuer {
    pub(super) async fn start() -> Arc<Issuer> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let point = key.public_key_raw().to_vec();
        let key = EncodingKey::from_ec_der(&key.serialize_der());
        let issuer = Arc::new(Issuer { url, key, point, claims: Mutex::default(), last_token_request: Mutex::default() });
        let serving = issuer.clone();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = Vec::new();
                while !is_complete(&request) {
                    let Ok(byte) = stream.read_u8().await else { break };
                    request.push(byte);
                }
                let response = serving.respond(&String::from_utf8_lossy(&request)).to_string();
                let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", response.len());
                let _ = stream.write_all(format!("{head}{response}").as_bytes()).await;
            }
        });
        issuer
    }

    fn respond(&self, request: &str) -> Value {
        let url = &self.url;
        match request.split(' ').nth(1) {
            Some("/.well-known/openid-configuration") => json!({
                "issuer": url,
                "jwks_uri": format!("{url}/keys"),
                "authorization_endpoint": format!("{url}/authorize"),
                "token_endpoint": format!("{url}/token"),
            }),
            Some("/token") => {
                *self.last_token_request.lock().unwrap() = request.to_owned();
                json!({ "id_token": self.signed() })
            }
            _ => {
                let [x, y] = [1..33, 33..65].map(|range| URL_SAFE_NO_PAD.encode(&self.point[range]));
                json!({ "keys": [{ "kty": "EC", "crv": "P-256", "use": "sig", "alg": "ES256", "x": x, "y": y }] })
            }
        }
    }

    pub(super) fn signed(&self) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        let mut claims = json!({ "iss": self.url, "aud": "holdfast", "exp": now + 300 });
        claims.as_object_mut().unwrap().extend(self.claims.lock().unwrap().as_object().unwrap().clone());
        jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &self.key).unwrap()
    }
}

/// Whether the buffer holds a complete HTTP request, including its body.
fn is_complete(request: &[u8]) -> bool {
    let text = String::from_utf8_lossy(request);
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return false };
    let length = head.lines().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    body.len() >= length.unwrap_or(0)
}

/// The value of a parameter in a query string or a form body.
pub(super) fn parameter(text: &str, name: &str) -> String {
    let found = text.split(['?', '&', '\n']).find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    found.unwrap_or_else(|| panic!("no {name} in {text}")).to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_oidc_browser_login_checks_the_redirect_uri_nonces_and_pkce() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let issuer = Issuer::start().await;
    let anonymous = Client { cluster: &cluster, token: String::new() };
    root.expect_ok("POST", "sys/auth/oidc", json!({ "type": "oidc" }), &[]).await;
    let (path, mut config) = manual_example("vault write auth/oidc/config ");
    config["oidc_discovery_url"] = issuer.url.as_str().into();
    // Vault's CLI sends typed input with its trailing newline.
    config["oidc_client_secret"] = "hunter2\n".into();
    root.expect_ok("PUT", &path, config, &[]).await;
    // This configuration has no client secret, and is rejected only when it is stored. The logins below check that the old secret
    // survives.
    let rejected = json!({ "oidc_discovery_url": issuer.url, "default_role": "r".repeat(600) });
    assert_eq!(root.expect_error("PUT", &path, rejected).await, 400);
    let read_back = root.expect_ok("GET", &path, Value::Null, &[]).await;
    assert!(!read_back.to_string().contains("hunter2"), "{read_back}");
    let (path, role) = manual_example("vault write auth/oidc/role/people ");
    root.expect_ok("PUT", &path, role, &[]).await;

    let begin = async |redirect_uri: &str, client_nonce: &str| {
        let request = json!({ "redirect_uri": redirect_uri, "client_nonce": client_nonce });
        let response = anonymous.expect_ok("POST", "auth/oidc/oidc/auth_url", request, &[]).await;
        response["data"]["auth_url"].as_str().unwrap().to_owned()
    };
    let finish = async |url: &str, client_nonce: &str| {
        let path = format!("auth/oidc/oidc/callback?state={}&code=abc&client_nonce={client_nonce}", parameter(url, "state"));
        anonymous.send("GET", &path, Value::Null, &[]).await
    };
    let client_nonce = "a-word-of-the-program";
    assert_eq!(
        begin("https://eve.example.org/oidc/callback", client_nonce).await,
        "",
        "the role does not allow this redirect URI"
    );
    let url = begin("http://localhost:49152/oidc/callback", client_nonce).await;
    assert!(url.starts_with(&format!("{}/authorize?client_id=holdfast&", issuer.url)), "{url}");
    *issuer.claims.lock().unwrap() = json!({ "sub": "7", "groups": ["ops"], "nonce": parameter(&url, "nonce") });
    assert_eq!(finish(&url, "another").await.code, 400, "the URL alone is not enough: the client nonce must match");
    let auth = finish(&url, client_nonce).await.json()["auth"].clone();
    assert_eq!((&auth["policies"], &auth["metadata"]), (&json!(["default", "reader"]), &json!({ "role": "people" })), "{auth}");
    let token_request = issuer.last_token_request.lock().unwrap().clone();
    assert!(token_request.contains(&format!("Basic {}\r\n", STANDARD.encode("holdfast:hunter2"))), "{token_request}");
    let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(parameter(&token_request, "code_verifier")));
    assert_eq!(challenge, parameter(&url, "code_challenge"), "PKCE protects the authorization code: {token_request}");
    let entity = format!("identity/entity/id/{}", auth["entity_id"].as_str().unwrap());
    assert_eq!(root.expect_ok("GET", &entity, Value::Null, &[]).await["data"]["aliases"][0]["name"], "7");

    let other = begin("http://localhost:8250/oidc/callback", client_nonce).await;
    assert_eq!(finish(&other, client_nonce).await.code, 400, "the ID token has the nonce of the first login");
    let direct_login = json!({ "role": "people", "jwt": issuer.signed() });
    assert_eq!(anonymous.expect_error("POST", "auth/oidc/login", direct_login).await, 400);
    let client = cluster.client(None).await;
    let client_secret = proto::v1::GetRequest { environment: "vault".into(), path: "~directories/oidc".into(), version: 1 };
    client.secrets().get(client_secret.clone()).await.unwrap();
    // Login CSRF: a web page can redirect the browser to the waiting CLI with a valid code from another login.
    let attacker_url = begin("http://localhost:8250/oidc/callback", "").await;
    issuer.claims.lock().unwrap()["nonce"] = parameter(&attacker_url, "nonce").into();
    assert_eq!(finish(&attacker_url, client_nonce).await.code, 400, "the CLI started a different login");
    assert_eq!(finish(&attacker_url, "").await.code, 200);
    root.expect_ok("DELETE", "sys/auth/oidc", Value::Null, &[]).await;
    assert!(client.secrets().get(client_secret).await.is_err(), "the client secret is destroyed");
}
