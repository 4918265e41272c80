//! Logins beyond the default account: AWS profiles, sovereign clouds, Google's other credentials, and failing identity endpoints.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};

use data_encoding::BASE64URL_NOPAD;
use node_adapters::stores::{self, ErrorKind, KmsClient, StoreContext, StoreError, StoreKind, StoreLogin};
use serde_json::{Value, json};

use super::cases::round_trip;
use super::responses::serve;
use super::server::{Pairs, Server, connect, file, settings};

/// A server with one response, and the requests that it has received.
fn recorder(status: u16, headers: &str, body: &str) -> (String, mpsc::Receiver<String>) {
    let response =
        format!("HTTP/1.1 {status} Status\r\n{headers}connection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    let (sender, requests) = mpsc::channel();
    let address = serve(move |stream, request| {
        let _ = sender.send(request.to_owned());
        stream.write_all(response.as_bytes()).unwrap();
    });
    (address, requests)
}

fn node(variables: Pairs<'_>, now_ms: impl Fn() -> u64 + Send + Sync + 'static) -> StoreContext {
    node_with(node_adapters::http_client::builder().no_proxy(), variables, now_ms)
}

fn node_with(
    client: reqwest::ClientBuilder,
    variables: Pairs<'_>,
    now_ms: impl Fn() -> u64 + Send + Sync + 'static,
) -> StoreContext {
    let variables: BTreeMap<_, _> = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let context = StoreContext::new(client, Arc::new(now_ms));
    context.with_variables(Arc::new(move |name| variables.get(name).cloned()))
}

#[tokio::test]
async fn the_seal_uses_each_kind_of_aws_profile() {
    let server = Server::start(StoreKind::Aws, &[]).unwrap();
    let (kms, requests) = recorder(200, "", "{}");
    let (_jwt, jwt) = file(server.property("web_identity_token"));
    let [aws, arn, external, id, secret] =
        ["endpoint", "role_arn", "external_id", "access_key_id", "secret_access_key"].map(|name| server.property(name));
    let role = format!("role_arn = {arn} # a comment\nexternal_id = {external}\n");
    let keys = format!("aws_access_key_id = {id}\naws_secret_access_key = {secret}\n");
    let (_shared, shared) = file(&format!("[base]\n{keys}"));
    let cases = [
        (keys.clone(), Ok(0)),
        (format!("{role}source_profile = base"), Ok(1)),
        (format!("{role}{keys}source_profile = default"), Ok(1)),
        (format!("{role}source_profile = middle\n[profile  middle]\n{role}source_profile = base"), Ok(2)),
        (format!("{role}web_identity_token_file = {jwt}"), Ok(1)),
        (format!("{role}credential_source = EcsContainer"), Ok(2)),
        (format!("{role}credential_source = Ec2InstanceMetadata"), Ok(4)),
        // Without credentials in the profile, the container's role is next.
        ("output = json".to_owned(), Ok(1)),
        (format!("{role}source_profile = default"), Err("loop")),
        (format!("{role}credential_source = Environment"), Err("source without credentials")),
        ("credential_process = x".to_owned(), Err("not supported")),
    ];
    for (profile, expected) in cases {
        let (_config, config) = file(&format!("[default]\r\ns3 =\n  region = wrong\nregion = eu-west-1\n{profile}"));
        let variables = [
            ("AWS_CONFIG_FILE", config.as_str()),
            ("AWS_SHARED_CREDENTIALS_FILE", &shared),
            ("AWS_ENDPOINT_URL_STS", aws),
            ("AWS_EC2_METADATA_SERVICE_ENDPOINT", aws),
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", server.property("container_credentials_uri")),
            ("AWS_CONTAINER_AUTHORIZATION_TOKEN", server.property("container_authorization_token")),
        ];
        let node = node(&variables, || jiff::Timestamp::now().as_millisecond().unsigned_abs());
        let result = KmsClient::connect(None, Some(&kms), node).await.unwrap().call("Decrypt", &json!({})).await;
        assert_eq!(server.reset().await.len(), expected.unwrap_or(0), "{profile}: {result:?}");
        match expected {
            Ok(logins) => assert_eq!(requests.try_recv().unwrap().contains("x-amz-security-token"), logins > 0, "{profile}"),
            Err(expected_text) => assert!(result.unwrap_err().message.contains(expected_text), "{profile}"),
        }
        server.node_client(&[], &variables).describe("x").await.expect("a store ignores the config file");
        server.reset().await;
    }
}

/// Nothing is sent to these addresses.
#[tokio::test]
async fn the_address_of_kms_follows_the_aws_settings() {
    let (metadata, _) = recorder(200, "", "us-east-2");
    let (_config, config) = file(
        "[profile a]\nservices = s\nsource_profile = b\n[profile b]\nregion = cn-north-1\n[services s]\nkms =\n  endpoint_url = http://localhost:1",
    );
    let profile = ("AWS_PROFILE", "a");
    let all = ("AWS_ENDPOINT_URL", "http://localhost:2");
    let cases: [(Pairs<'_>, &str); 6] = [
        (&[("AWS_USE_FIPS_ENDPOINT", "true")], "https://kms-fips.us-east-2.amazonaws.com"),
        (&[("AWS_USE_DUALSTACK_ENDPOINT", "true"), ("AWS_DEFAULT_REGION", "eu-west-1")], "https://kms.eu-west-1.api.aws"),
        (&[profile], "http://localhost:1"),
        (&[profile, all], "http://localhost:2"),
        (&[all, ("AWS_ENDPOINT_URL_KMS", "http://localhost:3")], "http://localhost:3"),
        (&[profile, all, ("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true")], "https://kms.cn-north-1.amazonaws.com.cn"),
    ];
    for (variables, address) in cases {
        let common = [("AWS_CONFIG_FILE", config.as_str()), ("AWS_EC2_METADATA_SERVICE_ENDPOINT", &metadata)];
        let node = node(&[variables, &common].concat(), || 0);
        assert_eq!(KmsClient::connect(None, None, node).await.unwrap().origin(), address);
    }
}

#[tokio::test]
async fn a_refused_signature_is_repeated_with_the_time_of_aws() {
    let (kms, requests) = recorder(400, "date: Thu, 01 Jan 2026 00:00:00 GMT\r\n", r#"{"__type":"InvalidSignatureException"}"#);
    let node = node(&[("AWS_ACCESS_KEY_ID", "AKIDTEST"), ("AWS_SECRET_ACCESS_KEY", "not-a-secret")], || 0);
    KmsClient::connect(Some("eu-west-1"), Some(&kms), node).await.unwrap().call("Decrypt", &json!({})).await.unwrap_err();
    assert!(requests.try_iter().nth(1).unwrap().contains("AKIDTEST/20260101/eu-west-1/kms/aws4_request"));
}

/// Calls a store with each source of credentials that makes a request. Every address is `server`. Returns the errors.
async fn failed_logins(server: &str, proxy: Option<&str>) -> Vec<StoreError> {
    let (_jwt, jwt) = file("private-token");
    let external = json!({ "audience": "a", "token_url": format!("{server}/token"), "credential_source": { "file": jwt } });
    let (_external, external) = file(&external.to_string());
    let role = "arn:aws:iam::111122223333:role/a";
    let keys = [("AWS_ACCESS_KEY_ID", "AKIDTEST"), ("AWS_SECRET_ACCESS_KEY", "a"), ("AWS_SESSION_TOKEN", "private-token")];
    let sources: [(StoreKind, Pairs<'_>); 9] = [
        (StoreKind::Aws, &[]),
        (StoreKind::Aws, &[("AWS_CONTAINER_CREDENTIALS_FULL_URI", server), ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", &jwt)]),
        (StoreKind::Azure, &[]),
        (StoreKind::Azure, &[("IDENTITY_ENDPOINT", server), ("IDENTITY_HEADER", "private-token")]),
        (StoreKind::Gcp, &[]),
        (StoreKind::Aws, &keys),
        (StoreKind::Aws, &[("AWS_WEB_IDENTITY_TOKEN_FILE", &jwt), ("AWS_ROLE_ARN", role)]),
        (StoreKind::Azure, &[("AZURE_FEDERATED_TOKEN_FILE", &jwt), ("AZURE_TENANT_ID", "t"), ("AZURE_CLIENT_ID", "c")]),
        (StoreKind::Gcp, &[("GOOGLE_APPLICATION_CREDENTIALS", &external)]),
    ];
    let metadata = [
        ("AWS_EC2_METADATA_SERVICE_ENDPOINT", server),
        ("AZURE_POD_IDENTITY_AUTHORITY_HOST", server),
        ("GCE_METADATA_HOST", server.trim_start_matches("http://")),
    ];
    let mut errors = Vec::new();
    for (kind, variables) in sources {
        let options: Pairs<'_> = match kind {
            StoreKind::Aws => &[("endpoint", server), ("region", "eu-west-1"), ("role", role)],
            StoreKind::Gcp => &[("endpoint", server), ("project", "p")],
            _ => &[("endpoint", server)],
        };
        let client = proxy.into_iter().fold(node_adapters::http_client::builder().no_proxy(), |client, proxy| {
            client.proxy(reqwest::Proxy::all(proxy).unwrap())
        });
        let node = node_with(client, &[variables, &metadata].concat(), || 0);
        let login = StoreLogin { credential: None, node_identity: true };
        errors.push(stores::connect(&settings(kind, options).unwrap(), login, node).unwrap().describe("x").await.unwrap_err());
    }
    errors
}

#[tokio::test]
async fn no_login_follows_a_redirect() {
    let (target, followed) = recorder(200, "", "{}");
    let (server, requests) = recorder(307, &format!("location: {target}\r\n"), "");
    let errors = failed_logins(&server, None).await;
    assert!(errors.iter().all(|error| error.message.contains("redirect")), "{errors:?}");
    assert_eq!((requests.try_iter().count(), followed.try_iter().count()), (errors.len(), 0));
}

#[tokio::test]
async fn logins_use_the_proxy_except_for_metadata_services() {
    let (proxy, proxied) = recorder(403, "", "");
    let (server, direct) = recorder(403, "", "");
    failed_logins(&server, Some(&proxy)).await;
    assert_eq!((direct.try_iter().count(), proxied.try_iter().count()), (5, 4));
}

#[tokio::test]
async fn a_refused_login_shows_the_servers_explanation_without_the_token() {
    let server = serve(|stream, request| {
        let quoted = if request.contains("private-token") { "private-token" } else { "" };
        let body = json!({ "message": format!("not allowed {quoted}") }).to_string();
        write!(stream, "HTTP/1.1 400 Status\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
    });
    for error in failed_logins(&server, None).await {
        assert_eq!(error.kind, ErrorKind::Unauthenticated, "{error}");
        assert!(error.message.contains("not allowed") && !error.message.contains("private"), "{error}");
    }
}

#[tokio::test]
async fn a_managed_identity_that_is_being_updated_is_no_outage_for_70_seconds() {
    static NOW_MS: AtomicU64 = AtomicU64::new(0);
    for status in [404, 410] {
        let (address, _) = recorder(status, "", "");
        let node = node(&[("AZURE_POD_IDENTITY_AUTHORITY_HOST", &address)], || NOW_MS.load(Ordering::Relaxed));
        let settings = settings(StoreKind::Azure, &[("endpoint", &address)]).unwrap();
        let store = stores::connect(&settings, StoreLogin { credential: None, node_identity: true }, node).unwrap();
        for (now_ms, kind) in [(0, ErrorKind::Throttled), (70_000, ErrorKind::Throttled), (71_000, ErrorKind::Unauthenticated)] {
            NOW_MS.store(now_ms, Ordering::Relaxed);
            assert_eq!(store.describe("x").await.unwrap_err().kind, kind);
        }
    }
}

#[tokio::test]
async fn a_vault_in_another_domain_names_its_scope_but_not_that_of_another_service() {
    let credential = json!({ "tenant_id": "t", "client_id": "c", "client_secret": "not-a-secret" });
    for (named, granted) in
        [("vault.azure.cn", "vault.azure.cn"), ("management.azure.com", "vault.azure.net"), ("vault.invalid", "vault.azure.net")]
    {
        let (address, requests) = recorder(401, &format!("www-authenticate: Bearer resource=\"https://{named}\"\r\n"), "");
        let options = [("endpoint", &*address.replace("127.0.0.1", "localhost")), ("auth-endpoint", &address)];
        let store = connect(&settings(StoreKind::Azure, &options).unwrap(), Some(credential.clone()), &[]).unwrap();
        store.describe("x").await.unwrap_err();
        assert!(requests.try_iter().last().unwrap().contains(&format!("scope=https%3A%2F%2F{granted}%2F.default")), "{named}");
    }
}

#[tokio::test]
async fn google_accepts_users_impersonation_quota_projects_and_other_universes() {
    let server = Server::start(StoreKind::Gcp, &[]).unwrap();
    let options = [("project", server.property("project")), ("auth-endpoint", server.property("endpoint"))];
    let impersonating = |source: &Value| json!({ "source_credentials": source, "service_account_impersonation_url": server.property("impersonation_url") });
    let mut user = server.properties["authorized_user"].clone();
    let mut key = server.credential();
    for (name, credential, logins) in [("a", user.clone(), 1), ("b", impersonating(&user), 2), ("c", impersonating(&key), 2)] {
        round_trip(&server.client_with(&options, credential), name).await;
        assert_eq!(server.reset().await.iter().filter(|request| request["access"] == "login").count(), logins, "{name}");
    }
    let refused = connect(&server.settings(&options), Some(impersonating(&server.properties["external_account"])), &[]);
    assert!(refused.err().unwrap().message.contains("credential_source"));

    let (address, requests) = recorder(403, "", "{}");
    user["quota_project_id"] = "billing".into();
    key["universe_domain"] = "sovereign.invalid".into();
    for credential in [user, key.clone()] {
        server.client_with(&[options[0], options[1], ("endpoint", &address)], credential).describe("x").await.unwrap_err();
    }
    assert!(requests.try_recv().unwrap().contains("x-goog-user-project: billing\r\n"));
    let request = requests.try_iter().last().unwrap();
    let claims = request.split_once("Bearer ").unwrap().1.split('.').nth(1).unwrap();
    let claims: Value = serde_json::from_slice(&BASE64URL_NOPAD.decode(claims.as_bytes()).unwrap()).unwrap();
    assert_eq!((&claims["sub"], &claims["aud"]), (&key["client_email"], &Value::Null));
}
