//! A stream whose holder has a seat: it ends when the seat is needed for another.

use node_core::unauthenticated::MESSAGE_BYTES_MAX;
use node_core::unauthenticated::slots::Seat;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

/// Bytes of a stranger that are read before other tasks have a turn: a few short calls. Those tasks refuse what it sends, and may close the
/// connection before the rest is decoded.
const TURN_BYTES: usize = 512;

/// How long a stream that has said all it had to say reads on. It forgets what comes: to close while the other side sends would take the
/// last answer from it.
const FAREWELL: Duration = Duration::from_secs(1);

/// Bytes of a stranger, and of others, that are read meanwhile.
const FAREWELL_BYTES: [usize; 2] = [1 << 20, 16 << 20];

/// What begins a connection of HTTP/2. Whatever else a stranger says is a request of HTTP/1, which the server keeps until it is whole.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// A stream, its seat, and what goes with them.
pub struct Seated<S, H> {
    pub(crate) stream: S,
    pub(crate) held: H,
    seat: Arc<Seat>,
    /// Read since other tasks had a turn.
    read: usize,
    /// Read since anything was written.
    unanswered: usize,
    /// How much of the preface of HTTP/2 has come; `None` once something else did.
    preface: Option<usize>,
    /// Once nothing more is written.
    farewell: Option<Farewell>,
}

/// The end of a stream: how long it reads on, and how much.
struct Farewell {
    until: Pin<Box<Sleep>>,
    left: usize,
}

impl<S, H> Seated<S, H> {
    pub(crate) fn new(stream: S, seat: Arc<Seat>, held: H) -> Seated<S, H> {
        Seated { stream, held, seat, read: 0, unanswered: 0, preface: Some(0), farewell: None }
    }
}

impl<S, H> Seated<S, H> {
    /// What is on its way out may arrive when the seat is needed; nobody waits for who does not read it.
    fn unless_over<T>(&self, context: &Context<'_>, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if written.is_pending() && self.seat.poll_over(context).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        written
    }

    /// Whether a stranger has sent more than the beginning of a request may have, and no request has come of it.
    fn is_too_much(&mut self, bytes: &[u8]) -> bool {
        if let Some(at) = self.preface.filter(|at| *at < PREFACE.len()) {
            let length = bytes.len().min(PREFACE.len() - at);
            self.preface = PREFACE[at..].starts_with(&bytes[..length]).then_some(at + length);
        }
        self.unanswered = self.unanswered.saturating_add(bytes.len());
        self.preface.is_none() && self.unanswered > MESSAGE_BYTES_MAX && !self.seat.is_busy()
    }
}

impl<S: AsyncRead + Unpin, H: Unpin> AsyncRead for Seated<S, H> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.seat.poll_over(context).is_ready() {
            // As if the other side had closed it.
            return Poll::Ready(Ok(()));
        }
        if self.seat.is_known() {
            return Pin::new(&mut self.stream).poll_read(context, buffer);
        }
        if self.read >= TURN_BYTES {
            self.read = 0;
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let mut turn = ReadBuf::new(buffer.initialize_unfilled_to(buffer.remaining().min(TURN_BYTES - self.read)));
        ready!(Pin::new(&mut self.stream).poll_read(context, &mut turn))?;
        let read = turn.filled().len();
        self.read += read;
        if self.is_too_much(turn.filled()) {
            self.seat.end();
        } else {
            buffer.advance(read);
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin, H> Seated<S, H> {
    /// Reads on until the other side ends, too, or has had its time.
    fn poll_farewell(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let left = FAREWELL_BYTES[usize::from(self.seat.is_known())];
        let farewell = self.farewell.get_or_insert_with(|| Farewell { until: Box::pin(sleep(FAREWELL)), left });
        let mut forgotten = [0; 4 << 10];
        while farewell.left > 0 && farewell.until.as_mut().poll(context).is_pending() && self.seat.poll_over(context).is_pending()
        {
            let mut buffer = ReadBuf::new(&mut forgotten);
            let read = ready!(Pin::new(&mut self.stream).poll_read(context, &mut buffer));
            if read.is_err() || buffer.filled().is_empty() {
                break;
            }
            farewell.left = farewell.left.saturating_sub(buffer.filled().len());
        }
        Poll::Ready(())
    }
}

/// Vectored writes are left out on purpose: without them the HTTP library copies short frames into one buffer, and writes less often. See
/// `connections/chunks.rs`.
impl<S: AsyncRead + AsyncWrite + Unpin, H: Unpin> AsyncWrite for Seated<S, H> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.unanswered = 0;
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.unless_over(context, written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.unless_over(context, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.farewell.is_none() {
            let closed = Pin::new(&mut self.stream).poll_shutdown(context);
            ready!(self.unless_over(context, closed))?;
        }
        self.poll_farewell(context).map(Ok)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::unauthenticated::slots;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn who_reads_no_answers_holds_no_seat() {
        let places = places(1);
        let place = places.enter(None);
        let (_far, near) = tokio::io::duplex(1 << 10);
        let mut near = Seated::new(near, place.seat().clone(), ());
        let writing = tokio::spawn(async move { near.write_all(&[7; 4 << 10]).await });
        tokio::task::yield_now().await;
        assert!(!writing.is_finished());
        place.seat().end();
        assert_eq!(writing.await.unwrap().unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }

    #[tokio::test(start_paused = true)]
    async fn who_is_still_sending_gets_the_last_answer() {
        let (places, (mut far, near)) = (places(1), tokio::io::duplex(1 << 10));
        let place = places.enter(None);
        let mut near = Seated::new(near, place.seat().clone(), ());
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
        let places = places(1);
        let place = places.enter(None);
        let (mut far, near) = tokio::io::duplex(1 << 20);
        let mut near = Seated::new(near, place.seat().clone(), ());
        far.write_all(&sent).await.unwrap();
        drop(far);
        let mut read = Vec::new();
        near.read_to_end(&mut read).await.unwrap();
        read.len()
    }

    #[tokio::test]
    async fn a_stranger_whose_request_never_begins_is_sent_away() {
        let header = [b"GET / HTTP/1.1\r\nx: ".to_vec(), vec![b'x'; 300 << 10]].concat();
        assert!(read_of(header).await <= MESSAGE_BYTES_MAX);
        let frames = [PREFACE.to_vec(), vec![0; 300 << 10]].concat();
        assert_eq!(read_of(frames.clone()).await, frames.len(), "frames of HTTP/2 have bounds of their own");
    }

    #[tokio::test]
    async fn a_stranger_is_read_in_short_turns_and_a_caller_at_once() {
        let place = places(1).enter(None);
        let (mut far, near) = tokio::io::duplex(64 << 10);
        let (mut near, mut buffer) = (Seated::new(near, place.seat().clone(), ()), [0; 8 << 10]);
        far.write_all(&buffer).await.unwrap();
        assert_eq!(near.read(&mut buffer).await.unwrap(), TURN_BYTES);
        place.seat().becomes_known();
        assert_eq!(near.read(&mut buffer).await.unwrap(), buffer.len() - TURN_BYTES);
    }

    #[tokio::test]
    async fn a_stream_ends_when_its_seat_is_needed() {
        let places = places(1);
        let place = places.enter(None);
        let (mut far, near) = tokio::io::duplex(64 << 10);
        let mut near = Seated::new(near, place.seat().clone(), ());
        far.write_all(&[7; 40_000]).await.unwrap();
        near.read_exact(&mut [0; 40_000]).await.unwrap();
        let reading = tokio::spawn(async move { near.read(&mut [0]).await });
        tokio::task::yield_now().await;
        let _newcomer = places.enter(None);
        assert_eq!(reading.await.unwrap().unwrap(), 0);
    }
}
