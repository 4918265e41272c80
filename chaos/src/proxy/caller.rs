//! One caller of the proxy. It never repeats a call itself, so any duplicate comes from the client library or a node.

use std::time::Duration;

use futures::{StreamExt, stream};
use proto_client::{Client, v1};
use tokio::time::MissedTickBehavior;

use super::{ProxyLog, upstream::PATH_PREFIX};

const INTERVAL: Duration = Duration::from_millis(100);
/// A caller then gives up on a paused or partitioned node.
const CALL_TIMEOUT: Duration = Duration::from_secs(15);
const BODY: &[u8] = &[b'x'; 2_000];

pub(super) struct Caller {
    pub(super) client: Client,
    /// The proxy's environment and name.
    pub(super) head: v1::ProxyRequestHead,
    pub(super) log: ProxyLog,
}

impl Caller {
    /// Alternates between GET, which HTTP libraries like to repeat, and POST with a body, which a failover must send again.
    pub(super) async fn run(self) {
        let mut interval = tokio::time::interval(INTERVAL);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        for has_body in [false, true].into_iter().cycle() {
            interval.tick().await;
            let _ = tokio::time::timeout(CALL_TIMEOUT, self.call(has_body)).await;
        }
    }

    async fn call(&self, has_body: bool) {
        let request = self.log.begin();
        let method = if has_body { "POST" } else { "GET" }.to_owned();
        let head = v1::ProxyRequestHead { method, target: format!("{PATH_PREFIX}{request}"), ..self.head.clone() };
        let body = has_body.then(|| stream::iter([Ok(BODY.into())]).boxed());
        let client = self.client.with_request_id(request);
        let Ok((response, rest)) = client.proxies().call(head, body).await else { return };
        if response.status == 200 {
            self.log.add_response(request, response.index);
        }
        rest.count().await;
    }
}
