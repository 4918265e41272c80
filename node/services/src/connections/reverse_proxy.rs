//! Requests that came through a reverse proxy: the client's address, and the path without the public prefix.
//!
//! This runs before anything else looks at a request, so audit records, address conditions and rate limits agree, in every API.

use super::{ConnectionInfo, forwarding};
use ipnet::IpNet;
use node_core::config::HttpConfig;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tonic::codegen::http::{HeaderMap, Request, Uri};

const FORWARDED_FOR: &str = "x-forwarded-for";

/// The settings of `[http]`, ready for use. Cloning is cheap.
#[derive(Clone)]
pub struct ReverseProxy {
    trusted: Arc<[IpNet]>,
    prefix: Arc<str>,
}

impl ReverseProxy {
    pub fn new(config: &HttpConfig) -> ReverseProxy {
        ReverseProxy { trusted: config.trusted_networks().into(), prefix: config.path_prefix().into() }
    }

    /// The request as the client would have sent it directly.
    pub fn resolve<B>(&self, request: Request<B>) -> Request<B> {
        let (mut head, body) = request.into_parts();
        // The member that forwards a request has resolved it already.
        if let Some(ConnectionInfo { tls, forwarder: Some(_), .. }) = head.extensions.get_mut::<ConnectionInfo>() {
            if let Some(peer) = &mut tls.get_mut().remote_addr {
                peer.set_ip(forwarding::client_address(peer.ip(), &head.headers));
            }
            return Request::from_parts(head, body);
        }
        if !self.trusted.is_empty()
            && let Some(connection) = head.extensions.get_mut::<ConnectionInfo>()
            && let Some(peer) = &mut connection.tls.get_mut().remote_addr
        {
            peer.set_ip(self.client_address(peer.ip(), &head.headers));
        }
        if let Some(uri) = self.without_prefix(&head.uri) {
            head.uri = uri;
        }
        Request::from_parts(head, body)
    }

    /// Each proxy appends the address of its peer. So the header is read from the right, and only while a trusted proxy wrote the entry.
    pub fn client_address(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let mut entries =
            headers.get_all(FORWARDED_FOR).iter().rev().flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
        let mut client = peer.to_canonical();
        while self.trusted.iter().any(|network| network.contains(&client)) {
            let Some(address) = entries.next().and_then(parse_entry) else { break };
            client = address.to_canonical();
        }
        client
    }

    fn without_prefix(&self, uri: &Uri) -> Option<Uri> {
        let rest = uri.path().strip_prefix(&*self.prefix).filter(|_| !self.prefix.is_empty())?;
        let rest = if rest.is_empty() { rest } else { rest.strip_prefix('/')? };
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = Some(format!("/{rest}{query}").parse().ok()?);
        Uri::from_parts(parts).ok()
    }
}

/// Some load balancers add the client's port.
fn parse_entry(entry: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(entry).ok()?.trim();
    text.parse().ok().or_else(|| text.parse::<SocketAddr>().ok().map(|address| address.ip()))
}
