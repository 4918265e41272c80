//! The suite with two existing keys of a cloud account. It only encrypts and decrypts with them.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use node_adapters::{http_client, stores::StoreContext};
use node_kms::{AwsSettings, CloudAccess, Kms, Timeouts, aws::AwsKms, azure::AzureKms, gcp::GcpKms};
use serde_json::Value;

use crate::aws::closed_endpoint;
use crate::conformance::{Fixture, run_all};

async fn connect(account: &Value, field: &str) -> Box<dyn Kms> {
    let (service, key_id) = account[field].as_str().unwrap().split_once(':').unwrap();
    let now_ms = Arc::new(|| u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap());
    let context = StoreContext::new(http_client::builder(), now_ms);
    let timeouts = Timeouts::default();
    let text = |name: &str| account[name].as_str().map(str::to_owned);
    let access = CloudAccess { endpoint: text("endpoint"), credential_file: text("credential").map(PathBuf::from) };
    match service {
        "aws" => {
            let settings = AwsSettings { key_id: key_id.to_owned(), region: text("region"), endpoint: access.endpoint, timeouts };
            Box::new(AwsKms::connect(&settings, context).await.unwrap())
        }
        "azure" => Box::new(AzureKms::connect(key_id, &access, context, timeouts.operation).unwrap()),
        "gcp" => Box::new(GcpKms::connect(key_id, &access, context, timeouts.operation).unwrap()),
        other => panic!("unknown service {other}"),
    }
}

#[tokio::test]
async fn conforms() {
    let Ok(account) = std::env::var("HOLDFAST_TEST_ACCOUNT") else {
        println!("NOT CHECKED: a cloud account; run cluster-tests/cloud/conformance.py");
        return;
    };
    let account: Value = serde_json::from_str(&account).unwrap();
    let kms = connect(&account, "key").await;
    let second_client = connect(&account, "key").await;
    let other_key = connect(&account, "other_key").await;
    let unknown = connect(&account, "unknown_key").await;
    let fixture = Fixture {
        kms: &*kms,
        second_client: &*second_client,
        other_key: &*other_key,
        has_unique_versions: account["key"].as_str().unwrap().starts_with("azure:"),
        disabled: None,
        unknown: &*unknown,
        // With dummy credentials: the account's go only to its own service.
        unreachable: &crate::aws::connect("alias/holdfast", &closed_endpoint()).await,
    };
    run_all(&fixture).await;
}
