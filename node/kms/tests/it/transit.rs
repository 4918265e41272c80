//! The transit engine, against the real OpenBao.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use node_kms::transit::{TransitKms, VaultAccess};
use node_kms::{Context, Kms, KmsError};
use reqwest::Method;
use serde_json::{Value, json};
use storage_crypto::{Key, OsEntropy};

use crate::conformance::{Fixture, run_all};

const SERVE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster-tests/drills/stores/serve.py");

struct OpenBao {
    process: Child,
    address: String,
    root_token: String,
}

impl OpenBao {
    fn start() -> Option<OpenBao> {
        let mut command = Command::new("python3");
        let mut process = command.args(["-B", SERVE, "vault"]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let Some(Ok(line)) = BufReader::new(process.stdout.take().unwrap()).lines().next() else {
            process.wait().unwrap();
            assert!(std::env::var("CI").is_err(), "OpenBao did not start");
            println!("NOT CHECKED: OpenBao did not start; put bao into PATH");
            return None;
        };
        let facts: Value = serde_json::from_str(&line).unwrap();
        let fact = |name: &str| facts[name].as_str().unwrap().to_owned();
        Some(OpenBao { process, address: fact("upstream"), root_token: fact("token") })
    }

    async fn call(&self, method: Method, path: &str, body: Value) {
        let request = node_adapters::http_client::builder()
            .no_proxy()
            .build()
            .unwrap()
            .request(method, format!("{}/v1/{path}", self.address));
        request
            .header("x-vault-token", &self.root_token)
            .body(body.to_string())
            .send()
            .await
            .unwrap()
            .error_for_status()
            .unwrap();
    }
}

impl Drop for OpenBao {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        let _ = self.process.wait();
    }
}

fn client(address: &str, token: &str, key_id: &str) -> TransitKms {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("{token}\n")).unwrap();
    let access = VaultAccess {
        address: Some(address.to_owned()),
        credential_file: Some(file.path().to_owned()),
        ..VaultAccess::default()
    };
    TransitKms::connect(key_id, &access, Duration::from_secs(60)).unwrap()
}

#[tokio::test]
async fn the_transit_engine_conforms() {
    let Some(bao) = OpenBao::start() else { return };
    bao.call(Method::POST, "sys/mounts/transit", json!({ "type": "transit" })).await;
    for (name, is_derived) in [("seal", false), ("other", true), ("disabled", false)] {
        bao.call(Method::POST, &format!("transit/keys/{name}"), json!({ "derived": is_derived })).await;
    }
    bao.call(Method::DELETE, "transit/keys/disabled/soft-delete", json!({})).await;
    // Bound, so that nothing else can take the port, but not listening.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let with = |key_id: &str| client(&bao.address, &bao.root_token, key_id);
    let seal = with("transit/seal");
    let derived = with("transit/other");
    let fixture = Fixture {
        kms: &seal,
        second_client: &with("transit/seal"),
        other_key: &derived,
        has_unique_versions: false,
        disabled: Some(&with("transit/disabled")),
        unknown: &with("transit/misspelled"),
        unreachable: &client(&format!("http://{}", closed.local_addr().unwrap()), "token", "transit/seal"),
    };
    run_all(&fixture).await;

    let key = Key::generate(&OsEntropy);
    let context = Context::for_cluster([1; 16]);
    assert_eq!(derived.decrypt(&derived.encrypt(&key, &context).await.unwrap(), &context).await.unwrap(), key);
    let encrypted = seal.encrypt(&key, &context).await.unwrap();
    let refused = client(&bao.address, "revoked-token", "transit/seal").decrypt(&encrypted, &context).await.unwrap_err();
    assert!(matches!(refused, KmsError::Login(_)) && !refused.to_string().contains("revoked-token"), "{refused}");
    assert!(matches!(with("secret/seal").encrypt(&key, &context).await, Err(KmsError::Settings(_))));

    bao.call(Method::POST, "transit/keys/seal/rotate", json!({})).await;
    assert_eq!(seal.decrypt(&encrypted, &context).await.unwrap(), key);
    bao.call(Method::POST, "transit/keys/seal/config", json!({ "min_decryption_version": 2 })).await;
    assert!(matches!(seal.decrypt(&encrypted, &context).await, Err(KmsError::UnusableKey { .. })));
    bao.call(Method::POST, "sys/seal", json!({})).await;
    assert!(seal.decrypt(&encrypted, &context).await.unwrap_err().is_transient());
}
