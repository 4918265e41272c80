//! Answers to strangers, until their callers have taken them: who reads none would keep in this node all that he asks for.

use super::ClientState;
use futures::stream;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use node_core::unauthenticated::RESPONSE_TIMEOUT;
use node_core::unauthenticated::slots::{BusyGuard, SlotGuard, SlotPool};
use std::sync::Arc;
use tokio::task::AbortHandle;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

/// The answer to a call.
pub(super) struct GuardedBody {
    pub(super) body: Body,
    /// Kept until its end: a stream may last long.
    pub(super) guards: (SlotGuard, BusyGuard),
    pub(super) client: Arc<ClientState>,
    /// Where each part of it takes a place, too, until it is taken.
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

/// What a call is told whose place is needed for another.
pub(super) fn evicted_error() -> Status {
    Status::resource_exhausted("too many unauthenticated requests are in progress, so this one was dropped: try again")
}

/// Bytes on their way to their caller; they are dropped once they have left this node.
struct UnsentBytes {
    bytes: Bytes,
    watchdog: AbortHandle,
}

/// Closes the connection of a stranger who does not take these bytes in time, or while others need the place.
fn track_until_sent(bytes: Bytes, client: &Arc<ClientState>, pool: &Arc<SlotPool>) -> Bytes {
    let (client, guard) = (client.clone(), pool.acquire(client.network()));
    // As a call at work, which only gives way where nothing rests.
    guard.slot().stay_busy();
    let watchdog = tokio::spawn(async move {
        // Late or displaced, it comes to the same.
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
    use node_core::unauthenticated::slots;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn a_stranger_who_does_not_take_an_answer_loses_the_connection() {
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
