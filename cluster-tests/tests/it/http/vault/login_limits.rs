//! Limits on auth mounts and their roles apply to the tokens of logins.

use super::fields::warnings;
use super::*;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use proto::v1;
use rcgen::KeyPair;
use std::time::{SystemTime, UNIX_EPOCH};

const PASSWORD: &str = "correct horse battery";

pub(super) struct Signer(pub(super) KeyPair);

impl Signer {
    pub(super) fn certificate(&self) -> String {
        rcgen::CertificateParams::new(["issuer.example".to_owned()]).unwrap().self_signed(&self.0).unwrap().pem()
    }

    /// The body of a login request. Its JWT is valid between these offsets from now, in seconds.
    pub(super) fn login(&self, role: &str, algorithm: Algorithm, from: i64, until: i64) -> Value {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs().cast_signed();
        let claims = json!({ "iss": "ci", "sub": "job", "team": { "name": "shop" }, "nbf": now + from, "exp": now + until });
        // An RSA key in PKCS #8 has a 26-byte header before its PKCS #1 form.
        let der = self.0.serialize_der();
        let key =
            if algorithm == Algorithm::ES256 { EncodingKey::from_ec_der(&der) } else { EncodingKey::from_rsa_der(&der[26..]) };
        json!({ "role": role, "jwt": jsonwebtoken::encode(&Header::new(algorithm), &claims, &key).unwrap() })
    }
}

pub(super) fn merged(mut base: Value, extra: &Value) -> Value {
    base.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
    base
}

/// Writes a role with these settings at a mount of this kind, and logs in with it. Returns the role's path and the `auth` object
/// of the login response.
pub(super) async fn log_in(
    root: &Client<'_>,
    signer: &Signer,
    kind: &str,
    mount: &str,
    name: &str,
    settings: &Value,
) -> (String, Value) {
    let path = format!("auth/{mount}/{}/{name}", if kind == "userpass" { "users" } else { "role" });
    let base = match kind {
        "userpass" => json!({ "password": PASSWORD }),
        "jwt" => json!({ "role_type": "jwt", "user_claim": "sub", "bound_subject": "job" }),
        _ => json!({}),
    };
    root.post(&path, merged(base, settings)).await;
    let (login, body) = match kind {
        "userpass" => (format!("login/{name}"), json!({ "password": PASSWORD })),
        "jwt" => ("login".to_owned(), signer.login(name, Algorithm::ES256, 0, 600)),
        _ => {
            let secret_id = root.post(&format!("{path}/secret-id"), Value::Null).await["data"]["secret_id"].take();
            (
                "login".to_owned(),
                json!({ "role_id": root.data(&format!("{path}/role-id")).await["role_id"], "secret_id": secret_id }),
            )
        }
    };
    (path, root.post(&format!("auth/{mount}/{login}"), body).await["auth"].take())
}

pub(super) fn client_for<'a>(root: &Client<'a>, auth: &Value) -> Client<'a> {
    Client { cluster: root.cluster, token: auth["client_token"].as_str().unwrap().to_owned() }
}

/// The token as it is stored.
async fn stored_token(root: &Client<'_>, auth: &Value) -> v1::Token {
    let accessor = auth["accessor"].as_str().unwrap().to_owned();
    root.cluster.client(None).await.tokens().lookup(v1::LookupTokenRequest { accessor }).await.unwrap()
}

/// The token's TTL and its maximum TTL with renewals, in seconds.
async fn lifetimes(root: &Client<'_>, auth: &Value) -> [u64; 2] {
    let token = stored_token(root, auth).await;
    // The expiry is computed from the login's first record. The token's own record can be one millisecond later.
    [token.expires_at_ms, token.expires_latest_at_ms].map(|ms| (ms + 1).saturating_sub(token.created_at_ms) / 1000)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_limits_of_an_auth_mount_and_of_a_role_apply_to_every_kind_of_login() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let signer = Signer(KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
    for (kind, mount) in [("approle", "approle"), ("approle", "team/jobs"), ("userpass", "userpass"), ("jwt", "ci")] {
        let limits = json!({ "default_lease_ttl": "10m", "max_lease_ttl": "1h" });
        root.post(&format!("sys/auth/{mount}"), json!({ "type": kind, "config": limits })).await;
        if kind == "jwt" {
            root.post("auth/ci/config", json!({ "jwt_validation_pubkeys": [signer.certificate()] })).await;
        }
        for (name, settings, [ttl, max]) in [
            ("plain", json!({}), [600, 3600]),
            ("long", json!({ "token_ttl": "8h" }), [3600, 3600]),
            ("short", json!({ "token_ttl": "20m", "token_max_ttl": "30m" }), [1200, 1800]),
            ("bounded", json!({ "token_max_ttl": "30m" }), [600, 1800]),
            ("periodic", json!({ "token_period": "20m", "token_explicit_max_ttl": "2h" }), [1200, 7200]),
        ] {
            let (_, auth) = log_in(&root, &signer, kind, mount, name, &settings).await;
            assert_eq!(lifetimes(&root, &auth).await, [ttl, max], "{mount} {name}");
        }
        let (_, auth) = log_in(&root, &signer, kind, mount, "pinned", &json!({ "token_strictly_bind_ip": true })).await;
        assert_eq!(stored_token(&root, &auth).await.networks, ["127.0.0.1/32"], "{mount}");
        let (_, auth) = log_in(&root, &signer, kind, mount, "bare", &json!({ "token_no_default_policy": true })).await;
        assert_eq!(client_for(&root, &auth).expect_error("GET", "auth/token/lookup-self", Value::Null).await, 403, "{mount}");
        let (path, auth) = log_in(&root, &signer, kind, mount, "batch", &json!({ "token_type": "batch" })).await;
        assert_eq!([&auth["token_type"], &root.data(&path).await["token_type"]], ["batch"; 2], "{mount}");
        client_for(&root, &auth).expect_error("POST", "cubbyhole/a", json!({ "a": 1 })).await;
    }

    // A maximum that is lowered later applies to renewals.
    let (_, auth) = log_in(&root, &signer, "approle", "approle", "early", &json!({ "token_ttl": "20m" })).await;
    root.post("sys/auth/approle/tune", json!({ "max_lease_ttl": "15m" })).await;
    let before = stored_token(&root, &auth).await.expires_at_ms;
    let renewed = client_for(&root, &auth).post("auth/token/renew-self", json!({ "increment": "1h" })).await;
    assert!(warnings(&renewed).contains("not in the requested 1h"), "{renewed}");
    assert_eq!(stored_token(&root, &auth).await.expires_at_ms, before);

    for (max, is_too_long) in [("769h", true), ("768h", false)] {
        assert_eq!(warnings(&root.post("sys/auth/approle/tune", json!({ "max_lease_ttl": max })).await), "");
        let read = root.expect_ok("GET", "sys/auth/approle/tune", Value::Null, &[]).await;
        assert_eq!(warnings(&read).contains("longer than 32 days"), is_too_long, "{read}");
    }

    root.post("sys/auth/token/tune", json!({ "default_lease_ttl": "10m", "max_lease_ttl": "1h" })).await;
    for (body, expected) in [(json!({}), [600, 3600]), (json!({ "ttl": "8h", "explicit_max_ttl": "9h" }), [3600, 3600])] {
        let created = root.post("auth/token/create", merged(json!({ "policies": "app" }), &body)).await;
        assert_eq!(lifetimes(&root, &created["auth"]).await, expected);
    }
    let request =
        v1::CreateTokenRequest { principal: "job".into(), policies: vec!["app".into()], ttl_ms: 7_200_000, ..Default::default() };
    let created = cluster.client(None).await.tokens().create(request).await.unwrap();
    assert!(
        created.warnings[0].contains("expires in 1h, not in the requested 2h"),
        "the limit also applies through gRPC: {:?}",
        created.warnings
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_jwt_logs_in_only_with_a_listed_algorithm_and_within_the_leeway_of_its_role() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let ec = Signer(KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
    let rsa = Signer(KeyPair::generate_for(&rcgen::PKCS_RSA_SHA256).unwrap());
    let config = |algorithms: &str| json!({ "jwt_validation_pubkeys": [ec.certificate(), rsa.certificate()], "jwt_supported_algs": algorithms });
    let logs_in = async |body: Value| root.send("POST", "auth/jwt/login", body, &[]).await.code == 200;
    root.post("auth/jwt/config", config("")).await;
    let (_, auth) = log_in(&root, &ec, "jwt", "jwt", "ci", &json!({ "claim_mappings": { "/team/name": "team" } })).await;
    assert_eq!(auth["metadata"], json!({ "role": "ci", "team": "shop" }));

    for (name, settings, expected) in [
        ("usual", json!({}), [true, true, false]),
        ("exact", json!({ "clock_skew_leeway": -1 }), [false, false, false]),
        ("late", json!({ "expiration_leeway": "-1" }), [false, true, false]),
        ("early", json!({ "not_before_leeway": "5s" }), [true, false, false]),
        ("lenient", json!({ "clock_skew_leeway": "5m" }), [true, true, true]),
    ] {
        log_in(&root, &ec, "jwt", "jwt", name, &settings).await;
        for ((from, until), expected) in [(-600, -15), (45, 600), (-600, -120)].into_iter().zip(expected) {
            assert_eq!(logs_in(ec.login(name, Algorithm::ES256, from, until)).await, expected, "{name} ({from}, {until})");
        }
    }
    let all = [(&ec, Algorithm::ES256), (&rsa, Algorithm::RS256), (&rsa, Algorithm::RS512), (&rsa, Algorithm::PS256)];
    for (listed, expected) in
        [("", [true, true, false, false]), ("ES256", [true, false, false, false]), ("RS512, PS256", [false, false, true, true])]
    {
        root.post("auth/jwt/config", config(listed)).await;
        for ((signer, algorithm), expected) in all.into_iter().zip(expected) {
            assert_eq!(logs_in(signer.login("ci", algorithm, 0, 600)).await, expected, "{algorithm:?} with {listed:?}");
        }
    }
    for unsupported in ["HS256", "none", "ES512"] {
        assert_eq!(root.expect_error("POST", "auth/jwt/config", config(unsupported)).await, 400);
    }
    a_mount_trusts_only_its_own_ca(&root, &ec, directory.path()).await;
}

/// Starts a fake identity provider: OpenSSL serves the key of `signer` and a discovery document. Returns the process, its URL and
/// its certificate.
async fn start_provider(signer: &Signer, directory: &std::path::Path) -> (tokio::process::Child, String, String) {
    let address = format!("127.0.0.1:{}", cluster_tests::ports::free());
    let url = format!("https://{address}");
    let tls = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let (x, y) = signer.0.public_key_raw()[1..].split_at(32);
    let [x, y] = [x, y].map(|half| base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(half));
    std::fs::create_dir(directory.join(".well-known")).unwrap();
    for (name, text) in [
        ("provider.pem", tls.cert.pem() + &tls.signing_key.serialize_pem()),
        ("keys", json!({ "keys": [{ "kty": "EC", "crv": "P-256", "x": x, "y": y }] }).to_string()),
        (".well-known/openid-configuration", json!({ "issuer": url, "jwks_uri": format!("{url}/keys") }).to_string()),
    ] {
        std::fs::write(directory.join(name), text).unwrap();
    }
    let mut openssl = tokio::process::Command::new("openssl");
    openssl.args(["s_server", "-quiet", "-WWW", "-cert", "provider.pem", "-accept", &address]).current_dir(directory);
    let server = openssl.stderr(std::process::Stdio::null()).kill_on_drop(true).spawn().unwrap();
    cluster_tests::wait::until("the provider listens", async || tokio::net::TcpStream::connect(&address).await.is_ok()).await;
    (server, url, tls.cert.pem())
}

async fn a_mount_trusts_only_its_own_ca(root: &Client<'_>, signer: &Signer, directory: &std::path::Path) {
    let (_server, url, ca) = start_provider(signer, directory).await;
    let other = signer.certificate();
    root.post("sys/auth/idp", json!({ "type": "jwt" })).await;
    let by_url = |ca: &str| json!({ "bound_issuer": "ci", "jwks_url": format!("{url}/keys"), "jwks_ca_pem": ca });
    let discovered = |ca: &str| json!({ "bound_issuer": "ci", "oidc_discovery_url": url, "oidc_discovery_ca_pem": ca });
    for config in [by_url("not PEM"), discovered("not PEM"), discovered(&other)] {
        assert_eq!(root.expect_error("POST", "auth/idp/config", config).await, 400);
    }
    let role = json!({ "role_type": "jwt", "user_claim": "sub", "bound_subject": "job", "bound_audiences": "shop" });
    let claims = json!({ "iss": "ci", "sub": "job", "aud": "shop", "exp": jsonwebtoken::get_current_timestamp() + 600 });
    let key = EncodingKey::from_ec_der(&signer.0.serialize_der());
    let login = json!({ "role": "ci", "jwt": jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &key).unwrap() });
    for (config, code) in [(by_url(&ca), 200), (by_url(&other), 503), (discovered(&ca), 200)] {
        assert_eq!(warnings(&root.post("auth/idp/config", config.clone()).await), "");
        root.post("auth/idp/role/ci", role.clone()).await;
        let response = root.send("POST", "auth/idp/login", login.clone(), &[]).await;
        assert_eq!(response.code, code, "{config}: {response:?}");
    }
}
