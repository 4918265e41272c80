//! The first bytes of a connection from a load balancer.

use node::fuzzing::proxy_protocol::{Header, parse};

/// Reading only what the parser requests is bounded, and gives the same result as parsing everything at once.
pub(super) fn run(bytes: &[u8]) {
    let whole = parse(bytes);
    let mut length = 0;
    while let Some(start) = bytes.get(..length) {
        let header = parse(start);
        let Header::Partial(missing) = header else {
            assert_eq!(header, whole);
            return;
        };
        length += missing;
        assert!(missing > 0 && length <= 4096, "{missing} more bytes make {length}");
    }
    assert!(!matches!(whole, Header::Complete(_)), "bytes after the header were requested");
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    vec![
        b"PROXY TCP4 192.0.2.1 192.0.2.2 4711 443\r\n\x16\x03\x01".to_vec(),
        b"PROXY TCP6 2001:db8::1 ::ffff:192.0.2.2 4711 443\r\n".to_vec(),
        b"PROXY UNKNOWN\r\n".to_vec(),
        b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0f\xc0\0\x02\x01\xc0\0\x02\x02\x12\x67\x01\xbb\x04\0\0\x16".to_vec(),
        b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0".to_vec(),
    ]
}
