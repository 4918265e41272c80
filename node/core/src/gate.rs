//! The admission gate in front of the services. While it is closed, this node accepts no new requests, and clients fail over.
//!
//! Requests in flight continue, and streams end with an error that redirects their callers. The health, seal and cluster services
//! bypass the gate, because they are needed to inspect and reopen a closed node.

use crate::status::Refused;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tonic::service::Interceptor;
use tonic::{Request, Status};

/// One request of the Vault API may pass the gate several times. Those in flight at a drain get this long to finish.
const DRAIN_GRACE: Duration = Duration::from_millis(500);

/// Controls whether a node accepts requests. Clones share their state.
#[derive(Clone)]
pub struct Gate {
    node: u64,
    closed: Arc<watch::Sender<bool>>,
    /// Changes only under the lock of `closed`.
    is_drained: Arc<AtomicBool>,
}

impl Gate {
    /// Creates an open gate for `node`.
    pub fn new(node: u64) -> Gate {
        Gate { node, closed: Arc::new(watch::Sender::new(false)), is_drained: Arc::default() }
    }

    /// Rejects new requests from now on.
    pub fn close(&self) {
        self.set(true);
    }

    /// Accepts requests again.
    pub fn open(&self) {
        self.set(false);
    }

    fn set(&self, is_closed: bool) {
        self.closed.send_modify(|closed| {
            *closed = is_closed;
            self.is_drained.store(false, Ordering::Relaxed);
        });
    }

    /// Closes for maintenance after a short grace period, unless it is opened meanwhile.
    pub async fn drain(&self) {
        self.closed.send_modify(|closed| {
            self.is_drained.fetch_or(!*closed, Ordering::Relaxed);
        });
        let gate = self.clone();
        // A task, so that the gate also closes if the caller disconnects.
        let closing = tokio::spawn(async move {
            tokio::time::sleep(DRAIN_GRACE).await;
            gate.closed.send_modify(|closed| *closed |= gate.is_drained());
        });
        let _ = closing.await;
    }

    /// Whether it is closed or closing only for maintenance, and not because the node is stopping, sealed or fenced.
    pub fn is_drained(&self) -> bool {
        self.is_drained.load(Ordering::Relaxed)
    }

    pub fn is_closed(&self) -> bool {
        *self.closed.borrow()
    }

    /// Watches whether the gate is closed.
    pub fn watch(&self) -> watch::Receiver<bool> {
        self.closed.subscribe()
    }

    /// Waits until it is closed.
    pub async fn closed(self) {
        let mut closed = self.closed.subscribe();
        // `self` holds the sender, so the wait cannot fail.
        let _ = closed.wait_for(|closed| *closed).await;
    }

    /// Returns the error that tells a caller to use another node.
    pub fn refusal(&self) -> Refused {
        let node = self.node;
        Refused::TryOtherNode(format!("node {node} is draining or stopping and accepts no requests: use another node"))
    }
}

impl Interceptor for Gate {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        if self.is_closed() { Err(self.refusal().into()) } else { Ok(request) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_closed_gate_sends_callers_to_another_node_until_it_is_opened() {
        let gate = Gate::new(2);
        assert!(gate.clone().call(Request::new(())).is_ok());
        let closing = tokio::spawn(gate.clone().closed());
        gate.close();
        closing.await.unwrap();
        let refused = gate.clone().call(Request::new(())).unwrap_err();
        assert_eq!(refused.code(), tonic::Code::Unavailable);
        assert!(refused.message().contains("node 2") && refused.message().contains("use another node"), "{refused}");
        gate.open();
        assert!(gate.clone().call(Request::new(())).is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_stops_or_is_fenced_is_not_drained() {
        let gate = Gate::new(2);
        gate.drain().await;
        assert!(gate.is_closed() && gate.is_drained());
        gate.close();
        gate.drain().await;
        assert!(gate.is_closed() && !gate.is_drained());
    }
}
