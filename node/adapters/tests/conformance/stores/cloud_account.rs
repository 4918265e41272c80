//! The suite in a cloud account that has other secrets too.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::FutureExt as _;
use node_adapters::stores::{self, StoreContext, StoreKind, StoreLogin, StoreSettings};
use serde_json::Value;

use super::cases;
use super::prefixed::Prefixed;
use super::server::Store;

#[tokio::test]
async fn conforms() {
    let Ok(account) = std::env::var("HOLDFAST_TEST_ACCOUNT") else {
        eprintln!("NOT CHECKED: a cloud account; run cluster-tests/cloud/conformance.py");
        return;
    };
    let account: Value = serde_json::from_str(&account).unwrap();
    let kind: StoreKind = account["kind"].as_str().unwrap().parse().unwrap();
    let options: BTreeMap<String, String> = serde_json::from_value(account["options"].clone()).unwrap();
    let credential = account["credential"].as_str().map(|file| std::fs::read(file).unwrap());
    let login = StoreLogin { node_identity: credential.is_none(), credential: credential.map(Into::into) };
    let now_ms = Arc::new(|| u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap());
    let context = StoreContext::new(node_adapters::http_client::builder(), now_ms);
    let whole = stores::connect(&StoreSettings::parse(kind, &options).unwrap(), login, context).unwrap();

    let own = Arc::new(Prefixed::new(whole, account["prefix"].as_str().unwrap()));
    let store: Store = own.clone();
    assert!(cases::names(&store, "").await.is_empty(), "the prefix is in use");
    let outcome = AssertUnwindSafe(cases::run_all(kind, &store)).catch_unwind().await;
    let left = own.clean_up().await;
    assert!(left.is_empty(), "delete these secrets by hand: {left:#?}");
    assert!(outcome.is_ok(), "a case failed, as shown above");
}
