//! Streams and listeners for peer connections, over TCP or a simulated network.

use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    task::{Context, Poll},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::{TcpListener, TcpStream},
    sync::mpsc,
};

/// A bidirectional byte stream.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// A connection to another node.
pub enum PeerStream {
    /// Over the real network.
    Tcp(TcpStream),
    /// In a simulation.
    Simulated(Box<dyn ByteStream>),
}

/// Accepts connections from other nodes.
pub enum PeerListener {
    /// On the real network.
    Tcp(TcpListener),
    /// In a simulation.
    Simulated(mpsc::UnboundedReceiver<Box<dyn ByteStream>>),
}

impl PeerStream {
    /// Disables Nagle's algorithm.
    pub(crate) fn set_nodelay(&self) -> io::Result<()> {
        match self {
            PeerStream::Tcp(stream) => stream.set_nodelay(true),
            PeerStream::Simulated(_) => Ok(()),
        }
    }

    /// The remote address. `None` in a simulation, or if the connection is closed.
    pub(crate) fn peer_addr(&self) -> Option<SocketAddr> {
        match self {
            PeerStream::Tcp(stream) => stream.peer_addr().ok(),
            PeerStream::Simulated(_) => None,
        }
    }
}

impl PeerListener {
    /// The local address, or `None` in a simulation.
    pub(crate) fn address(&self) -> io::Result<Option<SocketAddr>> {
        match self {
            PeerListener::Tcp(listener) => listener.local_addr().map(Some),
            PeerListener::Simulated(_) => Ok(None),
        }
    }

    /// Accepts a connection. The remote address is `None` in a simulation.
    pub(crate) async fn accept(&mut self) -> io::Result<(PeerStream, Option<SocketAddr>)> {
        match self {
            PeerListener::Tcp(listener) => listener.accept().await.map(|(stream, from)| (PeerStream::Tcp(stream), Some(from))),
            PeerListener::Simulated(incoming) => match incoming.recv().await {
                Some(stream) => Ok((PeerStream::Simulated(stream), None)),
                None => std::future::pending().await,
            },
        }
    }
}

impl From<TcpListener> for PeerListener {
    fn from(listener: TcpListener) -> PeerListener {
        PeerListener::Tcp(listener)
    }
}

impl AsyncRead for PeerStream {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match &mut *self {
            PeerStream::Tcp(stream) => Pin::new(stream).poll_read(context, buffer),
            PeerStream::Simulated(stream) => Pin::new(stream).poll_read(context, buffer),
        }
    }
}

impl AsyncWrite for PeerStream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match &mut *self {
            PeerStream::Tcp(stream) => Pin::new(stream).poll_write(context, bytes),
            PeerStream::Simulated(stream) => Pin::new(stream).poll_write(context, bytes),
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match &mut *self {
            PeerStream::Tcp(stream) => Pin::new(stream).poll_write_vectored(context, slices),
            PeerStream::Simulated(stream) => Pin::new(stream).poll_write_vectored(context, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            PeerStream::Tcp(stream) => stream.is_write_vectored(),
            PeerStream::Simulated(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self {
            PeerStream::Tcp(stream) => Pin::new(stream).poll_flush(context),
            PeerStream::Simulated(stream) => Pin::new(stream).poll_flush(context),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self {
            PeerStream::Tcp(stream) => Pin::new(stream).poll_shutdown(context),
            PeerStream::Simulated(stream) => Pin::new(stream).poll_shutdown(context),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_peer_address_is_known_even_after_a_connection_reset() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let caller = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let address = caller.local_addr().unwrap();
        caller.set_zero_linger().unwrap();
        drop(caller);
        let (_stream, from) = PeerListener::from(listener).accept().await.unwrap();
        assert_eq!(from, Some(address));
    }
}
