//! A stream that closes when its connection slot is evicted, and that limits reads from unauthenticated clients.

use node_core::unauthenticated::MESSAGE_BYTES_MAX;
use node_core::unauthenticated::slots::Slot;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

/// Bytes read from an unauthenticated client before yielding: enough for a few short calls. Other tasks can then reject those
/// calls, and close the connection before the rest is decoded.
const YIELD_BYTES: usize = 512;

/// How long input is read and discarded after shutdown (lingering close). Closing while the peer still sends could lose the last
/// response.
const LINGER_TIME: Duration = Duration::from_secs(1);

/// Maximum bytes discarded while lingering, for unauthenticated and for authenticated clients.
const LINGER_BYTES: [usize; 2] = [1 << 20, 16 << 20];

/// The HTTP/2 connection preface. Anything else is treated as an HTTP/1 request, which the server buffers until its head is
/// complete.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// A stream with its slot, and a guard `H` that is dropped with it.
pub struct EvictableStream<S, H> {
    pub(crate) stream: S,
    pub(crate) guard: H,
    slot: Arc<Slot>,
    /// Bytes read since the last yield.
    read: usize,
    /// Bytes read since the last write.
    unanswered: usize,
    /// Bytes of the HTTP/2 preface matched so far. `None` after a mismatch.
    preface: Option<usize>,
    /// Set once the write side is shut down.
    linger: Option<Linger>,
}

/// The remaining time and bytes of a lingering close.
struct Linger {
    until: Pin<Box<Sleep>>,
    left: usize,
}

impl<S, H> EvictableStream<S, H> {
    pub(crate) fn new(stream: S, slot: Arc<Slot>, guard: H) -> EvictableStream<S, H> {
        EvictableStream { stream, guard, slot, read: 0, unanswered: 0, preface: Some(0), linger: None }
    }
}

impl<S, H> EvictableStream<S, H> {
    /// After eviction, writes that complete immediately still succeed, but a blocked write fails instead of waiting for the peer.
    fn fail_if_evicted<T>(&self, context: &Context<'_>, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if written.is_pending() && self.slot.poll_closed(context).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        written
    }

    /// Counts received bytes. Returns whether an HTTP/1 client has exceeded the size limit without starting a request.
    fn exceeds_head_limit(&mut self, bytes: &[u8]) -> bool {
        if let Some(at) = self.preface.filter(|at| *at < PREFACE.len()) {
            let length = bytes.len().min(PREFACE.len() - at);
            self.preface = PREFACE[at..].starts_with(&bytes[..length]).then_some(at + length);
        }
        self.unanswered = self.unanswered.saturating_add(bytes.len());
        self.preface.is_none() && self.unanswered > MESSAGE_BYTES_MAX && !self.slot.is_busy()
    }
}

impl<S: AsyncRead + Unpin, H: Unpin> AsyncRead for EvictableStream<S, H> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.slot.poll_closed(context).is_ready() {
            // Reports EOF, as if the peer had closed the connection.
            return Poll::Ready(Ok(()));
        }
        if self.slot.is_authenticated() {
            return Pin::new(&mut self.stream).poll_read(context, buffer);
        }
        if self.read >= YIELD_BYTES {
            self.read = 0;
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let mut chunk = ReadBuf::new(buffer.initialize_unfilled_to(buffer.remaining().min(YIELD_BYTES - self.read)));
        ready!(Pin::new(&mut self.stream).poll_read(context, &mut chunk))?;
        let read = chunk.filled().len();
        self.read += read;
        if self.exceeds_head_limit(chunk.filled()) {
            self.slot.close();
        } else {
            buffer.advance(read);
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin, H> EvictableStream<S, H> {
    /// Discards input until the peer closes, the slot is evicted, or a linger limit is reached.
    fn poll_linger(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let left = LINGER_BYTES[usize::from(self.slot.is_authenticated())];
        let linger = self.linger.get_or_insert_with(|| Linger { until: Box::pin(sleep(LINGER_TIME)), left });
        let mut discarded = [0; 4 << 10];
        while linger.left > 0 && linger.until.as_mut().poll(context).is_pending() && self.slot.poll_closed(context).is_pending() {
            let mut buffer = ReadBuf::new(&mut discarded);
            let read = ready!(Pin::new(&mut self.stream).poll_read(context, &mut buffer));
            if read.is_err() || buffer.filled().is_empty() {
                break;
            }
            linger.left = linger.left.saturating_sub(buffer.filled().len());
        }
        Poll::Ready(())
    }
}

/// Vectored writes are omitted on purpose: without them the HTTP library copies short frames into one buffer, and writes less
/// often. See `connections/chunks.rs`.
impl<S: AsyncRead + AsyncWrite + Unpin, H: Unpin> AsyncWrite for EvictableStream<S, H> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.unanswered = 0;
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.fail_if_evicted(context, written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.fail_if_evicted(context, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.linger.is_none() {
            let closed = Pin::new(&mut self.stream).poll_shutdown(context);
            ready!(self.fail_if_evicted(context, closed))?;
        }
        self.poll_linger(context).map(Ok)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::unauthenticated::slot_pool;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn a_client_that_reads_no_responses_can_be_evicted() {
        let places = slot_pool(1);
        let place = places.acquire(None);
        let (_far, near) = tokio::io::duplex(1 << 10);
        let mut near = EvictableStream::new(near, place.slot().clone(), ());
        let writing = tokio::spawn(async move { near.write_all(&[7; 4 << 10]).await });
        tokio::task::yield_now().await;
        assert!(!writing.is_finished());
        place.slot().close();
        assert_eq!(writing.await.unwrap().unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }

    #[tokio::test(start_paused = true)]
    async fn who_is_still_sending_gets_the_last_answer() {
        let places = slot_pool(1);
        let (mut far, near) = tokio::io::duplex(1 << 10);
        let place = places.acquire(None);
        let mut near = EvictableStream::new(near, place.slot().clone(), ());
        let ending = tokio::spawn(async move {
            near.write_all(b"no").await.unwrap();
            near.shutdown().await
        });
        far.write_all(&[7; 512 << 10]).await.unwrap();
        let mut answer = String::new();
        far.read_to_string(&mut answer).await.unwrap();
        assert!(answer == "no" && !ending.is_finished());
        // Nothing more comes, and nobody waits for its end for long.
        ending.await.unwrap().unwrap();
        assert!(far.write_all(&[7; 2 << 10]).await.is_err());
    }

    /// How much of this is read before the stream ends.
    async fn read_of(sent: Vec<u8>) -> usize {
        let places = slot_pool(1);
        let place = places.acquire(None);
        let (mut far, near) = tokio::io::duplex(1 << 20);
        let mut near = EvictableStream::new(near, place.slot().clone(), ());
        far.write_all(&sent).await.unwrap();
        drop(far);
        let mut read = Vec::new();
        near.read_to_end(&mut read).await.unwrap();
        read.len()
    }

    #[tokio::test]
    async fn an_unauthenticated_client_that_never_finishes_its_headers_is_disconnected() {
        let header = [b"GET / HTTP/1.1\r\nx: ".to_vec(), vec![b'x'; 300 << 10]].concat();
        assert!(read_of(header).await <= MESSAGE_BYTES_MAX);
        let frames = [PREFACE.to_vec(), vec![0; 300 << 10]].concat();
        assert_eq!(read_of(frames.clone()).await, frames.len(), "frames of HTTP/2 have bounds of their own");
    }

    #[tokio::test]
    async fn an_unauthenticated_client_is_read_in_small_chunks_and_an_authenticated_one_at_once() {
        let place = slot_pool(1).acquire(None);
        let (mut far, near) = tokio::io::duplex(64 << 10);
        let mut near = EvictableStream::new(near, place.slot().clone(), ());
        let mut buffer = [0; 8 << 10];
        far.write_all(&buffer).await.unwrap();
        assert_eq!(near.read(&mut buffer).await.unwrap(), YIELD_BYTES);
        place.slot().mark_authenticated();
        assert_eq!(near.read(&mut buffer).await.unwrap(), buffer.len() - YIELD_BYTES);
    }

    #[tokio::test]
    async fn a_stream_is_closed_when_its_slot_is_needed() {
        let places = slot_pool(1);
        let place = places.acquire(None);
        let (mut far, near) = tokio::io::duplex(64 << 10);
        let mut near = EvictableStream::new(near, place.slot().clone(), ());
        far.write_all(&[7; 40_000]).await.unwrap();
        near.read_exact(&mut [0; 40_000]).await.unwrap();
        let reading = tokio::spawn(async move { near.read(&mut [0]).await });
        tokio::task::yield_now().await;
        let _newcomer = places.acquire(None);
        assert_eq!(reading.await.unwrap().unwrap(), 0);
    }
}
