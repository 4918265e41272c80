//! TLS of the connections on which a member forwards a client's request to another member's client port.
//!
//! Both ends present their peer certificates, so this works whatever certificate clients are shown, and while a node is sealed.

use super::ClientTls;
use raft::transport::grpc::peer_name;
use rustls::ServerConfig;
use rustls::pki_types::ServerName;
use rustls::server::Acceptor;
use std::io;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::{LazyConfigAcceptor, TlsConnector, client, server};

/// The ALPN name of these connections. They carry HTTP/2.
pub const FORWARDING_PROTOCOL: &[u8] = b"holdfast-forward/1";

impl ClientTls {
    /// The handshake with a client, or with a member that forwards a request.
    ///
    /// # Errors
    /// When the handshake fails.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<server::TlsStream<TcpStream>> {
        let start = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let is_member = start.client_hello().alpn().into_iter().flatten().any(|name| name == FORWARDING_PROTOCOL);
        let config = if is_member {
            let mut config = ServerConfig::clone(&self.peer.server_config());
            config.alpn_protocols = vec![FORWARDING_PROTOCOL.to_vec()];
            Arc::new(config)
        } else {
            self.acceptor().config().clone()
        };
        start.into_stream(config).await
    }

    /// The handshake with the client port of member `id`.
    ///
    /// # Errors
    /// When another node answers, or one of a release without forwarding.
    pub async fn connect_to_member(&self, id: u64, stream: TcpStream) -> io::Result<client::TlsStream<TcpStream>> {
        let name = ServerName::try_from(peer_name(id)).map_err(io::Error::other)?;
        let connector = TlsConnector::from(self.peer.client_config());
        connector.with_alpn(vec![FORWARDING_PROTOCOL.to_vec()]).connect(name, stream).await
    }
}
