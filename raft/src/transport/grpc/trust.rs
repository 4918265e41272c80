//! Authenticates peer connections: first the certificate, then the membership proof and the feature level.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use rustls::{ServerConfig, pki_types::ServerName};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::{
    PeerIdentity, PeerStream, PeerTls,
    handshake_limit::HandshakeLimiter,
    identity::{self, Subject},
    level::{self, ALPN, ALPN_WITHOUT_LEVEL, LevelPolicy, PeerBuild},
    origins::Origins,
    peer_name,
    proof::{self, Challenges, NotAccepted, Proof},
};
use crate::read_node::is_read_node;

/// Performs mutual authentication at the start of each peer connection.
#[derive(Clone)]
pub struct PeerTrust {
    tls: Arc<PeerTls>,
    proof: Arc<dyn Proof>,
    levels: Arc<dyn LevelPolicy>,
    limiter: Arc<HandshakeLimiter>,
    origins: Arc<Origins>,
}

impl PeerTrust {
    /// Requires a certificate from the cluster's CA, a membership proof, and a build that `levels` accepts.
    #[must_use]
    pub fn new(tls: Arc<PeerTls>, proof: Arc<dyn Proof>, levels: Arc<dyn LevelPolicy>) -> PeerTrust {
        PeerTrust { tls, proof, levels, limiter: Arc::default(), origins: Arc::default() }
    }

    /// This node's id.
    pub(super) fn id(&self) -> u64 {
        self.tls.id()
    }

    /// The limiter for incoming handshakes.
    pub(super) fn limiter(&self) -> &Arc<HandshakeLimiter> {
        &self.limiter
    }

    /// Where the other members connect from.
    pub(super) fn origins(&self) -> &Origins {
        &self.origins
    }

    /// The level to send under the negotiated protocol.
    fn level_to_send(&self, protocol: Option<&[u8]>) -> io::Result<Option<u32>> {
        Ok(level::is_sent(protocol)?.then(|| self.levels.level()))
    }

    /// Runs the client handshake: verifies that the peer is node `target`, and authenticates to it.
    pub(super) async fn connect(&self, stream: PeerStream, target: u64) -> io::Result<PeerConnection> {
        stream.set_nodelay()?;
        let name = ServerName::try_from(peer_name(target)).map_err(io::Error::other)?;
        let connector = TlsConnector::from(self.tls.client_config());
        let mut stream = connector.with_alpn(protocols()).connect(name, stream).await?;
        let connection = stream.get_ref().1;
        let own_level = self.level_to_send(connection.alpn_protocol())?;
        let challenges = Challenges::on_client(connection, self.id(), target)?;
        if is_read_node(self.id()) {
            stream.write_u64(self.id()).await?;
        }
        let level = proof::exchange_as_client(&mut stream, &self.proof, &challenges, own_level, target).await?;
        let peer = PeerBuild { node: target, level, is_caller: false };
        let connection = PeerConnection { stream: TlsStream::Client(stream), peer, levels: self.levels.clone() };
        connection.check_level()?;
        Ok(connection)
    }

    /// Runs the server handshake, and returns the caller's verified identity.
    pub(super) async fn accept(&self, stream: PeerStream) -> io::Result<(PeerConnection, PeerIdentity)> {
        stream.set_nodelay()?;
        let mut config = ServerConfig::clone(&self.tls.server_config());
        config.alpn_protocols = protocols();
        let mut stream = TlsAcceptor::from(Arc::new(config)).accept(stream).await?;
        let connection = stream.get_ref().1;
        let certificate = connection.peer_certificates().and_then(|chain| chain.first());
        // The TLS verifier requires a client certificate, which is the only source of the peer's identity.
        let certificate = certificate.ok_or_else(|| io::Error::other("peer showed no certificate"))?;
        let own_level = self.level_to_send(connection.alpn_protocol())?;
        let node = match identity::parse_subject(certificate).map_err(io::Error::other)? {
            Subject::Node(id) => id,
            Subject::ReadNode => read_node_id(&mut stream).await?,
        };
        let challenges = Challenges::on_server(stream.get_ref().1, node, self.id())?;
        let build = |level| PeerBuild { node, level, is_caller: true };
        let check_level = |level| self.levels.check(build(level));
        let level = proof::exchange_as_server(&mut stream, &self.proof, &challenges, own_level, node, check_level).await?;
        let connection = PeerConnection { stream: TlsStream::Server(stream), peer: build(level), levels: self.levels.clone() };
        Ok((connection, PeerIdentity(node)))
    }
}

/// The ALPN protocols to offer, in order of preference.
fn protocols() -> Vec<Vec<u8>> {
    vec![ALPN.to_vec(), ALPN_WITHOUT_LEVEL.to_vec()]
}

/// The id that a read node states before its proof. The proof covers both ids, so a read node that took over another's address is not
/// mistaken for it.
async fn read_node_id(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<u64> {
    let id = stream.read_u64().await?;
    if is_read_node(id) {
        Ok(id)
    } else {
        Err(io::Error::other(format!("the certificate of read nodes is not valid for node {id}")))
    }
}

/// An authenticated connection to a node. It fails as soon as the peer's build is no longer accepted.
pub(super) struct PeerConnection {
    stream: TlsStream<PeerStream>,
    peer: PeerBuild,
    levels: Arc<dyn LevelPolicy>,
}

impl PeerConnection {
    fn check_level(&self) -> io::Result<()> {
        self.levels.check(self.peer).map_err(|why| NotAccepted::by_this_node(self.peer.node, why))
    }
}

impl AsyncRead for PeerConnection {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.check_level()?;
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for PeerConnection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.check_level()?;
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check_level()?;
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::READ_NODE_IDS;

    #[tokio::test]
    async fn the_shared_certificate_is_valid_only_for_ids_of_read_nodes() {
        let first = READ_NODE_IDS.start;
        let end = READ_NODE_IDS.end;
        for (id, is_accepted) in [(1, false), (first - 1, false), (first, true), (end - 1, true), (end, false)] {
            assert_eq!(read_node_id(&mut &id.to_be_bytes()[..]).await.ok(), is_accepted.then_some(id));
        }
    }
}
