//! The PKI engine, with OpenSSL as an independent verifier of its certificates.

use super::curl::curl;
use super::start_node;
use super::vault::Client;
use serde_json::{Value, json};
use std::path::Path;

/// Runs `openssl verify` on a certificate and returns its output. `directory` holds the root CA, the intermediate CA and the
/// intermediate's revocation list (CRL).
async fn verify(directory: &Path, certificate: &str) -> String {
    std::fs::write(directory.join("leaf.pem"), certificate).unwrap();
    let mut openssl = tokio::process::Command::new("openssl");
    openssl.args([
        "verify",
        "-x509_strict",
        "-crl_check",
        "-CAfile",
        "root.pem",
        "-untrusted",
        "intermediate.pem",
        "-CRLfile",
        "crl.pem",
    ]);
    let output = openssl.arg("leaf.pem").current_dir(directory).output().await.unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn openssl_accepts_a_chain_and_rejects_a_revoked_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    for mount in ["top", "team/pki"] {
        root.expect_ok("POST", &format!("sys/mounts/{mount}"), json!({ "type": "pki" }), &[]).await;
    }
    let ca_request = |name: &str| json!({ "common_name": name, "key_type": "ec", "ttl": "700h" });
    let top = root.expect_ok("POST", "top/root/generate/internal", ca_request("Top"), &[]).await;
    assert!(top["data"].get("private_key").is_none(), "{top}");
    let request = root.expect_ok("POST", "team/pki/intermediate/generate/internal", ca_request("Team"), &[]).await;
    let sign_request = json!({ "csr": request["data"]["csr"], "common_name": "Team", "ttl": "600h" });
    let intermediate = root.expect_ok("POST", "top/root/sign-intermediate", sign_request, &[]).await;
    let intermediate = intermediate["data"]["certificate"].as_str().unwrap().to_owned();
    root.expect_ok("POST", "team/pki/intermediate/set-signed", json!({ "certificate": intermediate }), &[]).await;

    let role = json!({
        "allowed_domains": "example.org", "allow_subdomains": true, "ttl": "1h", "key_type": "ec", "allowed_user_ids": "robot",
    });
    root.expect_ok("POST", "team/pki/roles/server", role, &[]).await;
    let role = root.expect_ok("GET", "team/pki/roles/server", Value::Null, &[]).await;
    assert_eq!(role["data"]["allowed_user_ids"], json!(["robot"]));
    let line = |(path, capability): (&str, &str)| format!("path \"team/pki/{path}\" {{ capabilities = [{capability:?}] }}\n");
    let lines = [("issue/server", "update"), ("root/*", "update"), ("root/rotate/*", "deny"), ("roles/*", "delete")];
    let policy = lines.map(line).concat();
    root.expect_ok("PUT", "sys/policies/acl/shop", json!({ "policy": policy }), &[]).await;
    let token = root.expect_ok("POST", "auth/token/create", json!({ "policies": ["shop"] }), &[]).await;
    let shop = Client { cluster: &cluster, token: token["auth"]["client_token"].as_str().unwrap().to_owned() };
    let issued =
        shop.expect_ok("POST", "team/pki/issue/server", json!({ "common_name": "a.example.org" }), &[]).await["data"].clone();
    assert!(issued["private_key"].as_str().unwrap().starts_with("-----BEGIN EC PRIVATE KEY-----"));
    assert_eq!(shop.expect_error("POST", "team/pki/issue/server", json!({ "common_name": "example.com" })).await, 400);
    let with_id =
        shop.send("POST", "team/pki/issue/server", json!({ "common_name": "a.example.org", "user_ids": "ana" }), &[]).await;
    assert!(with_id.code == 400 && with_id.body.contains("user_id ana is not allowed by this role"), "{with_id:?}");
    assert_eq!(shop.expect_error("POST", "team/pki/revoke", json!({ "serial_number": issued["serial_number"] })).await, 403);
    assert_eq!(
        shop.expect_error("POST", "team/pki/root/rotate/internal", ca_request("Other")).await,
        403,
        "the deny rule covers both paths of this endpoint"
    );

    // CA certificates and revocation lists are public, so these requests have no token.
    let published = async |path: &str| curl(&cluster, 0, &format!("/v1/{path}"), &[], b"").await;
    let issuer = published("team/pki/issuer/default/json").await.json()["data"].clone();
    assert_eq!(issuer["ca_chain"], json!([issuer["certificate"]]), "each certificate of the chain is a separate string");
    assert_ne!(issuer["issuer_id"], "");
    let files = directory.path().join("openssl");
    std::fs::create_dir(&files).unwrap();
    let write = |name: &str, text: &str| std::fs::write(files.join(name), text).unwrap();
    write("root.pem", &published("top/ca/pem").await.body);
    write("intermediate.pem", &intermediate);
    write("crl.pem", &published("team/pki/crl/pem").await.body);
    let leaf = issued["certificate"].as_str().unwrap();
    assert_eq!(verify(&files, leaf).await, "leaf.pem: OK\n");
    let revoked = root.expect_ok("POST", "team/pki/revoke", json!({ "serial_number": issued["serial_number"] }), &[]).await;
    assert_eq!(revoked["data"]["state"], "revoked");
    write("crl.pem", &published("team/pki/crl/pem").await.body);
    let output = verify(&files, leaf).await;
    assert!(output.contains("certificate revoked"), "{output}");

    assert_eq!(
        (published("other/ca/pem").await.code, published("production/pki/ca/pem").await.code),
        (403, 403),
        "the response does not reveal whether a mount exists"
    );

    let role = json!({ "allow_any_name": true, "key_type": "ec", "generate_lease": true });
    root.expect_ok("POST", "team/pki/roles/leased", role, &[]).await;
    let issued =
        root.expect_ok("POST", "team/pki/issue/leased", json!({ "common_name": "b.example.org", "ttl": "1h" }), &[]).await;
    let lease = json!({ "lease_id": issued["lease_id"] });
    assert_eq!(root.expect_ok("PUT", "sys/leases/lookup", lease.clone(), &[]).await["data"]["id"], issued["lease_id"]);
    let listed = root.expect_ok("LIST", "sys/leases/lookup/team/pki/issue", Value::Null, &[]).await;
    assert_eq!(listed["data"]["keys"], json!(["leased/"]), "other roles create no leases");
    root.expect_ok("PUT", "sys/leases/revoke", lease, &[]).await;
    let revoked = root.expect_ok("LIST", "team/pki/certs/revoked", Value::Null, &[]).await["data"]["keys"].clone();
    assert!(revoked.as_array().unwrap().contains(&issued["data"]["serial_number"]), "{revoked}");
    // The role's `allowed_user_ids` are stored in the mount's settings. The caller can delete the role even without permission to
    // change those settings.
    shop.expect_ok("DELETE", "team/pki/roles/server", Value::Null, &[]).await;
    assert_eq!(root.expect_error("GET", "team/pki/roles/server", Value::Null).await, 404);
    root.expect_ok("DELETE", "sys/mounts/team/pki", Value::Null, &[]).await;
    assert_eq!(root.expect_error("POST", "team/pki/issue/server", json!({ "common_name": "a.example.org" })).await, 404);
}
