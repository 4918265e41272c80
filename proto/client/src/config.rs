//! Client configuration: endpoints, TLS, token and timeout.

use std::{fmt, time::Duration};

use tonic::transport::{Endpoint, Uri};
use zeroize::Zeroizing;

use crate::{
    connection::{TCP_TIMEOUT, TlsDialer, has_system_roots},
    ping_timeout::{PING_INTERVAL, PING_TIMEOUT_MAX},
};

/// The default timeout of a call, including retries.
pub(crate) const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);
/// Upper bound of the per-node timeout for connecting and the TLS handshake, however long the call's timeout is.
const CONNECT_MAX: Duration = Duration::from_secs(10);
/// Messages of at least this size use the bulk connection.
pub(crate) const BULK_BYTES: usize = 32 << 10;

/// The cluster's addresses and the caller's credentials.
#[derive(Clone)]
pub struct ClientConfig {
    /// `https://host:port` of every node; one is enough, more survive the loss of one. `HTTPS_PROXY` and `NO_PROXY` apply.
    pub endpoints: Vec<String>,
    /// The CA certificates (PEM) that verify the nodes. `None` uses the system's trust store, or the certificates that
    /// `SSL_CERT_FILE` and `SSL_CERT_DIR` name. These are read once per process.
    pub ca_pem: Option<Vec<u8>>,
    /// The caller's token.
    pub token: Option<Token>,
    /// The client certificate, for mutual TLS.
    pub identity: Option<Identity>,
    /// The timeout of one call, including retries.
    pub timeout: Duration,
    /// The name in the nodes' certificates, if it differs from the endpoint's host.
    pub server_name: Option<String>,
}

impl ClientConfig {
    /// A configuration with these endpoints and nothing else.
    #[must_use]
    pub fn new<E: Into<String>>(endpoints: impl IntoIterator<Item = E>) -> ClientConfig {
        ClientConfig {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            ca_pem: None,
            token: None,
            identity: None,
            timeout: TIMEOUT_DEFAULT,
            server_name: None,
        }
    }

    /// Builds each node's endpoint, with a dialer if it uses TLS.
    pub(crate) fn endpoints(&self) -> Result<Vec<(Endpoint, Option<TlsDialer>)>, ConfigError> {
        if self.endpoints.is_empty() {
            return Err(ConfigError::NoEndpoint);
        }
        self.endpoints.iter().map(|address| self.endpoint(address)).collect()
    }

    /// How long connecting to one node may take, so that a call can try each of them.
    fn connect_timeout(&self) -> Duration {
        let shares = u32::try_from(self.endpoints.len()).map_or(u32::MAX, |nodes| nodes.saturating_add(1));
        (self.timeout / shares).min(CONNECT_MAX)
    }

    fn endpoint(&self, address: &str) -> Result<(Endpoint, Option<TlsDialer>), ConfigError> {
        let bad = |reason: String| ConfigError::Endpoint { endpoint: address.to_owned(), reason };
        let uri: Uri = address.parse().map_err(|_| bad("write https://HOST:PORT".into()))?;
        let host = uri.host().ok_or_else(|| bad("it has no host".into()))?;
        let dialer = match uri.scheme_str() {
            Some("https") => {
                let ca = self.ca_pem.as_deref();
                if ca.is_none() && !has_system_roots() {
                    return Err(ConfigError::NoCa(address.to_owned()));
                }
                let name = self.server_name.as_deref().unwrap_or(host);
                let identity =
                    self.identity.as_ref().map(|identity| (identity.certificate_pem.as_slice(), identity.key_pem.as_slice()));
                Some(TlsDialer::new(ca, identity, name, self.connect_timeout()).map_err(bad)?)
            }
            Some("http") if self.token.is_none() || is_loopback(host) => None,
            Some("http") => return Err(bad("the token would be sent unencrypted: use https".into())),
            _ => return Err(bad("it must start with https://".into())),
        };
        // The dialer does the TLS, so tonic gets a plain HTTP endpoint. `origin` puts the real URI into requests.
        let port = uri.port_u16().unwrap_or(if dialer.is_some() { 443 } else { 80 });
        let base = Endpoint::from_shared(format!("http://{host}:{port}")).map_err(|error| bad(error_chain(&error)))?;
        // The dialer has its own timeout, with a better error message.
        let base = if dialer.is_some() { base } else { base.connect_timeout(self.connect_timeout().min(TCP_TIMEOUT)) };
        let endpoint = base
            .user_agent(user_agent())
            .map_err(|error| bad(error_chain(&error)))?
            .origin(uri)
            .tcp_nodelay(true)
            .http2_keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT_MAX)
            .initial_connection_window_size(8 << 20)
            .initial_stream_window_size(2 << 20);
        Ok((endpoint, dialer))
    }
}

/// Names the calling program in audit records: the file name of this executable, and then this library.
fn user_agent() -> String {
    let path = std::env::current_exe().unwrap_or_default();
    let program: String = path.file_name().unwrap_or_default().to_string_lossy().chars().filter(char::is_ascii_graphic).collect();
    format!("{program} holdfast-rust/{}", env!("CARGO_PKG_VERSION")).trim_start().to_owned()
}

impl fmt::Debug for ClientConfig {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ClientConfig")
            .field("endpoints", &self.endpoints)
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
    }
}

/// Formats an error with its causes, each once. tonic's own text is only "transport error".
pub(crate) fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = String::new();
    let mut next = Some(error);
    while let Some(cause) = next {
        let message = cause.to_string();
        if message != "transport error" && !text.contains(&message) {
            text = if text.is_empty() { message } else { format!("{text}: {message}") };
        }
        next = cause.source();
    }
    text
}

pub(crate) fn is_loopback(host: &str) -> bool {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || bare.parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// A bearer token. Zeroed on drop, and not printable.
#[derive(Clone)]
pub struct Token(Zeroizing<String>);

impl Token {
    /// Parses a token, ignoring surrounding whitespace.
    ///
    /// # Errors
    /// If it is empty or contains invalid characters.
    pub fn parse(text: impl Into<String>) -> Result<Token, ConfigError> {
        let whole = Zeroizing::new(text.into());
        let text = whole.trim();
        let legal = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"'`".contains(&byte));
        if legal { Ok(Token(Zeroizing::new(text.to_owned()))) } else { Err(ConfigError::Token) }
    }

    /// The text itself.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Token(redacted)")
    }
}

/// A client's own certificate and its key, both PEM.
#[derive(Clone)]
pub struct Identity {
    /// The certificate and any intermediates.
    pub certificate_pem: Vec<u8>,
    /// The private key.
    pub key_pem: Zeroizing<Vec<u8>>,
}

impl fmt::Debug for Identity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Identity(redacted)")
    }
}

/// Why a configuration cannot be used.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum ConfigError {
    /// The list of endpoints is empty.
    #[error("no address is given")]
    NoEndpoint,
    /// An endpoint that cannot be connected to.
    #[error("{endpoint} cannot be used: {reason}")]
    Endpoint {
        /// As it was given.
        endpoint: String,
        /// What is wrong with it.
        reason: String,
    },
    /// `https` without a certificate to trust, neither in the configuration nor in the system's trust store.
    #[error("no CA certificate is given to verify {0}, and the system's trust store (or SSL_CERT_FILE) has none")]
    NoCa(String),
    /// The text is not a token.
    #[error("the token is empty or contains invalid characters, such as spaces or surrounding quotes")]
    Token,
}
