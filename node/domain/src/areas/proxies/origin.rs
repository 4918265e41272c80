//! The HTTPS origin of an upstream server.

use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};

const SCHEME: &str = "https://";
const DEFAULT_PORT: u16 = 443;
/// The lengths of a DNS name and of one of its labels (RFC 1035).
const HOST_BYTES: usize = 253;
const LABEL_BYTES: usize = 63;

/// `https://HOST` or `https://HOST:PORT`, in lower case and without the port 443. Equal origins have equal texts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin(String);

impl Origin {
    /// Parses a URL that has only a scheme, a host and perhaps a port. A final `/` is accepted.
    ///
    /// # Errors
    /// If it is anything else. The error does not quote the URL, which may contain a password.
    pub fn parse(url: &str) -> Result<Origin, Rejection> {
        let invalid = |why: &str| Rejection::invalid(format!("the proxy's URL {why}"));
        let rest = url.split_at_checked(SCHEME.len()).filter(|(scheme, _)| scheme.eq_ignore_ascii_case(SCHEME));
        let (_, rest) = rest.ok_or_else(|| invalid("must begin with https://, because a key is sent only over verified TLS"))?;
        let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        if authority.contains('@') {
            return Err(invalid("must not contain a user or password: for basic authentication, use --basic USER"));
        }
        if path.contains(['?', '#']) {
            return Err(invalid("must not have a query or fragment: give only the origin, such as https://api.example.com"));
        }
        if path.len() > 1 {
            return Err(invalid(
                "must not have a path: give only the origin, such as https://api.example.com. A path belongs in the rules \
                 (--allow 'POST /v1/*') and in a base URL (--url-variable NAME=/v1)",
            ));
        }
        let (host, port) = match authority.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')) {
            Some((host, port)) => (host, parse_port(port).ok_or_else(|| invalid("has an invalid port: use 1 to 65535"))?),
            None => (authority, DEFAULT_PORT),
        };
        let host = parse_host(host)
            .ok_or_else(|| invalid("has an invalid host: use one DNS name in ASCII, without wildcards, or an IP address"))?;
        Ok(Origin(if port == DEFAULT_PORT { format!("{SCHEME}{host}") } else { format!("{SCHEME}{host}:{port}") }))
    }

    /// The text, without a final `/`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

fn parse_port(text: &str) -> Option<u16> {
    text.parse().ok().filter(|port| *port != 0 && !text.starts_with('+'))
}

fn parse_host(host: &str) -> Option<String> {
    if host.len() > HOST_BYTES {
        return None;
    }
    if let Some(address) = host.strip_prefix('[') {
        return Some(format!("[{}]", address.strip_suffix(']')?.parse::<Ipv6Addr>().ok()?));
    }
    let host = host.to_ascii_lowercase();
    // URL parsers read a host that ends in a number, such as `0x7f.1`, as an address. Only the usual form is accepted.
    let last = host.rsplit('.').next()?;
    if last.starts_with("0x") || last.bytes().all(|byte| byte.is_ascii_digit()) {
        return host.parse::<Ipv4Addr>().ok().map(|address| address.to_string());
    }
    let is_label = |label: &str| {
        (1..=LABEL_BYTES).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    host.split('.').all(is_label).then_some(host)
}
