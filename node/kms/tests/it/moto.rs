//! Runs the conformance suite against moto, an AWS emulator. `ops/test.sh aws` starts it and sets its address in the environment.

use node_adapters::stores::KmsClient;
use serde_json::json;

use crate::aws::{closed_endpoint, connect, node_without};
use crate::conformance::{Fixture, run_all};

const ENDPOINT: &str = "HOLDFAST_TEST_KMS_ENDPOINT";

async fn new_key(client: &KmsClient) -> String {
    client.call("CreateKey", &json!({})).await.unwrap().unwrap()["KeyMetadata"]["KeyId"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn aws_kms_conforms() {
    let Ok(endpoint) = std::env::var(ENDPOINT) else {
        assert!(std::env::var("CI").as_deref() != Ok("true"), "{ENDPOINT} names no server: run `ops/test.sh aws`");
        println!("NOT CHECKED: {ENDPOINT} names no server");
        return;
    };
    let client = KmsClient::connect(None, Some(&endpoint), node_without("")).await.unwrap();
    let key = new_key(&client).await;
    let other = new_key(&client).await;
    // The response has no JSON object, which the seal's client treats as an error. `second_client` fails unless the alias exists.
    let _ = client.call("CreateAlias", &json!({ "AliasName": "alias/holdfast", "TargetKeyId": key })).await;
    let fixture = Fixture {
        kms: &connect(&key, &endpoint).await,
        second_client: &connect("alias/holdfast", &endpoint).await,
        other_key: &connect(&other, &endpoint).await,
        has_unique_versions: false,
        // moto encrypts even with a disabled key. `service_errors_are_distinguished_by_their_code` covers the error from AWS.
        disabled: None,
        unknown: &connect("00000000-0000-0000-0000-000000000000", &endpoint).await,
        unreachable: &connect(&key, &closed_endpoint()).await,
    };
    run_all(&fixture).await;
}
