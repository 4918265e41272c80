//! HTTP calls that survive the loss of a node, and calls during which the leader is killed.

use cluster_tests::processes::ProcessCluster;
use cluster_tests::wait::poll_for;
use serde_json::Value;
use std::time::Duration;

/// An HTTP call. Every attempt has the same idempotency key, like a client's retries.
pub(super) struct Call {
    token: String,
    method: &'static str,
    path: String,
    body: Value,
    idempotency_key: String,
}

/// A path without a leading slash is relative to `/api/v1`.
pub(super) fn call(token: &str, method: &'static str, path: &str, body: Value) -> Call {
    let path = if path.starts_with('/') { path.to_owned() } else { format!("/api/v1/{path}") };
    Call { token: token.to_owned(), method, path, body, idempotency_key: uuid::Uuid::new_v4().to_string() }
}

pub(super) struct Api {
    pub(super) cluster: ProcessCluster,
    client: reqwest::Client,
    kills: u64,
}

impl Api {
    pub(super) async fn start(mut cluster: ProcessCluster) -> Api {
        cluster.start_all();
        cluster.ready().await;
        let ca = reqwest::Certificate::from_pem(&std::fs::read(cluster.kit().join("ca.pem")).unwrap()).unwrap();
        let client = node_adapters::http_client::builder().tls_certs_only([ca]).no_proxy().build().unwrap();
        Api { cluster, client, kills: 0 }
    }

    /// Returns the status and the body, or `None` if the outcome is indeterminate (a transport error or a 5xx status).
    pub(super) async fn attempt(&self, node: usize, call: &Call) -> Option<(u16, Value)> {
        let address = format!("https://{}{}", self.cluster.client_address(node), call.path);
        let mut request = self.client.request(call.method.parse().unwrap(), address).bearer_auth(&call.token);
        if !call.body.is_null() {
            request = request
                .header("content-type", "application/json")
                .header("idempotency-key", &call.idempotency_key)
                .body(call.body.to_string());
        }
        let response = request.send().await.ok()?;
        let status = response.status().as_u16();
        let text = response.text().await.ok()?;
        (status < 500).then(|| (status, serde_json::from_str(&text).unwrap_or(Value::Null)))
    }

    /// Tries the nodes in turn until one responds.
    pub(super) async fn send(&self, call: &Call) -> (u16, Value) {
        let mut node = 0;
        poll_for("a node answers", async || {
            node = (node + 1) % self.cluster.len();
            self.attempt(node, call).await
        })
        .await
    }

    pub(super) async fn ok(&self, call: &Call) -> Value {
        let (status, body) = self.send(call).await;
        assert!(status < 300, "{} {}: {status} {body}", call.method, call.path);
        body
    }

    /// Kills the leader while it handles the call, each time a little later, and retries the call on the survivors.
    pub(super) async fn ok_while_killing_the_leader(&mut self, call: &Call) -> Value {
        let leader = self.cluster.ready().await;
        self.kills += 1;
        let kill = async {
            tokio::time::sleep(Duration::from_millis(3 * self.kills)).await;
            self.cluster.signal(leader, libc::SIGKILL);
        };
        let (first, ()) = tokio::join!(self.attempt(leader, call), kill);
        println!("{} {}: the killed leader answered {:?}", call.method, call.path, first.map(|(status, _)| status));
        self.cluster.kill(leader);
        let body = self.ok(call).await;
        self.cluster.start(leader);
        body
    }
}
