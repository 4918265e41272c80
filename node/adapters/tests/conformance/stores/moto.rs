//! AWS Secrets Manager against moto, an emulator that others wrote. `ops/test.sh aws` starts it.

use node_adapters::stores::StoreKind;
use serde_json::json;

use super::cases;
use super::server::{connect, settings};

const ENDPOINT: &str = "HOLDFAST_TEST_KMS_ENDPOINT";

#[tokio::test]
async fn aws_conforms() {
    let Ok(endpoint) = std::env::var(ENDPOINT) else {
        assert!(std::env::var("CI").is_err(), "{ENDPOINT} names no server: run `ops/test.sh aws`");
        eprintln!("NOT CHECKED: {ENDPOINT} names no server");
        return;
    };
    // Moto keeps accounts apart, so each run gets an empty one through its role.
    let role = format!("arn:aws:iam::{:012}:role/holdfast", std::process::id());
    let settings = settings(StoreKind::Aws, &[("endpoint", &endpoint), ("region", "eu-west-1"), ("role", &role)]).unwrap();
    let keys = json!({ "access_key_id": "AKIDTEST", "secret_access_key": "not-a-secret" });
    cases::run_all(StoreKind::Aws, &connect(&settings, Some(keys), &[]).unwrap()).await;
}
