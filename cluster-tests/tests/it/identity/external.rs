//! Logins with external identities: client certificates, and JWTs whose verification keys are fetched over HTTP.

use super::*;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use proto_client::{ClientConfig, Identity};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DnType, IsCa, KeyIdMethod, KeyPair,
    RevokedCertParams, SanType, SerialNumber, date_time_ymd,
};
use serde_json::json;
use std::sync::Mutex;
use std::sync::atomic::AtomicUsize;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

fn generate_ca() -> CertifiedIssuer<'static, KeyPair> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "authority of clients");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap()
}

fn certificate(names: &[&str], common_name: &str, ca: &CertifiedIssuer<'_, KeyPair>) -> Identity {
    let (uris, hosts): (Vec<&str>, Vec<&str>) = names.iter().partition(|name| name.contains("://"));
    let mut params = CertificateParams::new(hosts.into_iter().map(str::to_owned).collect::<Vec<_>>()).unwrap();
    params.subject_alt_names.extend(uris.into_iter().map(|uri| SanType::URI(uri.try_into().unwrap())));
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.serial_number = Some(SerialNumber::from_slice(common_name.as_bytes()));
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let certificate_pem = params.signed_by(&key, ca).unwrap().pem().into_bytes();
    Identity { certificate_pem, key_pem: zeroize::Zeroizing::new(key.serialize_pem().into_bytes()) }
}

/// A certificate revocation list (CRL) that revokes the certificates with these common names. It expires at the start of
/// `expiry_year`.
fn revocation_list(common_names: &[&str], expiry_year: i32, ca: &CertifiedIssuer<'_, KeyPair>) -> String {
    let revoked_certs = common_names.iter().map(|name| RevokedCertParams {
        serial_number: SerialNumber::from_slice(name.as_bytes()),
        revocation_time: date_time_ymd(2026, 1, 1),
        reason_code: None,
        invalidity_date: None,
    });
    let list = CertificateRevocationListParams {
        this_update: date_time_ymd(2020, 1, 1),
        next_update: date_time_ymd(expiry_year, 1, 1),
        crl_number: SerialNumber::from(1),
        issuing_distribution_point: None,
        revoked_certs: revoked_certs.collect(),
        key_identifier_method: KeyIdMethod::Sha256,
    };
    list.signed_by(ca).unwrap().pem().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_optional_client_certificate_logs_in_by_its_sans_until_it_is_revoked() {
    let client_ca = generate_ca();
    let files = tempfile::tempdir().unwrap();
    let pem = files.path().join("clients.pem");
    std::fs::write(&pem, client_ca.as_ref().pem()).unwrap();
    let crl_file = files.path().join("clients.crl");
    std::fs::write(&crl_file, revocation_list(&["b"], 2100, &client_ca)).unwrap();
    let settings = ["tls.client_ca", "tls.client_crl"].into_iter().zip([&pem, &crl_file]);
    let settings: Vec<_> = settings.map(|(key, path)| format!("{key}={}", path.display())).collect();
    let fixture = start_cluster(&settings).await;
    let san_globs = vec!["*.ci.example.org".to_owned()];
    let role = v1::CertRole { name: "ci".into(), san_globs, grants: grants(), ..Default::default() };
    fixture.clients[0].cert_roles().put(role).await.unwrap();
    let settings = std::fs::read_to_string(fixture.cluster.kit().join("client.toml")).unwrap();
    let address = settings.split('"').find(|part| part.starts_with("https://")).unwrap().to_owned();
    let connect = async |identity: Option<Identity>| {
        let config = ClientConfig {
            ca_pem: Some(std::fs::read(fixture.cluster.kit().join("ca.pem")).unwrap()),
            identity,
            timeout: Duration::from_secs(3),
            ..ClientConfig::new([address.clone()])
        };
        Client::connect(config).await.unwrap()
    };
    let login = || v1::LoginCertificateRequest { role: String::new() };
    let good = connect(Some(certificate(&["a.ci.example.org"], "a", &client_ca))).await;
    let session = good.login().certificate(login()).await.unwrap();
    assert_eq!(session.details.as_ref().unwrap().principal, "cert/ci/a.ci.example.org");
    as_token(&fixture.clients[1], &session.token).secrets().put(put("app/cert")).await.unwrap();
    // In a SPIFFE ID, the scheme and host are case-insensitive, but the path is case-sensitive.
    let san_globs = vec!["SPIFFE://Cluster/sa/Deploy-*".to_owned()];
    let role = v1::CertRole { name: "mesh".into(), san_globs, grants: grants(), ..Default::default() };
    fixture.clients[0].cert_roles().put(role).await.unwrap();
    let workload = connect(Some(certificate(&["spiffe://cluster/sa/Deploy-1"], "w", &client_ca))).await;
    let session = workload.login().certificate(login()).await.unwrap();
    assert_eq!(session.details.unwrap().principal, "cert/mesh/spiffe://cluster/sa/Deploy-1");
    let wrong_case = connect(Some(certificate(&["spiffe://cluster/sa/deploy-1"], "n", &client_ca))).await;
    assert_eq!(code(wrong_case.login().certificate(login()).await), Code::Unauthenticated);
    let other = connect(Some(certificate(&["a.example.org"], "a.ci.example.org", &client_ca))).await;
    assert_eq!(code(other.login().certificate(login()).await), Code::Unauthenticated);
    assert_eq!(code(connect(None).await.login().certificate(login()).await), Code::Unauthenticated);
    let untrusted = connect(Some(certificate(&["a.ci.example.org"], "a", &generate_ca()))).await;
    assert!(untrusted.login().certificate(login()).await.is_err(), "a certificate from another CA fails the TLS handshake");

    let revoked_client = connect(Some(certificate(&["b.ci.example.org"], "b", &client_ca))).await;
    assert!(revoked_client.login().certificate(login()).await.is_err(), "a revoked certificate fails the TLS handshake");
    good.login().certificate(login()).await.unwrap();
    let partial = files.path().join("partial");
    std::fs::write(&partial, revocation_list(&["a", "b"], 2021, &client_ca)).unwrap();
    std::fs::rename(&partial, &crl_file).unwrap();
    let deadline = Instant::now() + Duration::from_secs(30);
    let refused = loop {
        match good.login().certificate(login()).await {
            Err(refused) => break refused,
            Ok(_) => assert!(Instant::now() < deadline, "a connection opened before the revocation can still log in"),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    };
    assert!(refused.code == Code::Unauthenticated && refused.message.contains("revoked"), "{refused}");
    let again = connect(Some(certificate(&["a.ci.example.org"], "a", &client_ca))).await;
    assert!(again.login().certificate(login()).await.is_err());
    let health = connect(None).await.cluster().health(v1::HealthRequest {}).await.unwrap();
    let indicator = health.indicators.iter().find(|item| item.name == "client-revocations").unwrap();
    // `says` is the health indicator's message.
    assert!(indicator.status == "warn" && indicator.says.contains("outdated"), "{indicator:?}");
}

/// A JWT issuer with its own signing key.
struct Signer {
    key: KeyPair,
    id: &'static str,
}

impl Signer {
    fn new(id: &'static str) -> Signer {
        Signer { key: KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(), id }
    }

    fn jwk(&self) -> serde_json::Value {
        let point = self.key.public_key_raw();
        let x = URL_SAFE_NO_PAD.encode(&point[1..33]);
        let y = URL_SAFE_NO_PAD.encode(&point[33..65]);
        json!({ "kty": "EC", "crv": "P-256", "use": "sig", "alg": "ES256", "kid": self.id, "x": x, "y": y })
    }

    fn sign(&self, claims: &serde_json::Value) -> String {
        let header = Header { kid: Some(self.id.to_owned()), ..Header::new(Algorithm::ES256) };
        jsonwebtoken::encode(&header, claims, &EncodingKey::from_ec_der(&self.key.serialize_der())).unwrap()
    }
}

/// Serves `keys` as a JWKS, counts the requests in `fetch_count`, and returns the URL.
async fn key_server(keys: Arc<Mutex<serde_json::Value>>, fetch_count: Arc<AtomicUsize>) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/keys", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = [0; 4096];
            let _ = stream.read(&mut request).await;
            fetch_count.fetch_add(1, Ordering::Relaxed);
            let body = keys.lock().unwrap().to_string();
            let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
            let _ = stream.write_all(head.as_bytes()).await;
            let _ = stream.write_all(body.as_bytes()).await;
        }
    });
    url
}

fn claims(overrides: &[(&str, serde_json::Value)]) -> serde_json::Value {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
    let mut claims = json!({
        "iss": "https://issuer", "aud": ["holdfast", "other"], "sub": "repo:org/app", "jti": "1",
        "exp": now + 300, "nbf": now - 1, "repository": "org/app", "kubernetes.io": { "namespace": "web" },
    });
    for (name, value) in overrides {
        claims[*name] = value.clone();
    }
    claims
}

#[tokio::test(flavor = "multi_thread")]
async fn a_jwt_logs_in_only_with_a_valid_signature_and_valid_claims() {
    let fixture = start_cluster(&[]).await;
    let [a, b, c] = [&fixture.clients[0], &fixture.clients[1], &fixture.clients[2]];
    let signer = Signer::new("one");
    let next = Signer::new("two");
    let keys = Arc::new(Mutex::new(json!({ "keys": [signer.jwk()] })));
    let fetch_count = Arc::new(AtomicUsize::new(0));
    let url = key_server(keys.clone(), fetch_count.clone()).await;
    let issuer = |name: &str, keys| v1::Issuer {
        name: name.into(),
        url: "https://issuer".into(),
        audience: "holdfast".into(),
        keys: Some(keys),
        bound_claims: [
            ("repository".to_owned(), "org/app".to_owned()),
            ("/kubernetes.io/namespace".to_owned(), "web".to_owned()),
        ]
        .into(),
        grants: grants(),
        ..Default::default()
    };
    a.issuers().put(issuer("fetched", v1::issuer::Keys::JwksUrl(url))).await.unwrap();
    let inline = v1::issuer::Keys::Jwks(json!({ "keys": [signer.jwk()] }).to_string());
    a.issuers().put(issuer("inline", inline)).await.unwrap();
    let insecure = issuer("far", v1::issuer::Keys::JwksUrl("http://issuer.example.org/keys".into()));
    assert_eq!(code(a.issuers().put(insecure).await), Code::InvalidArgument, "keys must not be fetched over plain HTTP");
    let no_keys = v1::issuer::Keys::JwksUrl(key_server(Arc::new(Mutex::new(json!("out of order"))), Arc::default()).await);
    let unrestricted = v1::Issuer { bound_claims: Default::default(), ..issuer("gone", no_keys) };
    assert_eq!(
        code(a.issuers().put(unrestricted.clone()).await),
        Code::InvalidArgument,
        "without bound claims, anyone could log in"
    );
    let unrestricted = a.issuers().put(v1::Issuer { any_subject: true, ..unrestricted }).await.unwrap();
    assert!(unrestricted.any_subject && unrestricted.warnings.len() == 1, "{unrestricted:?}");

    let login = |issuer: &str, jwt: String| v1::LoginJwtRequest { issuer: issuer.into(), jwt };
    for (client, name) in [(a, "fetched"), (b, "inline"), (c, "fetched")] {
        let session = client.login().jwt(login(name, signer.sign(&claims(&[])))).await.unwrap();
        assert_eq!(session.details.unwrap().principal, format!("jwt/{name}/repo:org/app"));
        as_token(b, &session.token).secrets().put(put("app/jwt")).await.unwrap();
    }
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
    let wrong = [
        ("exp", json!(now - 120)),
        ("nbf", json!(now + 600)),
        ("aud", json!("other")),
        ("iss", json!("https://elsewhere")),
        ("repository", json!("org/other")),
        ("kubernetes.io", json!({ "namespace": "db" })),
        ("sub", json!("")),
    ];
    for (name, value) in wrong {
        let refused = b.login().jwt(login("inline", signer.sign(&claims(&[(name, value)])))).await.unwrap_err();
        assert_eq!(refused.code, Code::Unauthenticated, "{name}");
        assert_eq!(refused.message, "the identity provider's token was not accepted", "{name}");
    }
    // Three forgeries: another key with the same key ID, no signature at all, and the public key used as an HMAC secret.
    let impostor = Signer { id: "one", ..Signer::new("one") };
    assert_eq!(code(b.login().jwt(login("inline", impostor.sign(&claims(&[])))).await), Code::Unauthenticated);
    let part = |value: &serde_json::Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let unsigned = format!("{}.{}.", part(&json!({ "alg": "none", "typ": "JWT", "kid": "one" })), part(&claims(&[])));
    assert_eq!(code(b.login().jwt(login("inline", unsigned)).await), Code::Unauthenticated);
    let header = Header { kid: Some("one".into()), ..Header::new(Algorithm::HS256) };
    let shared =
        jsonwebtoken::encode(&header, &claims(&[]), &EncodingKey::from_secret(signer.key.public_key_raw()).unwrap()).unwrap();
    assert_eq!(code(b.login().jwt(login("inline", shared)).await), Code::Unauthenticated);

    // The issuer's keys are unavailable, so the JWT may be valid. The client gets a retryable error.
    let unverifiable = c.with_timeout(Duration::from_secs(1)).login().jwt(login("gone", signer.sign(&claims(&[])))).await;
    assert_eq!(code(unverifiable), Code::Unavailable);

    // An unknown key ID makes a node refetch the keys once, not on every login.
    *keys.lock().unwrap() = json!({ "keys": [signer.jwk(), next.jwk()] });
    let before = fetch_count.load(Ordering::Relaxed);
    b.login().jwt(login("fetched", next.sign(&claims(&[])))).await.unwrap();
    for _ in 0..5 {
        let unknown = Signer::new("three").sign(&claims(&[]));
        assert_eq!(code(b.login().jwt(login("fetched", unknown)).await), Code::Unauthenticated);
    }
    assert_eq!(fetch_count.load(Ordering::Relaxed), before + 2, "once for the new key, and once for the unknown one");
}
