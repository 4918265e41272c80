//! AWS KMS keeps what every service promises, against moto, which speaks its protocol: `ops/test.sh aws` starts it and names it here.

use node_adapters::stores::KmsClient;
use serde_json::json;

use crate::aws::{closed_endpoint, connect, node_without};
use crate::conformance::{World, holds};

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
    // The answer has no JSON object, which the seal's client takes for an error. `again` fails unless the alias exists.
    let _ = client.call("CreateAlias", &json!({ "AliasName": "alias/holdfast", "TargetKeyId": key })).await;
    let world = World {
        kms: &connect(&key, &endpoint).await,
        again: &connect("alias/holdfast", &endpoint).await,
        other_key: &connect(&other, &endpoint).await,
        has_unique_versions: false,
        // moto encrypts with a disabled key as well; `what_the_service_refuses` covers what AWS says.
        disabled: None,
        unknown: &connect("00000000-0000-0000-0000-000000000000", &endpoint).await,
        unreachable: &connect(&key, &closed_endpoint()).await,
    };
    holds(&world).await;
}
