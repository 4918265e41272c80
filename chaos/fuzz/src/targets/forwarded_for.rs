//! `X-Forwarded-For` headers, one per line of the input.

use http::{HeaderMap, HeaderValue};
use node::fuzzing::{HttpConfig, ReverseProxy};
use std::net::IpAddr;

const HEADER: &str = "x-forwarded-for";

/// No header lets a client choose its address, whether it connects directly or through a trusted proxy.
pub(super) fn run(bytes: &[u8]) {
    let resolver = ReverseProxy::new(&HttpConfig { trusted_proxies: vec!["192.0.2.0/24".to_owned()], ..HttpConfig::default() });
    let proxy = IpAddr::from([192, 0, 2, 1]);
    let client = IpAddr::from([203, 0, 113, 7]);
    let mut headers = HeaderMap::new();
    for value in bytes.split(|byte| *byte == b'\n').flat_map(HeaderValue::from_bytes) {
        headers.append(HEADER, value);
    }
    let forwarded = resolver.client_address(proxy, &headers);
    assert_eq!(forwarded, forwarded.to_canonical(), "an IPv4 client would not match its network");
    assert_eq!(resolver.client_address(client, &headers), client);
    headers.append(HEADER, HeaderValue::from_static("203.0.113.7"));
    assert_eq!(resolver.client_address(proxy, &headers), client);
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    ["198.51.100.1:443, 192.0.2.9\n::ffff:192.0.2.8", "unknown, [2001:db8::1]:443"].map(|text| text.as_bytes().to_vec()).to_vec()
}
