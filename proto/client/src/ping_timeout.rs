//! Fails a connection when its node goes silent, with a timeout adapted to the link.
//!
//! hyper sends the pings. Its own timeout is fixed before the connection exists, and expires even while data arrives, so it serves only
//! as the upper bound.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Instant, Sleep},
};

use crate::{link_speed::LinkSpeed, ping_finder::PingFinder};

/// During a call, a connection is pinged after this much silence.
pub(crate) const PING_INTERVAL: Duration = Duration::from_millis(400);
/// The ping timeout on a fast link. With `PING_INTERVAL`, a dead node is detected in 0.8 s, about as long as an election takes.
pub(crate) const PING_TIMEOUT_MIN: Duration = Duration::from_millis(400);
/// The upper bound of the ping timeout, which bulk connections always use. A link of 2 Mbit/s takes four seconds for 1 MiB.
pub(crate) const PING_TIMEOUT_MAX: Duration = Duration::from_secs(10);
pub(crate) const UNRESPONSIVE: &str = "the node stopped responding";

/// The client's side of an HTTP/2 connection, above TLS.
pub(crate) struct PingTimeout<S> {
    stream: S,
    speed: Arc<LinkSpeed>,
    pings: PingFinder,
    acks: PingFinder,
    last_read: Instant,
    ping: Option<Wait>,
    /// A full send buffer holds the ping back, so it has the same timeout.
    blocked_write: Option<Wait>,
    timer: Pin<Box<Sleep>>,
}

/// A running ping timeout. Its length is fixed at the start, because new requests to a dead node would otherwise keep extending
/// it.
#[derive(Clone, Copy)]
struct Wait {
    began: Instant,
    timeout: Duration,
}

impl<S> PingTimeout<S> {
    pub(crate) fn new(stream: S, speed: Arc<LinkSpeed>) -> PingTimeout<S> {
        PingTimeout {
            stream,
            speed,
            pings: PingFinder::for_pings(),
            acks: PingFinder::for_acks(),
            last_read: Instant::now(),
            ping: None,
            blocked_write: None,
            timer: Box::pin(tokio::time::sleep(PING_TIMEOUT_MAX)),
        }
    }

    fn begin_wait(&self) -> Wait {
        Wait { began: Instant::now(), timeout: self.speed.ping_timeout() }
    }

    fn poll_timeout<T>(&mut self, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        let Some(wait) = self.ping.or(self.blocked_write) else { return Poll::Pending };
        // Any data shows that the node is alive: the acknowledgement may be queued behind a large response.
        self.timer.as_mut().reset(wait.began.max(self.last_read + PING_INTERVAL) + wait.timeout);
        ready!(self.timer.as_mut().poll(context));
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, UNRESPONSIVE)))
    }

    fn limit_write<T>(&mut self, context: &mut Context<'_>, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.blocked_write = None;
            return written;
        }
        self.blocked_write = self.blocked_write.or_else(|| Some(self.begin_wait()));
        self.poll_timeout(context)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for PingTimeout<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let start = buffer.filled().len();
        let Poll::Ready(result) = Pin::new(&mut this.stream).poll_read(context, buffer) else {
            return this.poll_timeout(context);
        };
        this.last_read = Instant::now();
        if this.acks.scan(&buffer.filled()[start..])
            && let Some(ping) = this.ping.take()
        {
            this.speed.set_round_trip(ping.began.elapsed());
        }
        Poll::Ready(result)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for PingTimeout<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(self: Pin<&mut Self>, context: &mut Context<'_>, slices: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let written = Pin::new(&mut this.stream).poll_write_vectored(context, slices);
        let count = ready!(this.limit_write(context, written))?;
        let mut left = count;
        for slice in slices {
            let sent = &slice[..left.min(slice.len())];
            left -= sent.len();
            if this.pings.scan(sent) {
                this.ping = Some(this.begin_wait());
                // The next read starts the timer.
                context.waker().wake_by_ref();
            }
        }
        Poll::Ready(Ok(count))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let flushed = Pin::new(&mut this.stream).poll_flush(context);
        this.limit_write(context, flushed)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}
