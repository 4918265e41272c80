//! The host and port of an HTTPS server.

use std::{fmt, net::IpAddr};

use hyper::http::uri::Authority;

const SCHEME: &str = "https://";
const PORT_DEFAULT: u16 = 443;

/// Normalized, so that all spellings of one server are equal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Origin {
    /// In lower case, without a final dot or brackets.
    pub(super) host: String,
    port: u16,
}

impl Origin {
    /// Parses `HOST` or `HOST:PORT`.
    pub(super) fn from_authority(text: &str) -> Option<Origin> {
        let authority: Authority = text.parse().ok().filter(|_| !text.contains('@'))?;
        let port = match &text[authority.host().len()..] {
            "" | ":" => PORT_DEFAULT,
            _ => authority.port_u16()?,
        };
        let host = authority.host().trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
        let host = host.parse::<IpAddr>().map_or(host, |address| address.to_string());
        (!host.is_empty()).then_some(Origin { host, port })
    }

    /// Splits an `https://` URL into its origin and the rest.
    pub(super) fn split_url(url: &str) -> Option<(Origin, &str)> {
        let rest = url.get(SCHEME.len()..).filter(|_| url[..SCHEME.len()].eq_ignore_ascii_case(SCHEME))?;
        Origin::split_authority(rest)
    }

    /// Like [`Origin::split_url`], for the text after `//`.
    pub(super) fn split_authority(text: &str) -> Option<(Origin, &str)> {
        let (authority, rest) = text.split_at(text.find(['/', '?', '#']).unwrap_or(text.len()));
        Some((Origin::from_authority(authority)?, rest))
    }

    pub(super) fn address(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Origin { host, port } = self;
        if host.contains(':') {
            write!(formatter, "{SCHEME}[{host}]")?
        } else {
            write!(formatter, "{SCHEME}{host}")?
        }
        if *port == PORT_DEFAULT { Ok(()) } else { write!(formatter, ":{port}") }
    }
}
