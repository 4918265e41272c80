//! Authenticates peer connections: first the certificate, then the membership proof.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures::{FutureExt, future::BoxFuture};
use rustls::{ServerConfig, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf},
    time,
};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::{
    PeerIdentity, PeerStream, PeerTls,
    handshake_limit::HandshakeLimiter,
    identity::{self, Subject},
    origins::Origins,
    peer_name,
    proof::{self, ALPN_H2, ALPN_PROOF, Challenges, NotAccepted, Proof},
};
use crate::read_node::is_read_node;

/// How often a connection without proofs checks whether they have become mandatory.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Performs mutual authentication at the start of each peer connection.
#[derive(Clone)]
pub struct PeerTrust {
    tls: Arc<PeerTls>,
    proof: Option<Arc<dyn Proof>>,
    limiter: Arc<HandshakeLimiter>,
    origins: Arc<Origins>,
}

impl PeerTrust {
    /// Requires only a certificate from the cluster's CA.
    #[must_use]
    pub fn certificates_only(tls: Arc<PeerTls>) -> PeerTrust {
        PeerTrust { tls, proof: None, limiter: Arc::default(), origins: Arc::default() }
    }

    /// Also requires a membership proof, at least from every peer that supports one.
    #[must_use]
    pub fn with_proof(tls: Arc<PeerTls>, proof: Arc<dyn Proof>) -> PeerTrust {
        PeerTrust { tls, proof: Some(proof), limiter: Arc::default(), origins: Arc::default() }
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

    /// The ALPN protocols to offer, in order of preference.
    fn protocols(&self) -> Vec<Vec<u8>> {
        let proven = self.proof.as_ref().map(|_| ALPN_PROOF.to_vec());
        proven.into_iter().chain([ALPN_H2.to_vec()]).collect()
    }

    /// Runs the client handshake: verifies that the peer is node `target`, and authenticates to it.
    pub(super) async fn connect(&self, stream: PeerStream, target: u64) -> io::Result<PeerConnection> {
        stream.set_nodelay()?;
        let name = ServerName::try_from(peer_name(target)).map_err(io::Error::other)?;
        let connector = TlsConnector::from(self.tls.client_config());
        let mut stream = connector.with_alpn(self.protocols()).connect(name, stream).await?;
        let connection = stream.get_ref().1;
        let Some(proof) = self.proof.as_ref().filter(|_| connection.alpn_protocol() == Some(ALPN_PROOF)) else {
            return self.allow_unproven(TlsStream::Client(stream), target);
        };
        let challenges = Challenges::on_client(connection, self.id(), target)?;
        if is_read_node(self.id()) {
            stream.write_u64(self.id()).await?;
        }
        proof::exchange_as_client(&mut stream, proof, &challenges, target).await?;
        Ok(PeerConnection { stream: TlsStream::Client(stream), expiry: Expiry::Never })
    }

    /// Runs the server handshake, and returns the caller's verified identity.
    pub(super) async fn accept(&self, stream: PeerStream) -> io::Result<(PeerConnection, PeerIdentity)> {
        stream.set_nodelay()?;
        let mut config = ServerConfig::clone(&self.tls.server_config());
        config.alpn_protocols = self.protocols();
        let mut stream = TlsAcceptor::from(Arc::new(config)).accept(stream).await?;
        let connection = stream.get_ref().1;
        let certificate = connection.peer_certificates().and_then(|chain| chain.first());
        // The TLS verifier requires a client certificate, which is the only source of the peer's identity.
        let certificate = certificate.ok_or_else(|| io::Error::other("peer showed no certificate"))?;
        let proof = self.proof.as_ref().filter(|_| connection.alpn_protocol() == Some(ALPN_PROOF));
        let peer = PeerIdentity(match identity::parse_subject(certificate).map_err(io::Error::other)? {
            Subject::Node(id) => id,
            Subject::ReadNode if proof.is_some() => read_node_id(&mut stream).await?,
            Subject::ReadNode => return Err(io::Error::other("a read node must prove that it holds the keyring")),
        });
        let Some(proof) = proof else {
            return Ok((self.allow_unproven(TlsStream::Server(stream), peer.0)?, peer));
        };
        let challenges = Challenges::on_server(stream.get_ref().1, peer.0, self.id())?;
        proof::exchange_as_server(&mut stream, proof, &challenges, peer.0).await?;
        Ok((PeerConnection { stream: TlsStream::Server(stream), expiry: Expiry::Never }, peer))
    }

    /// Allows a connection without proofs for as long as they are not mandatory.
    fn allow_unproven(&self, stream: TlsStream<PeerStream>, peer: u64) -> io::Result<PeerConnection> {
        let Some(proof) = self.proof.clone() else { return Ok(PeerConnection { stream, expiry: Expiry::Never }) };
        match proof.why_required() {
            Some(why) => Err(NotAccepted::unproven(peer, why)),
            None => Ok(PeerConnection { stream, expiry: Expiry::Pending(wait_until_required(proof, peer).boxed()) }),
        }
    }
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

/// Waits until proofs become mandatory, and returns the error that closes the connection.
async fn wait_until_required(proof: Arc<dyn Proof>, peer: u64) -> io::Error {
    loop {
        time::sleep(RECHECK_INTERVAL).await;
        if let Some(why) = proof.why_required() {
            let refusal = NotAccepted::unproven(peer, why);
            tracing::warn!(peer, %refusal, "closed a peer connection that was opened before proofs of membership were required");
            return refusal;
        }
    }
}

/// An authenticated connection to a node.
pub(super) struct PeerConnection {
    stream: TlsStream<PeerStream>,
    expiry: Expiry,
}

impl PeerConnection {
    /// Whether the peer has proved its membership, and not only shown a certificate.
    pub(super) fn is_proven(&self) -> bool {
        self.stream.get_ref().1.alpn_protocol() == Some(ALPN_PROOF)
    }
}

/// Closes a connection without proofs once they become mandatory.
enum Expiry {
    Never,
    Pending(BoxFuture<'static, io::Error>),
    Expired,
}

impl AsyncRead for PeerConnection {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        // HTTP/2 is always reading, so an error here closes the connection and any calls on it.
        match &mut self.expiry {
            Expiry::Never => {}
            Expiry::Pending(expiry) => {
                if let Poll::Ready(refusal) = expiry.poll_unpin(context) {
                    self.expiry = Expiry::Expired;
                    return Poll::Ready(Err(refusal));
                }
            }
            Expiry::Expired => return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for PeerConnection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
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
