//! Messages of strangers, read whole and bounded before anybody decodes them: the server would take the memory that a message announces,
//! and a message that is all small parts takes a hundred times its bytes when it is decoded.

use futures::{StreamExt, stream};
use http_body::Frame;
use http_body_util::{BodyExt, BodyStream, Full, StreamBody};
use node_core::unauthenticated::{FIELDS_MAX, MESSAGE_BYTES_MAX, MESSAGE_TIME, VALUES_MAX};
use std::future::ready;
use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

/// What stands before each message of gRPC: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;

/// What the body of a call is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// One message of gRPC.
    Message,
    /// Messages of gRPC that are answered one by one.
    Messages,
    /// That of plain HTTP, mostly JSON, behind an address with so many parameters.
    Document { parameters: usize },
}

/// How far the body of a call has come.
#[derive(Debug)]
pub(super) enum Come {
    /// To its end, or to that of a message which is answered by itself.
    Whole,
    /// There is more in it than a stranger may send.
    TooLarge,
    /// It takes too long.
    Late,
    Broken(Status),
}

impl Come {
    /// Why a stranger gets no further; none where it does.
    pub(super) fn refusal(self) -> Option<Status> {
        match self {
            Come::Whole => None,
            Come::TooLarge => {
                let most = MESSAGE_BYTES_MAX >> 10;
                let words = format!(
                    "no valid token was given: an unauthenticated request can have at most {most} KiB and {VALUES_MAX} values"
                );
                Some(Status::unauthenticated(words))
            }
            Come::Late => {
                Some(Status::deadline_exceeded(format!("the message did not arrive within {} s", MESSAGE_TIME.as_secs())))
            }
            Come::Broken(error) => Some(error),
        }
    }
}

/// The body of a call, as it comes.
pub(super) struct Arriving {
    body: Body,
    kind: Kind,
    until: Instant,
    /// What was not handed on yet. Copied: a piece of one byte would keep all that was read from the connection with it.
    come: Vec<u8>,
    /// All that came.
    bytes: usize,
    announced: Announced,
    is_over: bool,
}

impl Arriving {
    pub(super) fn new(body: Body, kind: Kind) -> Arriving {
        let until = Instant::now() + MESSAGE_TIME;
        Arriving { body, kind, until, come: Vec::new(), bytes: 0, announced: Announced::default(), is_over: false }
    }

    /// Reads on until it is whole, or is known to be none that a stranger may send.
    pub(super) async fn read(&mut self) -> Come {
        loop {
            let frame = match tokio::time::timeout_at(self.until, self.body.frame()).await {
                Ok(Some(Ok(frame))) => frame,
                Ok(Some(Err(error))) => return Come::Broken(error),
                Ok(None) => {
                    self.is_over = true;
                    return self.whole();
                }
                Err(_) => return Come::Late,
            };
            // What else there may be, nobody reads.
            let Ok(bytes) = frame.into_data() else { continue };
            self.come.extend_from_slice(&bytes);
            self.bytes = self.bytes.saturating_add(bytes.len());
            if matches!(self.kind, Kind::Message | Kind::Messages) {
                self.announced.go_over(&bytes);
            }
            if self.bytes.saturating_add(self.announced.missing) > MESSAGE_BYTES_MAX + PREFIX_BYTES {
                return Come::TooLarge;
            }
            if self.kind == Kind::Messages && self.announced.is_between() {
                return self.whole();
            }
        }
    }

    /// What is whole may have more parts than a stranger may send.
    fn whole(&self) -> Come {
        let is_small = match self.kind {
            Kind::Document { parameters } => {
                parameters + self.come.iter().filter(|byte| b"{[,".contains(byte)).count() <= VALUES_MAX
            }
            Kind::Message | Kind::Messages => messages(&self.come).try_fold(FIELDS_MAX, without_fields).is_some(),
        };
        if is_small { Come::Whole } else { Come::TooLarge }
    }

    /// What has come, and the rest as it comes: nothing is bounded any more.
    pub(super) fn into_body(self) -> Body {
        let come = Bytes::from(self.come);
        if self.is_over {
            return Body::new(Full::new(come));
        }
        Body::new(StreamBody::new(stream::once(ready(Ok(Frame::data(come)))).chain(BodyStream::new(self.body))))
    }

    /// The messages of a stranger, each once it is whole, up to one that may not be sent.
    pub(super) fn into_messages(self) -> Body {
        let messages = stream::unfold(Some(self), |arriving| async {
            let mut arriving = arriving.filter(|arriving| !arriving.is_over)?;
            match arriving.read().await.refusal() {
                None => Some((Ok(Frame::data(Bytes::from(std::mem::take(&mut arriving.come)))), Some(arriving))),
                Some(refusal) => Some((Err(refusal), None)),
            }
        });
        Body::new(StreamBody::new(messages))
    }
}

/// A body that says why there is none: whoever reads it answers so.
pub(super) fn refused(refusal: Status) -> Body {
    Body::new(StreamBody::new(stream::once(ready(Err::<Frame<Bytes>, _>(refusal)))))
}

/// What messages of gRPC have announced.
#[derive(Default)]
struct Announced {
    /// What has come of the prefix of the next message.
    prefix: Vec<u8>,
    /// Bytes of the current message that are still to come.
    missing: usize,
}

impl Announced {
    fn go_over(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let of_message = self.missing.min(bytes.len());
            self.missing -= of_message;
            bytes = &bytes[of_message..];
            let of_prefix = (PREFIX_BYTES - self.prefix.len()).min(bytes.len());
            self.prefix.extend_from_slice(&bytes[..of_prefix]);
            bytes = &bytes[of_prefix..];
            if let &[_, a, b, c, d] = self.prefix.as_slice() {
                self.missing = u32::from_be_bytes([a, b, c, d]) as usize;
                self.prefix.clear();
            }
        }
    }

    /// Whether all that was announced has come.
    fn is_between(&self) -> bool {
        self.missing == 0 && self.prefix.is_empty()
    }
}

/// The messages of gRPC in these bytes.
fn messages(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (&[_, a, b, c, d], rest) = bytes.split_first_chunk::<PREFIX_BYTES>()?;
        let (message, rest) = rest.split_at(rest.len().min(u32::from_be_bytes([a, b, c, d]) as usize));
        bytes = rest;
        Some(message)
    })
}

/// `left`, less the fields of a message and of all that may be messages in it; none where there are more. A text may look like a message:
/// so a few too many may be counted, and never too few.
fn without_fields(mut left: usize, mut message: &[u8]) -> Option<usize> {
    while let Ok(tag) = prost::decode_length_delimiter(&mut message) {
        left = left.checked_sub(1)?;
        let kind = tag % 8;
        let bytes = match kind {
            0 => prost::decode_length_delimiter(&mut message).map(|_| 0),
            1 => Ok(8),
            2 => prost::decode_length_delimiter(&mut message),
            3 | 4 => Ok(0),
            5 => Ok(4),
            _ => break,
        };
        let Some((field, rest)) = bytes.ok().and_then(|bytes| message.split_at_checked(bytes)) else { break };
        if kind == 2 {
            left = without_fields(left, field)?;
        }
        message = rest;
    }
    Some(left)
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

    async fn read(kind: Kind, pieces: Vec<Vec<u8>>) -> (Come, Arriving) {
        let mut arriving = Arriving::new(body(pieces), kind);
        (arriving.read().await, arriving)
    }

    async fn is_whole(kind: Kind, bytes: Vec<u8>) -> bool {
        matches!(read(kind, vec![bytes]).await.0, Come::Whole)
    }

    #[tokio::test]
    async fn a_message_is_too_large_as_soon_as_it_is_announced() {
        assert!(is_whole(Kind::Message, message(&[7; MESSAGE_BYTES_MAX])).await);
        let large = message(&[7; MESSAGE_BYTES_MAX + 1]);
        let announced = large[..PREFIX_BYTES].iter().map(|byte| vec![*byte]).collect();
        let (come, arriving) = read(Kind::Message, announced).await;
        assert!(matches!(come, Come::TooLarge) && !arriving.is_over);
        let many = vec![message(&[7; 1019]); 65];
        assert!(matches!(read(Kind::Message, many).await.0, Come::TooLarge), "many small ones are as much as a large one");
        let document = Kind::Document { parameters: 0 };
        assert!(is_whole(document, vec![0xff; MESSAGE_BYTES_MAX]).await, "plain HTTP announces nothing");
        assert!(!is_whole(document, vec![0xff; MESSAGE_BYTES_MAX + PREFIX_BYTES + 1]).await);
    }

    #[tokio::test]
    async fn a_small_message_that_is_large_when_it_is_decoded_is_too_large() {
        let item = v1::TransactItem { path: "a".into(), ..Default::default() };
        let transaction = |items: Vec<v1::TransactItem>| v1::TransactRequest { environment: "e".into(), items }.encode_to_vec();
        assert!(is_whole(Kind::Message, message(&transaction(vec![item; 128]))).await);
        let empty = transaction(vec![v1::TransactItem::default(); FIELDS_MAX]);
        assert!(empty.len() < 3 * FIELDS_MAX && !is_whole(Kind::Message, message(&empty)).await);
        // What comes before an error is decoded, too; and so is what lies deeper.
        assert!(!is_whole(Kind::Message, message(&[&empty[..], &[7]].concat())).await);
        let policy = v1::Policy { rules: vec![v1::Rule::default(); FIELDS_MAX], ..Default::default() };
        let policy = v1::PutPolicyRequest { policy: Some(policy), expect: None }.encode_to_vec();
        assert!(!is_whole(Kind::Message, message(&policy)).await);
        let objects = format!("[{}0]", r#"{"":0},"#.repeat(VALUES_MAX / 2));
        assert!(!is_whole(Kind::Document { parameters: 0 }, objects.into_bytes()).await);
        assert!(!is_whole(Kind::Document { parameters: VALUES_MAX }, b"{}".to_vec()).await);
    }

    #[tokio::test]
    async fn what_people_log_in_by_and_open_a_seal_with_is_small() {
        let set = storage_crypto::SealKey::split(32, 32, &storage_crypto::OsEntropy).unwrap().1;
        let current: Vec<String> = set.iter().map(|share| share.text().to_string()).collect();
        let shares = v1::RootTokenRequest { current, ttl_ms: 0 }.encode_to_vec();
        assert!(is_whole(Kind::Message, message(&shares)).await);
        let claims = serde_json::json!({ "sub": "repo:a/b", "groups": vec!["0f8fad5b-d9cb-469f-a165-70867728950e"; 200] });
        let jwt = URL_SAFE_NO_PAD.encode(claims.to_string());
        let login = v1::LoginJwtRequest { issuer: "github".into(), jwt }.encode_to_vec();
        assert!(is_whole(Kind::Message, message(&login)).await);
    }

    #[tokio::test]
    async fn what_a_stranger_may_send_arrives_as_it_was_sent_and_so_does_what_a_token_allows() {
        let sent = message(&[9; 1000]);
        let pieces = || sent.chunks(7).map(<[u8]>::to_vec).collect::<Vec<_>>();
        let (come, arriving) = read(Kind::Message, pieces()).await;
        assert!(matches!(come, Come::Whole));
        assert_eq!(arriving.into_body().collect().await.unwrap().to_bytes(), sent);
        let large = message(&[7; 200 << 10]);
        let (come, arriving) = read(Kind::Message, large.chunks(16 << 10).map(<[u8]>::to_vec).collect()).await;
        assert!(matches!(come, Come::TooLarge));
        assert_eq!(arriving.into_body().collect().await.unwrap().to_bytes(), large);
        let several = Arriving::new(body([pieces(), pieces()].concat()), Kind::Messages);
        assert_eq!(several.into_messages().collect().await.unwrap().to_bytes(), [&sent[..], &sent].concat());
    }

    #[tokio::test(start_paused = true)]
    async fn a_message_that_stops_on_its_way_is_late() {
        let frames = stream::once(ready(Ok::<_, Status>(Frame::data(Bytes::from_static(&[0, 0, 0]))))).chain(stream::pending());
        let mut arriving = Arriving::new(Body::new(StreamBody::new(frames)), Kind::Message);
        assert!(matches!(arriving.read().await, Come::Late));
    }
}
