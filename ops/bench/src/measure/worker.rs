//! Closed-loop workers: each has one request in flight, and sends the next when the response arrives.

use std::time::Instant;

use tokio::task::JoinSet;

use super::{Window, stats::Stats};

/// When a request was sent, and either the number of operations that it completed or its error.
pub(crate) type CallResult = (Instant, Result<u64, String>);

/// The nodes that a worker uses in round-robin order: each node's index, and a connection to it.
pub(crate) type Route<C> = Vec<(usize, C)>;

/// Sends the requests of one worker.
pub(crate) trait Caller: Send + 'static {
    /// A connection to one node.
    type Connection: Send + 'static;

    /// Sends one request and waits for the response.
    fn call(&mut self, connection: &mut Self::Connection) -> impl Future<Output = CallResult> + Send;
}

/// Starts `in_flight` workers for a cluster of `nodes` nodes.
pub(crate) fn start<C: Caller>(
    in_flight: usize,
    nodes: usize,
    window: Window,
    worker: impl Fn(usize) -> (C, Route<C::Connection>),
) -> JoinSet<Stats> {
    let mut workers = JoinSet::new();
    for number in 0..in_flight {
        let (caller, route) = worker(number);
        workers.spawn(run_worker(caller, route, nodes, window));
    }
    workers
}

/// Sends requests until the window is over.
async fn run_worker<C: Caller>(mut caller: C, mut route: Route<C::Connection>, nodes: usize, window: Window) -> Stats {
    let mut stats = Stats::new(nodes);
    let count = route.len();
    for iteration in 0.. {
        if window.is_over(Instant::now()) || stats.has_too_many_errors() {
            break;
        }
        let (node, connection) = &mut route[iteration % count];
        let (sent_at, outcome) = caller.call(connection).await;
        let received_at = Instant::now();
        match outcome {
            Ok(operations) if window.contains(received_at) => stats.record_success(*node, received_at - sent_at, operations),
            Ok(_) => {}
            Err(reason) => stats.record_error(&reason),
        }
    }
    stats
}
