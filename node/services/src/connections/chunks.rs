//! Splits gRPC messages so that HTTP/2 sends each response in one write.
//!
//! A response consists of headers, a message and trailers. The HTTP library copies frames shorter than [`CHUNK_BYTES`] into one
//! buffer. A longer frame is written separately, so the trailers cost another write, TLS record and client wake-up. A message
//! that is not much longer is therefore sent as several short frames.

use http_body::{Frame, SizeHint};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::http::Response;

/// Length of the shortest frame that the library does not copy. Applies to streams without vectored writes, such as
/// `EvictableStream`.
const CHUNK_BYTES: usize = 1024;
/// Maximum length of a message that is split. A longer one is not worth the copy.
const SPLIT_BYTES_MAX: usize = 8 << 10;

/// Wraps a response so that medium-sized messages are sent in chunks.
pub(super) fn split_response(response: Response<Body>) -> Response<Body> {
    response.map(|body| Body::new(ChunkedBody { body, rest: Bytes::new() }))
}

struct ChunkedBody {
    body: Body,
    /// What is left of a message.
    rest: Bytes,
}

impl http_body::Body for ChunkedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.rest.is_empty() {
            let frame = match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => frame,
                ended => return Poll::Ready(ended),
            };
            match frame.into_data() {
                Ok(message) if (CHUNK_BYTES..=SPLIT_BYTES_MAX).contains(&message.len()) => self.rest = message,
                Ok(message) => return Poll::Ready(Some(Ok(Frame::data(message)))),
                Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
            }
        }
        let length = self.rest.len().min(CHUNK_BYTES - 1);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        if self.rest.is_empty() { self.body.size_hint() } else { SizeHint::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::{BodyExt, Full, StreamBody};
    use tonic::codegen::http::HeaderMap;

    async fn pieces_of(length: usize) -> Vec<usize> {
        let frames = [Frame::data(Bytes::from(vec![7; length])), Frame::trailers(HeaderMap::new())];
        let body = StreamBody::new(futures::stream::iter(frames.map(Ok::<_, Status>)));
        let mut body = split_response(Response::new(Body::new(body))).into_body();
        let mut lengths = Vec::new();
        while let Some(frame) = body.frame().await {
            match frame.unwrap().into_data() {
                Ok(piece) => lengths.push(piece.len()),
                Err(last) => assert!(last.is_trailers()),
            }
        }
        lengths
    }

    #[tokio::test]
    async fn a_message_of_medium_length_goes_in_pieces_that_are_copied() {
        assert_eq!(pieces_of(1023).await, [1023]);
        assert_eq!(pieces_of(1024).await, [1023, 1]);
        assert_eq!(pieces_of(2500).await, [1023, 1023, 454]);
        assert_eq!(pieces_of(SPLIT_BYTES_MAX + 1).await, [SPLIT_BYTES_MAX + 1]);
    }

    #[test]
    fn an_answer_without_a_message_stays_one_and_a_length_that_is_known_is_known() {
        let of = |body| http_body::Body::size_hint(&split_response(Response::new(body)).into_body()).exact();
        assert_eq!([of(Body::empty()), of(Body::new(Full::new(Bytes::from_static(b"whole"))))], [Some(0), Some(5)]);
    }
}
