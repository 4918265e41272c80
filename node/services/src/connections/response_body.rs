//! Bounds unsent responses to unauthenticated clients. A client that never reads would otherwise pin all of them in memory.

use super::ClientState;
use futures::stream;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use node_core::status::{Code, Refused};
use node_core::unauthenticated::RESPONSE_TIMEOUT;
use node_core::unauthenticated::slots::{BusyGuard, SlotGuard, SlotPool};
use node_domain::Reason;
use std::sync::Arc;
use tokio::task::AbortHandle;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

/// The body of a response to an unauthenticated call.
pub(super) struct GuardedBody {
    pub(super) body: Body,
    /// Held until the body ends, because a stream may be long-lived.
    pub(super) guards: (SlotGuard, BusyGuard),
    pub(super) client: Arc<ClientState>,
    /// Each data frame also occupies a slot in this pool until it is sent.
    pub(super) pool: Arc<SlotPool>,
}

impl GuardedBody {
    pub(super) fn into_body(self) -> Body {
        if tonic::codegen::Body::is_end_stream(&self.body) {
            return self.body;
        }
        let frames = stream::unfold(Some(self), |response| async {
            let mut response = response?;
            tokio::select! {
                frame = response.body.frame() => frame.map(|frame| (frame.map(|frame| response.track_frame(frame)), Some(response))),
                () = response.guards.0.closed() => Some((Err(evicted_error()), None)),
            }
        });
        Body::new(StreamBody::new(frames))
    }

    fn track_frame(&self, frame: Frame<Bytes>) -> Frame<Bytes> {
        frame.map_data(|bytes| if bytes.is_empty() { bytes } else { track_until_sent(bytes, &self.client, &self.pool) })
    }
}

/// Returns the error for a call that was evicted to free its slot.
pub(super) fn evicted_error() -> Status {
    Refused::with_reason(Code::ResourceExhausted, Reason::UnauthenticatedOverload {}).into()
}

/// Response bytes, which are dropped once they have been sent.
struct UnsentBytes {
    bytes: Bytes,
    watchdog: AbortHandle,
}

/// Wraps `bytes` so that an unauthenticated connection is closed if they are not sent before the timeout or the eviction of their
/// slot.
fn track_until_sent(bytes: Bytes, client: &Arc<ClientState>, pool: &Arc<SlotPool>) -> Bytes {
    let guard = pool.acquire(client.network());
    let client = client.clone();
    // Marked busy, so that idle slots are evicted first.
    guard.slot().stay_busy();
    let watchdog = tokio::spawn(async move {
        // Timeout and eviction are handled alike.
        let _ = tokio::time::timeout(RESPONSE_TIMEOUT, guard.closed()).await;
        client.close_if_unauthenticated();
    });
    Bytes::from_owner(UnsentBytes { bytes, watchdog: watchdog.abort_handle() })
}

impl AsRef<[u8]> for UnsentBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for UnsentBytes {
    fn drop(&mut self) {
        self.watchdog.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::unauthenticated::slot_pool;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn an_unauthenticated_client_that_does_not_read_its_response_is_disconnected() {
        let places = slot_pool(9);
        let [idle, reader, known] = [(); 3].map(|()| ClientState::for_test());
        let answers = [&idle, &reader, &known].map(|visitor| track_until_sent(Bytes::from_static(b"answer"), visitor, &places));
        known.mark_authenticated();
        let [_kept, taken, _also] = answers;
        assert_eq!(taken, "answer");
        tokio::time::sleep(RESPONSE_TIMEOUT - Duration::from_secs(1)).await;
        assert!(!idle.was_closed().await);
        drop(taken);
        tokio::time::sleep(Duration::from_secs(2)).await;
        assert_eq!([idle.was_closed().await, reader.was_closed().await, known.was_closed().await], [true, false, false]);
    }

    #[tokio::test]
    async fn answers_that_nobody_takes_give_way_to_others_with_their_connections() {
        let places = SlotPool::new(2, 2);
        let visitors = [(); 3].map(|()| ClientState::for_test());
        let _answers = visitors.each_ref().map(|visitor| track_until_sent(Bytes::from_static(b"answer"), visitor, &places));
        assert!(visitors[0].was_closed().await && !visitors[1].was_closed().await && !visitors[2].was_closed().await);
    }
}
