//! Estimates how long a live node may need to answer a ping: a round trip, plus the upload of the requests ahead of the ping.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::Instant;

/// The slowest upload that is allowed for: 1 Mbit/s.
const UPLOAD_BYTES_PER_MS: u64 = 125;
/// Added to each request for its headers, and for the time that a busy node needs to accept it: 4 ms.
const REQUEST_OVERHEAD_BYTES: usize = 500;

/// What has been measured on one connection.
pub(crate) struct LinkSpeed {
    ping_timeout_min: Duration,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    round_trip: Duration,
    /// The size of all unanswered requests.
    in_flight_bytes: usize,
    /// The most bytes that the connection has carried within `ping_timeout_min`. Uploads up to this size do not extend the ping
    /// timeout.
    proven_bytes: usize,
}

/// Counts a request as in flight until it is dropped.
pub(crate) struct Upload<'a> {
    speed: &'a LinkSpeed,
    bytes: usize,
    /// Its own size, and that of the requests ahead of it.
    queued_bytes: usize,
    began: Instant,
}

impl LinkSpeed {
    pub(crate) fn new(ping_timeout_min: Duration) -> LinkSpeed {
        LinkSpeed { ping_timeout_min, state: Mutex::default() }
    }

    pub(crate) fn ping_timeout(&self) -> Duration {
        let state = self.state();
        let unproven_bytes = state.in_flight_bytes.saturating_sub(state.proven_bytes) as u64;
        (state.round_trip * 2 + Duration::from_millis(unproven_bytes / UPLOAD_BYTES_PER_MS)).max(self.ping_timeout_min)
    }

    /// Starts again for a new connection, which may use another network.
    pub(crate) fn reset(&self, round_trip: Duration) {
        let mut state = self.state();
        state.round_trip = round_trip;
        state.proven_bytes = 0;
    }

    pub(crate) fn set_round_trip(&self, round_trip: Duration) {
        self.state().round_trip = round_trip;
    }

    pub(crate) fn begin_upload(&self, bytes: usize) -> Upload<'_> {
        let bytes = bytes + REQUEST_OVERHEAD_BYTES;
        let mut state = self.state();
        state.in_flight_bytes += bytes;
        Upload { speed: self, bytes, queued_bytes: state.in_flight_bytes, began: Instant::now() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Upload<'_> {
    /// Updates the estimate if the response was fast. A slow response says nothing about the link, because the node may have been
    /// slow.
    pub(crate) fn record_response(&self) {
        let elapsed = self.began.elapsed();
        let mut state = self.speed.state();
        state.round_trip = state.round_trip.min(elapsed);
        if elapsed < self.speed.ping_timeout_min {
            state.proven_bytes = state.proven_bytes.max(self.queued_bytes);
        }
    }
}

impl Drop for Upload<'_> {
    fn drop(&mut self) {
        self.speed.state().in_flight_bytes -= self.bytes;
    }
}
