//! The transit engine (encryption as a service), as Vault clients use it.

use super::start_node;
use super::vault::Client;
use futures::TryStreamExt;
use proto::v1;
use serde_json::{Value, json};

/// A card number in base64. It appears nowhere else in the cluster, so the test can search for leaks.
const PLAINTEXT: &str = "NDExMSAxMTExIDExMTEgMTExMQ==";

#[tokio::test(flavor = "multi_thread")]
async fn vault_clients_encrypt_and_sign_with_keys_that_they_cannot_export() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.expect_ok("POST", "sys/mounts/transit", json!({ "type": "transit" }), &[]).await;
    assert_eq!(root.expect_ok("GET", "sys/mounts", Value::Null, &[]).await["transit/"]["type"], "transit");

    let created = root.expect_ok("POST", "transit/keys/cards", json!({}), &[]).await;
    assert_eq!((&created["data"]["type"], &created["data"]["latest_version"]), (&json!("aes256-gcm96"), &json!(1)));
    let policy = "path \"transit/encrypt/cards\" { capabilities = [\"update\"] }\npath \"transit/rewrap/cards\" { capabilities = [\"update\"] }";
    root.expect_ok("PUT", "sys/policies/acl/shop", json!({ "policy": policy }), &[]).await;
    let token = root.expect_ok("POST", "auth/token/create", json!({ "policies": ["shop"] }), &[]).await;
    let shop = Client { cluster: &cluster, token: token["auth"]["client_token"].as_str().unwrap().to_owned() };

    let batch = json!({ "batch_input": [{ "plaintext": PLAINTEXT, "reference": "a" }, { "plaintext": "?" }] });
    let response = shop.expect_ok("POST", "transit/encrypt/cards", json!({ "plaintext": PLAINTEXT }), &[]).await;
    let old = response["data"]["ciphertext"].as_str().unwrap().to_owned();
    assert!(old.starts_with("vault:v1:"), "{old}");
    assert_eq!(shop.send("POST", "transit/encrypt/cards", batch, &[]).await.code, 400, "one item is not valid base64");
    assert_eq!(shop.expect_error("POST", "transit/decrypt/cards", json!({ "ciphertext": old })).await, 403);
    assert_eq!(shop.expect_error("GET", "transit/export/encryption-key/cards", Value::Null).await, 403);
    assert_eq!(
        root.expect_error("GET", "transit/export/encryption-key/cards", Value::Null).await,
        400,
        "not even root can export this key"
    );

    root.expect_ok("POST", "transit/keys/cards/rotate", Value::Null, &[]).await;
    let response = shop.expect_ok("POST", "transit/rewrap/cards", json!({ "ciphertext": old }), &[]).await;
    let new = response["data"]["ciphertext"].clone();
    assert!(new.as_str().unwrap().starts_with("vault:v2:"), "{new}");
    for ciphertext in [json!(old), new] {
        let decrypted = root.expect_ok("POST", "transit/decrypt/cards", json!({ "ciphertext": ciphertext }), &[]).await;
        assert_eq!(decrypted["data"]["plaintext"], PLAINTEXT);
    }
    let partly_invalid = json!({ "batch_input": [{ "ciphertext": old }, { "ciphertext": "?" }] });
    assert_eq!(root.send("POST", "transit/decrypt/cards", partly_invalid.clone(), &[]).await.code, 400);
    let wrapped = root.expect_ok("POST", "transit/decrypt/cards", partly_invalid, &["--header", "x-vault-wrap-ttl: 60s"]).await;
    assert!(!wrapped.to_string().contains(PLAINTEXT), "a wrapped response does not reveal the plaintext: {wrapped}");
    let token = json!({ "token": wrapped["wrap_info"]["token"] });
    let decrypted = root.expect_ok("POST", "sys/wrapping/unwrap", token, &[]).await;
    assert_eq!(decrypted["data"]["batch_results"][0]["plaintext"], PLAINTEXT);

    let signing_key = root.expect_ok("POST", "transit/keys/letters", json!({ "type": "ecdsa-p256" }), &[]).await;
    assert!(signing_key["data"]["keys"]["1"]["public_key"].as_str().unwrap().starts_with("-----BEGIN PUBLIC KEY-----"));
    let signature =
        root.expect_ok("POST", "transit/sign/letters", json!({ "input": PLAINTEXT }), &[]).await["data"]["signature"].clone();
    let verified =
        root.expect_ok("POST", "transit/verify/letters", json!({ "input": PLAINTEXT, "signature": signature }), &[]).await;
    assert_eq!(verified["data"]["valid"], true);

    let query = v1::QueryRequest {
        operation: "transit.encrypt".into(),
        subject: "transit/encrypt/transit/cards".into(),
        ..Default::default()
    };
    let client = cluster.client(None).await;
    let records: Vec<v1::AuditRecord> = client.audit().query(query).await.unwrap().try_collect().await.unwrap();
    assert!(records.iter().all(|record| !format!("{record:?}").contains("4111 1111")), "{records:?}");
    let outcomes: Vec<String> = records.iter().map(|record| format!("{} {}", record.operation, record.outcome)).collect();
    assert_eq!(outcomes, ["transit.encrypt done", "transit.encrypt done"]);
    root.expect_ok("DELETE", "sys/mounts/transit", Value::Null, &[]).await;
    assert_eq!(root.expect_error("POST", "transit/encrypt/cards", json!({ "plaintext": PLAINTEXT })).await, 404);
}
