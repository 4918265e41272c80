//! People who log in in a browser (OpenID Connect), with an issuer that says of them what a test wants.

use super::access_control::line_of_manual;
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
    /// What it signs with, and the public half of that.
    key: EncodingKey,
    point: Vec<u8>,
    /// The claims in each token that it signs.
    pub(super) claims: Mutex<Value>,
    /// The last request in which a code was traded.
    traded: Mutex<String>,
}

impl Issuer {
    pub(super) async fn start() -> Arc<Issuer> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let key = KeyPair::generate().unwrap();
        let point = key.public_key_raw().to_vec();
        let key = EncodingKey::from_ec_der(&key.serialize_der());
        let issuer = Arc::new(Issuer { url, key, point, claims: Mutex::default(), traded: Mutex::default() });
        let serving = issuer.clone();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut asked = Vec::new();
                while !is_whole(&asked) {
                    let Ok(byte) = stream.read_u8().await else { break };
                    asked.push(byte);
                }
                let told = serving.answer(&String::from_utf8_lossy(&asked)).to_string();
                let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", told.len());
                let _ = stream.write_all(format!("{head}{told}").as_bytes()).await;
            }
        });
        issuer
    }

    fn answer(&self, asked: &str) -> Value {
        let url = &self.url;
        match asked.split(' ').nth(1) {
            Some("/.well-known/openid-configuration") => json!({
                "issuer": url,
                "jwks_uri": format!("{url}/keys"),
                "authorization_endpoint": format!("{url}/authorize"),
                "token_endpoint": format!("{url}/token"),
            }),
            Some("/token") => {
                *self.traded.lock().unwrap() = asked.to_owned();
                json!({ "id_token": self.signed() })
            }
            _ => {
                let [x, y] = [1..33, 33..65].map(|part| URL_SAFE_NO_PAD.encode(&self.point[part]));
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

/// Whether a request is there with its body.
fn is_whole(asked: &[u8]) -> bool {
    let text = String::from_utf8_lossy(asked);
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return false };
    let length = head.lines().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    body.len() >= length.unwrap_or(0)
}

/// A part of what is asked at an address, or in a form.
pub(super) fn part(text: &str, name: &str) -> String {
    let found = text.split(['?', '&', '\n']).find_map(|part| part.strip_prefix(name)?.strip_prefix('='));
    found.unwrap_or_else(|| panic!("no {name} in {text}")).to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn people_log_in_in_a_browser_at_the_issuer_that_knows_them() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let issuer = Issuer::start().await;
    let stranger = Client { cluster: &cluster, token: String::new() };
    root.gets("POST", "sys/auth/oidc", json!({ "type": "oidc" }), &[]).await;
    let (path, mut about) = line_of_manual("vault write auth/oidc/config ");
    about["oidc_discovery_url"] = issuer.url.as_str().into();
    // So the command line sends what is typed.
    about["oidc_client_secret"] = "hunter2\n".into();
    root.gets("PUT", &path, about, &[]).await;
    // This has no client secret, and is rejected only when it is stored. The logins below still need the secret.
    let rejected = json!({ "oidc_discovery_url": issuer.url, "default_role": "r".repeat(600) });
    assert_eq!(root.is_refused("PUT", &path, rejected).await, 400);
    let shown = root.gets("GET", &path, Value::Null, &[]).await;
    assert!(!shown.to_string().contains("hunter2"), "{shown}");
    let (path, role) = line_of_manual("vault write auth/oidc/role/people ");
    root.gets("PUT", &path, role, &[]).await;

    let begin = async |to: &str, word: &str| {
        let asked = json!({ "redirect_uri": to, "client_nonce": word });
        let told = stranger.gets("POST", "auth/oidc/oidc/auth_url", asked, &[]).await;
        told["data"]["auth_url"].as_str().unwrap().to_owned()
    };
    let end = async |url: &str, word: &str| {
        let path = format!("auth/oidc/oidc/callback?state={}&code=abc&client_nonce={word}", part(url, "state"));
        stranger.ask("GET", &path, Value::Null, &[]).await
    };
    let word = "a-word-of-the-program";
    assert_eq!(begin("https://eve.example.org/oidc/callback", word).await, "", "the role names no such address");
    let url = begin("http://localhost:49152/oidc/callback", word).await;
    assert!(url.starts_with(&format!("{}/authorize?client_id=holdfast&", issuer.url)), "{url}");
    *issuer.claims.lock().unwrap() = json!({ "sub": "7", "nonce": part(&url, "nonce") });
    assert_eq!(end(&url, "another").await.code, 400, "whoever saw the address in the browser does not know the word");
    let made = end(&url, word).await.json()["auth"].clone();
    assert_eq!((&made["policies"], &made["metadata"]), (&json!(["default", "reader"]), &json!({ "role": "people" })), "{made}");
    let asked = issuer.traded.lock().unwrap().clone();
    assert!(asked.contains(&format!("Basic {}\r\n", STANDARD.encode("holdfast:hunter2"))), "{asked}");
    let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(part(&asked, "code_verifier")));
    assert_eq!(challenge, part(&url, "code_challenge"), "who has the code alone has nothing: {asked}");
    let entity = format!("identity/entity/id/{}", made["entity_id"].as_str().unwrap());
    assert_eq!(root.gets("GET", &entity, Value::Null, &[]).await["data"]["aliases"][0]["name"], "7");

    let other = begin("http://localhost:8250/oidc/callback", word).await;
    assert_eq!(end(&other, word).await.code, 400, "the token is of the first login");
    let by_itself = json!({ "role": "people", "jwt": issuer.signed() });
    assert_eq!(stranger.is_refused("POST", "auth/oidc/login", by_itself).await, 400);
    let client = cluster.client(None).await;
    let kept = proto::v1::GetRequest { environment: "vault".into(), path: "~directories/oidc".into(), version: 1 };
    client.secrets().get(kept.clone()).await.unwrap();
    // A page can send a browser to the program that waits there, with a code that is right.
    let of_page = begin("http://localhost:8250/oidc/callback", "").await;
    issuer.claims.lock().unwrap()["nonce"] = part(&of_page, "nonce").into();
    assert_eq!(end(&of_page, word).await.code, 400, "the program has begun another login");
    assert_eq!(end(&of_page, "").await.code, 200);
    root.gets("DELETE", "sys/auth/oidc", Value::Null, &[]).await;
    assert!(client.secrets().get(kept).await.is_err(), "the secret of the client is destroyed");
}
