//! Pipelined reads over one gRPC stream. A fixed number is always in flight: each response triggers the next request.

use std::time::Instant;

use proto_client::v1;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::{
    Window,
    calls::{check_result, describe_status},
    stats::Stats,
};
use crate::{
    plan::STREAM_WINDOW,
    testbed::{Connection, Rng, read_path},
};

/// Reads over the first connection of `route` until the trial is over.
pub(crate) async fn read(
    route: Vec<(usize, Connection)>,
    nodes: usize,
    environment: String,
    window: Window,
    worker: usize,
) -> Stats {
    let mut stats = Stats::new(nodes);
    let Some((node, connection)) = route.into_iter().next() else {
        stats.record_error("a stream has no node");
        return stats;
    };
    let reads = Reads { environment, rng: Rng::for_worker(worker), sent_at: [Instant::now(); STREAM_WINDOW] };
    if let Err(reason) = run_stream(connection, node, reads, window, &mut stats).await {
        stats.record_error(&reason);
    }
    stats
}

/// The reads in flight. The ID of each is its index in `sent_at`.
struct Reads {
    environment: String,
    rng: Rng,
    sent_at: [Instant; STREAM_WINDOW],
}

impl Reads {
    fn next(&mut self, index: usize) -> v1::GetStreamRequest {
        let get = v1::GetRequest { environment: self.environment.clone(), path: read_path(self.rng.secret_number()), version: 0 };
        self.sent_at[index] = Instant::now();
        v1::GetStreamRequest { id: index as u64, get: Some(get) }
    }
}

async fn run_stream(
    mut connection: Connection,
    node: usize,
    mut reads: Reads,
    window: Window,
    stats: &mut Stats,
) -> Result<(), String> {
    let (requests, outbound) = mpsc::channel(STREAM_WINDOW);
    for index in 0..STREAM_WINDOW {
        requests.try_send(reads.next(index)).map_err(|error| error.to_string())?;
    }
    let opened = connection.get_stream(ReceiverStream::new(outbound)).await;
    let mut responses = opened.map_err(|status| describe_status(&status))?.into_inner();
    let mut in_flight = STREAM_WINDOW;
    while in_flight > 0 {
        let response = responses.message().await.map_err(|status| describe_status(&status))?;
        let response = response.ok_or("the stream ended before all responses had arrived")?;
        let received_at = Instant::now();
        let index =
            usize::try_from(response.id).ok().filter(|index| *index < STREAM_WINDOW).ok_or("a response has an unknown ID")?;
        match response.result.as_ref().ok_or_else(|| "a response has no result".to_owned()).and_then(check_result) {
            Ok(()) if window.contains(received_at) => stats.record_success(node, received_at - reads.sent_at[index], 1),
            Ok(()) => {}
            Err(reason) => stats.record_error(&reason),
        }
        if window.is_over(received_at) || stats.has_too_many_errors() {
            in_flight -= 1;
        } else {
            // One request is sent for each response, so the channel always has capacity.
            requests.try_send(reads.next(index)).map_err(|error| error.to_string())?;
        }
    }
    Ok(())
}
