//! Listeners, address validation, and the peer network abstraction, which tests replace.

pub use raft::transport::grpc::network;

use futures::future::BoxFuture;
use raft::transport::grpc::{Dial, PeerListener, TcpDial};
use rustix::io::Errno;
use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener as Listener};
use std::sync::Arc;
use tokio::net::TcpListener;

/// The accept backlog.
const BACKLOG: i32 = 1024;
/// An upper bound for a DNS name with a port.
const ADDRESS_BYTES_MAX: usize = 262;

/// Listens at `address`. `[::]` is always dual-stack, regardless of the system default, and falls back to `0.0.0.0` without IPv6.
pub fn listen(address: &str) -> io::Result<Listener> {
    let listener = match address.parse::<SocketAddr>() {
        Ok(wildcard) if wildcard.ip() == Ipv6Addr::UNSPECIFIED => {
            let ipv4 = |error: io::Error| {
                if lacks_ipv6(&error) { Listener::bind((Ipv4Addr::UNSPECIFIED, wildcard.port())) } else { Err(error) }
            };
            listen_dual_stack(wildcard).or_else(ipv4)
        }
        _ => Listener::bind(address),
    }?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

fn listen_dual_stack(wildcard: SocketAddr) -> io::Result<Listener> {
    let socket = Socket::new(Domain::IPV6, Type::STREAM, None)?;
    socket.set_only_v6(false)?;
    socket.set_reuse_address(true)?;
    socket.bind(&wildcard.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Whether an error from binding `[::]` means that IPv6 is missing or disabled.
fn lacks_ipv6(error: &io::Error) -> bool {
    [Errno::AFNOSUPPORT, Errno::ADDRNOTAVAIL].iter().any(|errno| error.raw_os_error() == Some(errno.raw_os_error()))
}

/// Returns the host name from `uname`, since a service with `ProcSubset=pid` cannot read it from `/proc`.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// Whether a text is `host:port`.
pub(crate) fn is_address(text: &str) -> bool {
    let is_host = |host: &str| !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_graphic());
    text.len() <= ADDRESS_BYTES_MAX
        && text.rsplit_once(':').is_some_and(|(host, port)| is_host(host) && port.parse::<u16>().is_ok_and(|port| port != 0))
}

/// Validates an address at which others are to reach a node.
///
/// # Errors
/// A message with the problem and the expected form.
pub fn check_address(text: &str) -> Result<(), String> {
    check_address_shown_as(text, text)
}

/// Like [`check_address`], but the message quotes `shown`, because `text` may contain a credential.
pub(crate) fn check_address_shown_as(text: &str, shown: &str) -> Result<(), String> {
    let socket = text.parse::<SocketAddr>().ok();
    let host = text.rsplit_once(':').map_or("", |(host, _)| host);
    let why = if text.contains('/') {
        "it must not be a URL"
    } else if host.contains(':') && socket.is_none() {
        "an IPv6 address must be in brackets, followed by the port"
    } else if !is_address(text) {
        "it has no host or no port"
    } else if socket.is_some_and(|socket| socket.ip().is_unspecified()) {
        "it is a wildcard address"
    } else {
        return Ok(());
    };
    Err(format!(
        "invalid node address {shown:?}: {why}; write host:port, such as 10.0.0.1:7200, node1.example.com:7200 or [fd00::1]:7200"
    ))
}

/// A node's access to the network between nodes.
pub trait PeerNetwork: Send + Sync + 'static {
    /// Listens for peer connections at `address`.
    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<PeerListener>>;

    /// Returns the dialer for connections to other nodes.
    fn dial(&self) -> Arc<dyn Dial>;
}

/// The real network, over TCP.
#[derive(Clone, Copy, Debug, Default)]
pub struct TcpNetwork;

impl PeerNetwork for TcpNetwork {
    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<PeerListener>> {
        let address = address.to_owned();
        Box::pin(async move { TcpListener::from_std(listen(&address)?).map(PeerListener::from) })
    }

    fn dial(&self) -> Arc<dyn Dial> {
        Arc::new(TcpDial::default())
    }
}

/// A caller's source network, by which rate limits and quotas group callers. `None` for callers in this process.
pub type Network = Option<IpAddr>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_machine_has_the_name_that_the_system_gave_it() {
        let expected = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
        assert_eq!(host_name(), expected.trim_end());
    }

    #[test]
    fn all_addresses_are_those_of_ipv4_too() {
        let listener = listen("[::]:0").unwrap();
        listener.set_nonblocking(false).unwrap();
        let port = listener.local_addr().unwrap().port();
        let calls: Vec<_> = ["127.0.0.1", "::1"].map(|host| std::net::TcpStream::connect((host, port))).into();
        assert!(calls[0].is_ok(), "{calls:?}");
        // A machine may have no IPv6 at all.
        assert!(calls[1].is_ok() || Listener::bind("[::1]:0").is_err(), "{calls:?}");
    }

    #[test]
    fn an_address_that_leads_to_no_node_is_refused_with_how_it_is_written() {
        for good in ["10.0.0.1:7200", "holdfast_1:7200", "holdfast-0.holdfast.svc.:7200", "[fd00::1]:7200"] {
            assert_eq!(check_address(good), Ok(()));
        }
        let wrong = [
            ("https://vault.example.com:7100", "must not be a URL"),
            ("fd00::1:7200", "in brackets"),
            ("fd00::1", "in brackets"),
            ("[fd00::1]", "in brackets"),
            ("10.0.0.1", "no port"),
            ("10.0.0.1:0", "no port"),
            (":7200", "no host"),
            ("[::]:7200", "wildcard address"),
        ];
        for (wrong, why) in wrong {
            let refused = check_address(wrong).unwrap_err();
            assert!(refused.contains(why) && refused.contains("write host:port"), "{refused}");
        }
    }
}
