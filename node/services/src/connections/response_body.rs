//! Answers to strangers, until their callers have taken them: who reads none would keep in this node all that he asks for.

use super::Visitor;
use futures::stream;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use node_core::unauthenticated::ANSWER_TIME;
use node_core::unauthenticated::slots::{Busy, Place, Places};
use std::sync::Arc;
use tokio::task::AbortHandle;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

/// The answer to a call.
pub(super) struct Answering {
    pub(super) body: Body,
    /// Kept until its end: a stream may last long.
    pub(super) seated: (Place, Busy),
    pub(super) visitor: Arc<Visitor>,
    /// Where each part of it takes a place, too, until it is taken.
    pub(super) places: Arc<Places>,
}

impl Answering {
    pub(super) fn into_body(self) -> Body {
        if tonic::codegen::Body::is_end_stream(&self.body) {
            return self.body;
        }
        let frames = stream::unfold(Some(self), |answering| async {
            let mut answering = answering?;
            tokio::select! {
                frame = answering.body.frame() => frame.map(|frame| (frame.map(|frame| answering.waiting(frame)), Some(answering))),
                () = answering.seated.0.is_over() => Some((Err(displaced()), None)),
            }
        });
        Body::new(StreamBody::new(frames))
    }

    fn waiting(&self, frame: Frame<Bytes>) -> Frame<Bytes> {
        frame.map_data(|bytes| if bytes.is_empty() { bytes } else { until_taken(bytes, &self.visitor, &self.places) })
    }
}

/// What a call is told whose place is needed for another.
pub(super) fn displaced() -> Status {
    Status::resource_exhausted("too many unauthenticated requests are in progress, so this one was dropped: try again")
}

/// Bytes on their way to their caller; they are dropped once they have left this node.
struct Untaken {
    bytes: Bytes,
    waiting: AbortHandle,
}

/// Closes the connection of a stranger who does not take these bytes in time, or while others need the place.
fn until_taken(bytes: Bytes, visitor: &Arc<Visitor>, places: &Arc<Places>) -> Bytes {
    let (visitor, place) = (visitor.clone(), places.enter(visitor.network()));
    // As a call at work, which only gives way where nothing rests.
    place.seat().stay_busy();
    let waiting = tokio::spawn(async move {
        // Late or displaced, it comes to the same.
        let _ = tokio::time::timeout(ANSWER_TIME, place.is_over()).await;
        visitor.send_away_if_unknown();
    });
    Bytes::from_owner(Untaken { bytes, waiting: waiting.abort_handle() })
}

impl AsRef<[u8]> for Untaken {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Untaken {
    fn drop(&mut self) {
        self.waiting.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::unauthenticated::slots;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn a_stranger_who_does_not_take_an_answer_loses_the_connection() {
        let places = places(9);
        let [idle, reader, known] = [(); 3].map(|()| Visitor::of_test());
        let answers = [&idle, &reader, &known].map(|visitor| until_taken(Bytes::from_static(b"answer"), visitor, &places));
        known.is_known_now();
        let [_kept, taken, _also] = answers;
        assert_eq!(taken, "answer");
        tokio::time::sleep(ANSWER_TIME - Duration::from_secs(1)).await;
        assert!(!idle.is_sent_away().await);
        drop(taken);
        tokio::time::sleep(Duration::from_secs(2)).await;
        assert_eq!([idle.is_sent_away().await, reader.is_sent_away().await, known.is_sent_away().await], [true, false, false]);
    }

    #[tokio::test]
    async fn answers_that_nobody_takes_give_way_to_others_with_their_connections() {
        let places = Places::new(2, 2);
        let visitors = [(); 3].map(|()| Visitor::of_test());
        let _answers = visitors.each_ref().map(|visitor| until_taken(Bytes::from_static(b"answer"), visitor, &places));
        assert!(visitors[0].is_sent_away().await && !visitors[1].is_sent_away().await && !visitors[2].is_sent_away().await);
    }
}
