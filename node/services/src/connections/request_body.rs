//! Buffers and limits the bodies of unauthenticated requests before they are decoded. Otherwise the server would allocate any
//! length that a message declares, and a message of many tiny fields grows a hundredfold when decoded.

use futures::{StreamExt, stream};
use http_body::Frame;
use http_body_util::{BodyExt, BodyStream, Full, StreamBody};
use node_core::status::{Code, Refused};
use node_core::unauthenticated::{FIELDS_MAX, MESSAGE_BYTES_MAX, MESSAGE_TIMEOUT, VALUES_MAX};
use node_domain::Reason;
use std::future::ready;
use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

/// Size of the gRPC message prefix: a compression flag and a length.
const PREFIX_BYTES: usize = 5;

/// The format of a request body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BodyKind {
    /// A single gRPC message.
    Unary,
    /// A stream of gRPC messages, each with its own response.
    Stream,
    /// A plain HTTP body, usually JSON. `parameters` is the number of query parameters.
    Document { parameters: usize },
}

/// The result of reading a request body.
#[derive(Debug)]
pub(super) enum ReadOutcome {
    /// The body, or the next message of a stream, is complete.
    Complete,
    /// It exceeds the limits for unauthenticated requests.
    TooLarge,
    TimedOut,
    Failed(Status),
}

impl ReadOutcome {
    /// Returns the error for an unauthenticated client, or `None` if the request may proceed.
    pub(super) fn into_error(self) -> Option<Status> {
        match self {
            ReadOutcome::Complete => None,
            ReadOutcome::TooLarge => {
                let reason =
                    Reason::UnauthenticatedTooLarge { bytes_max: MESSAGE_BYTES_MAX as u64, values_max: VALUES_MAX as u64 };
                Some(Refused::with_reason(Code::Unauthenticated, reason).into())
            }
            ReadOutcome::TimedOut => {
                Some(Status::deadline_exceeded(format!("the message did not arrive within {} s", MESSAGE_TIMEOUT.as_secs())))
            }
            ReadOutcome::Failed(error) => Some(error),
        }
    }
}

/// Reads a request body within size and time limits.
pub(super) struct BodyReader {
    body: Body,
    kind: BodyKind,
    deadline: Instant,
    /// Bytes not yet passed on. They are copied, because a one-byte frame would pin the connection's whole read buffer.
    buffer: Vec<u8>,
    /// Total bytes received.
    bytes: usize,
    framing: FrameTracker,
    is_finished: bool,
}

impl BodyReader {
    pub(super) fn new(body: Body, kind: BodyKind) -> BodyReader {
        let deadline = Instant::now() + MESSAGE_TIMEOUT;
        BodyReader { body, kind, deadline, buffer: Vec::new(), bytes: 0, framing: FrameTracker::default(), is_finished: false }
    }

    /// Reads until the body or the next streamed message is complete, or a limit is exceeded.
    pub(super) async fn read(&mut self) -> ReadOutcome {
        loop {
            let frame = match tokio::time::timeout_at(self.deadline, self.body.frame()).await {
                Ok(Some(Ok(frame))) => frame,
                Ok(Some(Err(error))) => return ReadOutcome::Failed(error),
                Ok(None) => {
                    self.is_finished = true;
                    return self.check_complete();
                }
                Err(_) => return ReadOutcome::TimedOut,
            };
            // Trailers are ignored.
            let Ok(bytes) = frame.into_data() else { continue };
            self.buffer.extend_from_slice(&bytes);
            self.bytes = self.bytes.saturating_add(bytes.len());
            if matches!(self.kind, BodyKind::Unary | BodyKind::Stream) {
                self.framing.advance(&bytes);
            }
            if self.bytes.saturating_add(self.framing.missing) > MESSAGE_BYTES_MAX + PREFIX_BYTES {
                return ReadOutcome::TooLarge;
            }
            if self.kind == BodyKind::Stream && self.framing.is_at_boundary() {
                return self.check_complete();
            }
        }
    }

    /// Checks the number of fields or values in the buffered data.
    fn check_complete(&self) -> ReadOutcome {
        let is_small = match self.kind {
            BodyKind::Document { parameters } => {
                parameters + self.buffer.iter().filter(|byte| b"{[,".contains(byte)).count() <= VALUES_MAX
            }
            BodyKind::Unary | BodyKind::Stream => messages(&self.buffer).try_fold(FIELDS_MAX, subtract_fields).is_some(),
        };
        if is_small { ReadOutcome::Complete } else { ReadOutcome::TooLarge }
    }

    /// Returns the buffered bytes followed by the rest of the body, with no further limits.
    pub(super) fn into_body(self) -> Body {
        let buffered = Bytes::from(self.buffer);
        if self.is_finished {
            return Body::new(Full::new(buffered));
        }
        Body::new(StreamBody::new(stream::once(ready(Ok(Frame::data(buffered)))).chain(BodyStream::new(self.body))))
    }

    /// Returns a body that yields each message once it is complete, and fails at the first that exceeds a limit.
    pub(super) fn into_messages(self) -> Body {
        let messages = stream::unfold(Some(self), |reader| async {
            let mut reader = reader.filter(|reader| !reader.is_finished)?;
            match reader.read().await.into_error() {
                None => Some((Ok(Frame::data(Bytes::from(std::mem::take(&mut reader.buffer)))), Some(reader))),
                Some(refusal) => Some((Err(refusal), None)),
            }
        });
        Body::new(StreamBody::new(messages))
    }
}

/// Returns a body that fails with `refusal`, so that the service that reads it responds with that error.
pub(super) fn error_body(refusal: Status) -> Body {
    Body::new(StreamBody::new(stream::once(ready(Err::<Frame<Bytes>, _>(refusal)))))
}

/// Tracks gRPC message boundaries by their length prefixes.
#[derive(Default)]
struct FrameTracker {
    /// The bytes of the next prefix received so far.
    prefix: Vec<u8>,
    /// Bytes of the current message that are still to come.
    missing: usize,
}

impl FrameTracker {
    fn advance(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let message_len = self.missing.min(bytes.len());
            self.missing -= message_len;
            bytes = &bytes[message_len..];
            let prefix_len = (PREFIX_BYTES - self.prefix.len()).min(bytes.len());
            self.prefix.extend_from_slice(&bytes[..prefix_len]);
            bytes = &bytes[prefix_len..];
            if let &[_, a, b, c, d] = self.prefix.as_slice() {
                self.missing = u32::from_be_bytes([a, b, c, d]) as usize;
                self.prefix.clear();
            }
        }
    }

    /// Whether no message is partially received.
    fn is_at_boundary(&self) -> bool {
        self.missing == 0 && self.prefix.is_empty()
    }
}

/// Splits `bytes` into gRPC messages.
fn messages(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (&[_, a, b, c, d], rest) = bytes.split_first_chunk::<PREFIX_BYTES>()?;
        let (message, rest) = rest.split_at(rest.len().min(u32::from_be_bytes([a, b, c, d]) as usize));
        bytes = rest;
        Some(message)
    })
}

/// Subtracts a message's fields, including nested ones, from `budget`. Returns `None` if they exceed it. A string can look like a
/// nested message, so the count may be too high, but never too low.
fn subtract_fields(mut budget: usize, mut message: &[u8]) -> Option<usize> {
    while let Ok(tag) = prost::decode_length_delimiter(&mut message) {
        budget = budget.checked_sub(1)?;
        let wire_type = tag % 8;
        let bytes = match wire_type {
            0 => prost::decode_length_delimiter(&mut message).map(|_| 0),
            1 => Ok(8),
            2 => prost::decode_length_delimiter(&mut message),
            3 | 4 => Ok(0),
            5 => Ok(4),
            _ => break,
        };
        let Some((field, rest)) = bytes.ok().and_then(|bytes| message.split_at_checked(bytes)) else { break };
        if wire_type == 2 {
            budget = subtract_fields(budget, field)?;
        }
        message = rest;
    }
    Some(budget)
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use prost::Message as _;
    use proto::v1;

    /// A message of gRPC with these bytes.
    fn message(bytes: &[u8]) -> Vec<u8> {
        let length = u32::try_from(bytes.len()).unwrap().to_be_bytes();
        [&[0], &length[..], bytes].concat()
    }

    /// A body that comes in these pieces.
    fn body(pieces: Vec<Vec<u8>>) -> Body {
        let frames = pieces.into_iter().map(|piece| Ok::<_, Status>(Frame::data(Bytes::from(piece))));
        Body::new(StreamBody::new(stream::iter(frames)))
    }

    async fn read(kind: BodyKind, pieces: Vec<Vec<u8>>) -> (ReadOutcome, BodyReader) {
        let mut arriving = BodyReader::new(body(pieces), kind);
        (arriving.read().await, arriving)
    }

    async fn is_whole(kind: BodyKind, bytes: Vec<u8>) -> bool {
        matches!(read(kind, vec![bytes]).await.0, ReadOutcome::Complete)
    }

    #[tokio::test]
    async fn a_message_is_too_large_as_soon_as_it_is_announced() {
        assert!(is_whole(BodyKind::Unary, message(&[7; MESSAGE_BYTES_MAX])).await);
        let large = message(&[7; MESSAGE_BYTES_MAX + 1]);
        let announced = large[..PREFIX_BYTES].iter().map(|byte| vec![*byte]).collect();
        let (come, arriving) = read(BodyKind::Unary, announced).await;
        assert!(matches!(come, ReadOutcome::TooLarge) && !arriving.is_finished);
        let many = vec![message(&[7; 1019]); 65];
        assert!(
            matches!(read(BodyKind::Unary, many).await.0, ReadOutcome::TooLarge),
            "many small ones are as much as a large one"
        );
        let document = BodyKind::Document { parameters: 0 };
        assert!(is_whole(document, vec![0xff; MESSAGE_BYTES_MAX]).await, "plain HTTP announces nothing");
        assert!(!is_whole(document, vec![0xff; MESSAGE_BYTES_MAX + PREFIX_BYTES + 1]).await);
    }

    #[tokio::test]
    async fn a_small_message_that_is_large_when_it_is_decoded_is_too_large() {
        let item = v1::TransactItem { path: "a".into(), ..Default::default() };
        let transaction = |items: Vec<v1::TransactItem>| v1::TransactRequest { environment: "e".into(), items }.encode_to_vec();
        assert!(is_whole(BodyKind::Unary, message(&transaction(vec![item; 128]))).await);
        let empty = transaction(vec![v1::TransactItem::default(); FIELDS_MAX]);
        assert!(empty.len() < 3 * FIELDS_MAX && !is_whole(BodyKind::Unary, message(&empty)).await);
        // What comes before an error is decoded, too; and so is what lies deeper.
        assert!(!is_whole(BodyKind::Unary, message(&[&empty[..], &[7]].concat())).await);
        let policy = v1::Policy { rules: vec![v1::Rule::default(); FIELDS_MAX], ..Default::default() };
        let policy = v1::PutPolicyRequest { policy: Some(policy), expect: None }.encode_to_vec();
        assert!(!is_whole(BodyKind::Unary, message(&policy)).await);
        let objects = format!("[{}0]", r#"{"":0},"#.repeat(VALUES_MAX / 2));
        assert!(!is_whole(BodyKind::Document { parameters: 0 }, objects.into_bytes()).await);
        assert!(!is_whole(BodyKind::Document { parameters: VALUES_MAX }, b"{}".to_vec()).await);
    }

    #[tokio::test]
    async fn what_people_log_in_by_and_open_a_seal_with_is_small() {
        let set = storage_crypto::SealKey::split(32, 32, &storage_crypto::OsEntropy).unwrap().1;
        let current: Vec<String> = set.iter().map(|share| share.text().to_string()).collect();
        let shares = v1::RootTokenRequest { current, ttl_ms: 0 }.encode_to_vec();
        assert!(is_whole(BodyKind::Unary, message(&shares)).await);
        let claims = serde_json::json!({ "sub": "repo:a/b", "groups": vec!["0f8fad5b-d9cb-469f-a165-70867728950e"; 200] });
        let jwt = URL_SAFE_NO_PAD.encode(claims.to_string());
        let login = v1::LoginJwtRequest { issuer: "github".into(), jwt }.encode_to_vec();
        assert!(is_whole(BodyKind::Unary, message(&login)).await);
    }

    #[tokio::test]
    async fn request_bodies_arrive_unchanged_with_and_without_authentication() {
        let sent = message(&[9; 1000]);
        let pieces = || sent.chunks(7).map(<[u8]>::to_vec).collect::<Vec<_>>();
        let (come, arriving) = read(BodyKind::Unary, pieces()).await;
        assert!(matches!(come, ReadOutcome::Complete));
        assert_eq!(arriving.into_body().collect().await.unwrap().to_bytes(), sent);
        let large = message(&[7; 200 << 10]);
        let (come, arriving) = read(BodyKind::Unary, large.chunks(16 << 10).map(<[u8]>::to_vec).collect()).await;
        assert!(matches!(come, ReadOutcome::TooLarge));
        assert_eq!(arriving.into_body().collect().await.unwrap().to_bytes(), large);
        let several = BodyReader::new(body([pieces(), pieces()].concat()), BodyKind::Stream);
        assert_eq!(several.into_messages().collect().await.unwrap().to_bytes(), [&sent[..], &sent].concat());
    }

    #[tokio::test(start_paused = true)]
    async fn a_message_that_stops_on_its_way_is_late() {
        let frames = stream::once(ready(Ok::<_, Status>(Frame::data(Bytes::from_static(&[0, 0, 0]))))).chain(stream::pending());
        let mut arriving = BodyReader::new(Body::new(StreamBody::new(frames)), BodyKind::Unary);
        assert!(matches!(arriving.read().await, ReadOutcome::TimedOut));
    }
}
