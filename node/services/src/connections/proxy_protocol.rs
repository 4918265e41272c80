//! The PROXY protocol, versions 1 and 2: a TCP load balancer sends the client's address before the TLS handshake.
//!
//! The specification is `doc/proxy-protocol.txt` of HAProxy.
//!
//! A listed balancer may omit the PROXY header, so that it can be turned on without an outage.

use std::io;
use std::net::{IpAddr, SocketAddr};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

const V1_SIGNATURE: &[u8] = b"PROXY ";
/// The specification's maximum length of a version 1 header, including the line ending.
const V1_BYTES_MAX: usize = 107;
const V2_SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";
const V2_FIXED_BYTES: usize = 16;
/// Extensions are skipped. The specification expects a header to fit into one TCP segment.
const V2_BYTES_MAX: usize = 4096;
/// Version and command of a connection that the balancer makes itself, such as a health check.
const V2_LOCAL: u8 = 0x20;
const V2_PROXY: u8 = 0x21;

/// What the first bytes of a connection are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Header {
    /// The start of a header that has at least this many more bytes.
    Partial(usize),
    /// A whole header, with the client's address if it has one.
    Complete(Option<SocketAddr>),
    /// No header begins like this.
    Invalid,
}

/// Consumes the header that a trusted `balancer` sent, and nothing after it. Returns the client's address.
///
/// The header is optional, so that nodes and balancer can be configured one after the other.
pub(super) async fn client_address(stream: &mut TcpStream, balancer: SocketAddr) -> io::Result<SocketAddr> {
    let mut first = [0];
    stream.peek(&mut first).await?;
    if parse(&first) == Header::Invalid {
        return Ok(balancer);
    }
    let mut bytes = Vec::new();
    loop {
        match parse(&bytes) {
            Header::Partial(missing) => {
                let start = bytes.len();
                bytes.resize(start + missing, 0);
                stream.read_exact(&mut bytes[start..]).await?;
            }
            Header::Complete(client) => return Ok(origin(client, balancer)),
            Header::Invalid => return Err(io::Error::new(io::ErrorKind::InvalidData, "invalid PROXY protocol header")),
        }
    }
}

/// Loopback clients have privileges on a node. A client on the loopback interface of another machine must not get them.
fn origin(client: Option<SocketAddr>, balancer: SocketAddr) -> SocketAddr {
    client.filter(|client| !client.ip().is_loopback() || balancer.ip().to_canonical().is_loopback()).unwrap_or(balancer)
}

/// Parses the header at the start of `bytes`.
pub fn parse(bytes: &[u8]) -> Header {
    let begins = |signature: &[u8]| bytes.starts_with(signature) || signature.starts_with(bytes);
    let header = if begins(V1_SIGNATURE) {
        parse_v1(bytes)
    } else if begins(V2_SIGNATURE) {
        parse_v2(bytes)
    } else {
        None
    };
    header.unwrap_or(Header::Invalid)
}

fn parse_v1(bytes: &[u8]) -> Option<Header> {
    let Some(end) = bytes.iter().take(V1_BYTES_MAX).position(|byte| *byte == b'\n') else {
        return (bytes.len() < V1_BYTES_MAX).then_some(Header::Partial(1));
    };
    let fields: Vec<&str> = std::str::from_utf8(&bytes[..end]).ok()?.strip_suffix('\r')?.split(' ').collect();
    match fields[..] {
        [_, "UNKNOWN", ..] => Some(Header::Complete(None)),
        [_, "TCP4" | "TCP6", source, destination, source_port, destination_port] => {
            destination.parse::<IpAddr>().ok()?;
            destination_port.parse::<u16>().ok()?;
            Some(complete(source.parse().ok()?, source_port.parse().ok()?))
        }
        _ => None,
    }
}

fn parse_v2(bytes: &[u8]) -> Option<Header> {
    let Some(&[.., command, family, high, low]) = bytes.first_chunk::<V2_FIXED_BYTES>() else {
        return Some(Header::Partial(V2_FIXED_BYTES - bytes.len()));
    };
    let length = V2_FIXED_BYTES + usize::from(u16::from_be_bytes([high, low]));
    if length > V2_BYTES_MAX {
        return None;
    }
    let Some(body) = bytes.get(V2_FIXED_BYTES..length) else { return Some(Header::Partial(length - bytes.len())) };
    // The high half of `family` is unspecified, IPv4, IPv6 or Unix; the low half is unspecified, stream or datagram.
    match (command, family) {
        (V2_LOCAL, _) | (V2_PROXY, 0x00 | 0x31 | 0x32) => Some(Header::Complete(None)),
        (V2_PROXY, 0x11 | 0x12) => parse_source::<4>(body),
        (V2_PROXY, 0x21 | 0x22) => parse_source::<16>(body),
        _ => None,
    }
}

/// `body` has the source and destination addresses of `N` bytes each, and then their ports.
fn parse_source<const N: usize>(body: &[u8]) -> Option<Header>
where
    IpAddr: From<[u8; N]>,
{
    let &[high, low, _, _] = body.get(2 * N..)?.first_chunk::<4>()?;
    Some(complete(IpAddr::from(*body.first_chunk::<N>()?), u16::from_be_bytes([high, low])))
}

fn complete(address: IpAddr, port: u16) -> Header {
    Header::Complete(Some(SocketAddr::new(address.to_canonical(), port)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn v2(command: u8, family: u8, body: &[u8]) -> Vec<u8> {
        [V2_SIGNATURE, &[command, family][..], &u16::try_from(body.len()).unwrap().to_be_bytes()[..], body].concat()
    }

    /// A header of each version and family, and the client that it names.
    fn headers(random: &[u8; 64]) -> [(Vec<u8>, SocketAddr); 4] {
        let port = |at: usize| u16::from_be_bytes([random[at], random[at + 1]]);
        let four = SocketAddr::new(IpAddr::from(*random.first_chunk::<4>().unwrap()), port(8));
        let six = SocketAddr::new(IpAddr::from(*random.first_chunk::<16>().unwrap()), port(32));
        let extensions = usize::from(random[63] % 28);
        [
            (format!("PROXY TCP4 {} 192.0.2.1 {} 443\r\n", four.ip(), four.port()).into_bytes(), four),
            (format!("PROXY TCP6 {} 2001:db8::1 {} 443\r\n", six.ip(), six.port()).into_bytes(), six),
            (v2(V2_PROXY, 0x11, &random[..12 + extensions]), four),
            (v2(V2_PROXY, 0x21, &random[..36 + extensions]), six),
        ]
    }

    #[test]
    fn any_header_gives_its_client_and_no_byte_after_it_is_requested() {
        for seed in 0..200_u32 {
            let mut random = [0; 64];
            blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut random);
            for (mut header, client) in headers(&random) {
                for length in 0..header.len() {
                    let Header::Partial(missing) = parse(&header[..length]) else { panic!("seed {seed}, length {length}") };
                    assert!((1..=header.len() - length).contains(&missing), "seed {seed}, length {length}");
                }
                assert_eq!(parse(&header), Header::Complete(Some(client)), "seed {seed}");
                header.extend(random);
                assert_eq!(parse(&header), Header::Complete(Some(client)), "seed {seed}");
            }
        }
    }

    #[test]
    fn a_health_check_names_no_client() {
        for header in [b"PROXY UNKNOWN\r\n".to_vec(), v2(V2_LOCAL, 0x11, &[9; 12]), v2(V2_PROXY, 0, &[])] {
            assert_eq!(parse(&header), Header::Complete(None), "{header:?}");
        }
    }

    #[test]
    fn malformed_and_oversized_headers_are_invalid() {
        let long = "x".repeat(V1_BYTES_MAX);
        let lines = ["TCP4 192.0.2.1 192.0.2.2 1 2\n", "TCP4 host 192.0.2.2 1 2\r\n", "TCP6 ::2 ::3 65536 2\r\n", long.as_str()];
        let binary = [
            v2(0x31, 0x11, &[0; 12]),
            v2(V2_PROXY, 0x11, &[0; 11]),
            v2(V2_PROXY, 0x41, &[]),
            v2(V2_LOCAL, 0, &[0; V2_BYTES_MAX]),
        ];
        for header in lines.map(|line| format!("PROXY {line}").into_bytes()).into_iter().chain(binary) {
            assert_eq!(parse(&header), Header::Invalid, "{header:?}");
        }
    }

    #[test]
    fn a_client_on_the_machine_of_a_remote_balancer_is_not_local() {
        let Header::Complete(client) = parse(b"PROXY TCP6 ::ffff:127.0.0.1 ::1 5 443\r\n") else { panic!("the header is valid") };
        let remote = SocketAddr::from(([192, 0, 2, 1], 9));
        assert_eq!(origin(client, remote), remote);
        assert_eq!(origin(client, SocketAddr::from(([127, 0, 0, 2], 9))), SocketAddr::from(([127, 0, 0, 1], 5)));
    }
}
