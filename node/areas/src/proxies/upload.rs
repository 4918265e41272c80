//! Passes a caller's request body to the HTTP client, one chunk at a time.
//!
//! The next message is read only when the client has taken the last one, so a slow upstream server slows the caller down.

use super::limits::{CHUNK_BYTES_MAX, FIRST_CHUNK_WAIT};
use super::progress::Progress;
use bytes::Bytes;
use futures::stream::{BoxStream, StreamExt};
use http_body::Frame;
use node_core::status::Refused;
use node_services::request::Reply;
use proto::v1;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::sync::mpsc;

/// The messages of a caller.
pub(super) type Requests = BoxStream<'static, Reply<v1::ProxyCallRequest>>;

/// The request body of one call.
pub(super) struct Upload {
    requests: Requests,
    /// What is missing of the declared length.
    bytes_left: Option<u64>,
}

pub(super) struct Chunk {
    pub(super) bytes: Bytes,
    pub(super) is_last: bool,
}

/// What the HTTP client sends. It fails if its sender is dropped before the last chunk, so that a part never looks like the whole.
struct ChannelBody {
    chunks: mpsc::Receiver<Chunk>,
    is_complete: bool,
}

impl Upload {
    pub(super) fn new(requests: Requests, content_length: Option<u64>) -> Upload {
        Upload { requests, bytes_left: content_length }
    }

    /// The first chunk with data, or else the last one. Until then, it is unknown whether the request has a body.
    pub(super) async fn first_chunk(&mut self) -> Reply<Chunk> {
        let first = async {
            loop {
                let chunk = self.next_chunk().await?;
                if chunk.is_last || !chunk.bytes.is_empty() || self.bytes_left.is_some() {
                    return Ok(chunk);
                }
            }
        };
        tokio::time::timeout(FIRST_CHUNK_WAIT, first).await.unwrap_or(Ok(Chunk { bytes: Bytes::new(), is_last: false }))
    }

    /// The body that begins with `first`, and the future that feeds it. That ends early if the server takes no more.
    pub(super) fn into_body(mut self, first: Chunk, progress: &Progress) -> (reqwest::Body, impl Future<Output = Reply<()>>) {
        let (sender, chunks) = mpsc::channel(1);
        let is_whole = first.is_last;
        let body = if is_whole {
            reqwest::Body::from(first.bytes.clone())
        } else {
            reqwest::Body::wrap(ChannelBody { chunks, is_complete: false })
        };
        let feed = async move {
            let mut chunk = first;
            loop {
                let is_last = chunk.is_last;
                metrics::counter!("holdfast_proxy_bytes_total", "direction" => "request").increment(chunk.bytes.len() as u64);
                if !chunk.bytes.is_empty() {
                    progress.advance(chunk.bytes.len()).await;
                }
                if is_whole || sender.send(chunk).await.is_err() || is_last {
                    return Ok(());
                }
                chunk = tokio::select! {
                    next = self.next_chunk() => next?,
                    () = sender.closed() => return Ok(()),
                };
            }
        };
        (body, feed)
    }

    async fn next_chunk(&mut self) -> Reply<Chunk> {
        let message = self.requests.next().await;
        let message = message.ok_or_else(|| Refused::cancelled("the request ended before its body was complete"))??;
        if message.head.is_some() {
            return Err(Refused::invalid_argument("only the first message of a proxy call can have a head"));
        }
        if message.body.len() > CHUNK_BYTES_MAX {
            return Err(Refused::invalid_argument(format!("a message can have at most {CHUNK_BYTES_MAX} bytes of the body")));
        }
        if let Some(left) = self.bytes_left {
            let left = left.checked_sub(message.body.len() as u64).filter(|left| *left == 0 || !message.end);
            let left =
                left.ok_or_else(|| Refused::invalid_argument("the body of the request does not match its Content-Length"))?;
            self.bytes_left = Some(left);
        }
        Ok(Chunk { bytes: message.body, is_last: message.end })
    }
}

impl http_body::Body for ChannelBody {
    type Data = Bytes;
    type Error = &'static str;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, &'static str>>> {
        if self.is_complete {
            return Poll::Ready(None);
        }
        let Some(chunk) = ready!(self.chunks.poll_recv(context)) else { return Poll::Ready(Some(Err("the call has ended"))) };
        self.is_complete = chunk.is_last;
        Poll::Ready(Some(Ok(Frame::data(chunk.bytes))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proxies::progress::Turns;
    use http_body::Body;

    /// What the HTTP client gets of these messages, or `None` if the request is aborted. An empty message is the last.
    async fn sent(bodies: &[&'static str], content_length: Option<u64>) -> Option<Vec<u8>> {
        let message =
            |body: &&'static str| Ok(v1::ProxyCallRequest { head: None, body: Bytes::from(*body), end: body.is_empty() });
        let messages: Vec<_> = bodies.iter().map(message).collect();
        let mut upload = Upload::new(futures::stream::iter(messages).boxed(), content_length);
        let first = upload.first_chunk().await.ok()?;
        let progress = Progress::new(Turns::new());
        let (mut body, feed) = upload.into_body(first, &progress);
        let read = async {
            let mut bytes = Vec::new();
            while let Some(frame) = std::future::poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
                bytes.extend(frame.ok()?.into_data().unwrap());
            }
            Some(bytes)
        };
        let (fed, bytes) = tokio::join!(feed, read);
        assert_eq!(fed.is_ok(), bytes.is_some());
        bytes
    }

    #[tokio::test]
    async fn a_body_is_complete_only_with_its_last_message_and_its_declared_length() {
        assert_eq!(sent(&[""], None).await.unwrap(), b"");
        assert_eq!(sent(&["ab", "c", ""], None).await.unwrap(), b"abc");
        assert_eq!(sent(&["ab", "c", ""], Some(3)).await.unwrap(), b"abc");
        assert_eq!(sent(&["ab", "c"], None).await, None);
        assert_eq!(sent(&["ab", "c", ""], Some(2)).await, None);
        assert_eq!(sent(&["ab", "c", ""], Some(4)).await, None);
    }
}
