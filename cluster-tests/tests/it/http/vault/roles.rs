//! Users and roles of auth methods, as Terraform manages them.

use super::login_limits::{Signer, client_for, log_in, merged};
use super::*;
use jsonwebtoken::Algorithm;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

const LONG_PATH: &str = "platform/continuous-integration-runners-of-every-team";
const LONG_NAME: &str = "payments-reconciliation-worker-production-eu";

#[tokio::test(flavor = "multi_thread")]
async fn roles_are_read_back_as_written_and_keep_their_tokens_when_they_change() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let signer = Signer(KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
    for kind in ["approle", "userpass", "jwt"] {
        for mount in [kind.to_owned(), format!("{LONG_PATH}/{kind}")] {
            root.post(&format!("sys/auth/{mount}"), json!({ "type": kind })).await;
            assert_eq!(root.data(&format!("sys/mounts/auth/{mount}")).await["type"], kind);
            if kind == "jwt" {
                root.post(&format!("auth/{mount}/config"), json!({ "jwt_validation_pubkeys": [signer.certificate()] })).await;
            }
            a_role_with_a_long_name_can_be_updated(&root, &signer, kind, &mount).await;
        }
    }
    root.post("auth/approle/role/web", json!({})).await;
    assert_eq!(root.data("/auth/approle//role/web").await["bind_secret_id"], true);
    networks_keep_their_host_bits(&root).await;
    a_wrapping_token_has_an_accessor(&root).await;
    a_jwt_role_and_a_kubernetes_role_share_a_name(&root, &signer).await;

    root.post("sys/auth/ci", json!({ "type": "approle" })).await;
    root.post("auth/ci/role/web", json!({})).await;
    assert_eq!(root.expect_error("DELETE", "auth/approle/role/ci.web", Value::Null).await, 400, "it is a role of another mount");
    root.post(&format!("sys/auth/{LONG_PATH}/ldap"), json!({ "type": "ldap" })).await;
    for (path, body) in
        [("config", json!({ "max_page_size": -1 })), ("groups/site-reliability-engineers", json!({ "policies": ["app"] }))]
    {
        let path = format!("auth/{LONG_PATH}/ldap/{path}");
        root.post(&path, body.clone()).await;
        assert_contains(&root.data(&path).await, &body);
    }
}

async fn networks_keep_their_host_bits(root: &Client<'_>) {
    let path = "auth/approle/role/office";
    let networks = json!(["10.1.2.3/16"]);
    let written = json!({ "token_bound_cidrs": networks, "secret_id_bound_cidrs": ["10.0.0.1/8"] });
    root.post(path, written.clone()).await;
    assert_contains(&root.data(path).await, &written);
    let created = root.post(&format!("{path}/secret-id"), json!({ "cidr_list": networks })).await;
    let found = root.post(&format!("{path}/secret-id/lookup"), json!({ "secret_id": created["data"]["secret_id"] })).await;
    assert_contains(&found["data"], &json!({ "cidr_list": networks, "metadata": {} }));
}

fn assert_contains(read: &Value, written: &Value) {
    assert_eq!(read, &merged(read.clone(), written));
}

async fn a_role_with_a_long_name_can_be_updated(root: &Client<'_>, signer: &Signer, kind: &str, mount: &str) {
    let mut written = json!({
        "token_policies": ["ops", "app"], "token_ttl": 600, "token_max_ttl": 2_764_800, "token_explicit_max_ttl": 900, "token_num_uses": 9,
    });
    let (path, auth) = log_in(root, signer, kind, mount, LONG_NAME, &written).await;
    assert_eq!(auth["num_uses"], 9, "{path}");
    assert_contains(&root.data(&path).await, &written);
    let listed = root.expect_ok("LIST", path.rsplit_once('/').unwrap().0, Value::Null, &[]).await;
    assert_eq!(listed["data"]["keys"], json!([LONG_NAME]));
    let logged_in = client_for(root, &auth);
    for change in [json!({ "token_period": 300 }), json!({ "token_period": 0 }), json!({ "token_policies": ["app"] })] {
        // Terraform sends the password of a user with every change.
        root.post(&path, merged(json!({ "password": "correct horse battery" }), &change)).await;
        written = merged(written, &change);
        assert_contains(&root.data(&path).await, &written);
        let token = logged_in.data("auth/token/lookup-self").await;
        assert_eq!(token["policies"], json!(["app", "default", "ops"]), "{path}");
        assert!(token["meta"].as_object().unwrap().values().any(|name| name == LONG_NAME), "{token}");
    }
    root.expect_ok("DELETE", &path, Value::Null, &[]).await;
    assert_eq!(logged_in.expect_error("GET", "auth/token/lookup-self", Value::Null).await, 403);
}

async fn a_wrapping_token_has_an_accessor(root: &Client<'_>) {
    let bound = json!({ "token_bound_cidrs": ["10.0.0.0/8"] });
    let wrapped =
        root.expect_ok("POST", "auth/approle/role/web/secret-id", bound.clone(), &["--header", "x-vault-wrap-ttl: 1h"]).await;
    let info = &wrapped["wrap_info"];
    let secret_id = json!({ "secret_id_accessor": info["wrapped_accessor"] });
    let secret_id = root.post("auth/approle/role/web/secret-id-accessor/lookup", secret_id).await;
    assert_contains(&secret_id["data"], &merged(json!({ "cidr_list": [], "metadata": {} }), &bound));

    let accessor = json!({ "accessor": info["accessor"] });
    assert_eq!(root.post("auth/token/lookup-accessor", accessor.clone()).await["data"]["policies"], json!(["response-wrapping"]));
    let other = root.post("auth/token/create", json!({ "policies": "app" })).await;
    for path in ["auth/token/lookup-accessor", "auth/token/revoke-accessor"] {
        assert_eq!(client_for(root, &other["auth"]).expect_error("POST", path, accessor.clone()).await, 403);
    }
    root.post("auth/token/revoke-accessor", accessor.clone()).await;
    assert_eq!(root.expect_error("POST", "auth/token/lookup-accessor", accessor).await, 400);
    assert_eq!(root.expect_error("POST", "sys/wrapping/unwrap", json!({ "token": info["token"] })).await, 400);
}

async fn a_jwt_role_and_a_kubernetes_role_share_a_name(root: &Client<'_>, signer: &Signer) {
    root.post("auth/kubernetes/config", json!({ "kubernetes_host": "https://127.0.0.1:1" })).await;
    let kubernetes_role = json!({ "bound_service_account_names": ["web-*"], "bound_service_account_namespaces": ["shop"] });
    root.post("auth/kubernetes/role/web", kubernetes_role.clone()).await;
    let issuers =
        async || root.cluster.client(None).await.issuers().list(proto::v1::ListIssuersRequest {}).await.unwrap().issuers;
    let before = issuers().await;
    assert_eq!(before[0].bound_claims["/kubernetes.io/serviceaccount/name"], r#"glob:["web-*"]"#);
    let (path, _) = log_in(root, signer, "jwt", "jwt", "web", &json!({})).await;
    for _ in 0..2 {
        root.expect_ok("DELETE", &path, Value::Null, &[]).await;
        assert_eq!(issuers().await, before);
    }
    assert_contains(&root.data("auth/kubernetes/role/web").await, &kubernetes_role);
    // A login falls back to the issuer of that name, which is the Kubernetes role. Its keys cannot be fetched in this test.
    root.expect_error("POST", "auth/jwt/login", signer.login("web", Algorithm::ES256, 0, 600)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_must_meet_every_condition_of_its_role() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str, text: String| {
        std::fs::write(directory.path().join(name), text).unwrap();
        directory.path().join(name).display().to_string()
    };
    let [ca, other_ca] = ["one", "other"].map(|name| {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, name);
        CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap()
    });
    let mut cluster = ProcessCluster::prepare(&directory.path().join("cluster"), 1);
    cluster.set(&format!("tls.client_ca={}", file("clients.pem", ca.pem() + &other_ca.pem())));
    cluster.start_all();
    cluster.ready().await;
    let root = Client { cluster: &cluster, token: cluster.root_token().expose().to_owned() };
    let role = json!({
        "certificate": ca.pem(), "allowed_common_names": ["db", "web-*"], "allowed_names": ["*.example.org"],
        "allowed_organizational_units": ["platform"], "required_extensions": ["1.2.3.4:bl*"], "token_policies": ["app"],
    });
    root.post("auth/cert/certs/web", role.clone()).await;
    root.post("auth/cert/certs/web", json!({ "token_ttl": 60 })).await;
    assert_contains(&root.data("auth/cert/certs/web").await, &role);
    for (signer, [name, host, unit, color], code) in [
        (&ca, ["web-1", "a.example.org", "platform", "blue"], 200),
        (&other_ca, ["web-1", "a.example.org", "platform", "blue"], 400),
        (&ca, ["job-1", "a.example.org", "platform", "blue"], 400),
        (&ca, ["web-1", "a.example.com", "platform", "blue"], 400),
        (&ca, ["web-1", "a.example.org", "sales", "blue"], 400),
        (&ca, ["web-1", "a.example.org", "platform", "gray"], 400),
    ] {
        let mut params = CertificateParams::new([host.to_owned()]).unwrap();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.distinguished_name.push(DnType::OrganizationalUnitName, unit);
        // A UTF8String of four bytes.
        params
            .custom_extensions
            .push(rcgen::CustomExtension::from_oid_content(&[1, 2, 3, 4], [&[12, 4], color.as_bytes()].concat()));
        let pem = file("client.pem", params.signed_by(&key, signer).unwrap().pem() + &key.serialize_pem());
        let anonymous = Client { cluster: &cluster, token: String::new() };
        let response = anonymous.send("POST", "auth/cert/login", json!({}), &["--cert", &pem]).await;
        assert_eq!(response.code, code, "{name} {host} {unit} {color}: {response:?}");
    }
}
