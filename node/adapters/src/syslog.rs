//! A syslog sender over TLS (RFC 5425).
//!
//! The protocol has no acknowledgements, and a successful write shows only that the kernel took the bytes. [`Syslog::confirm`] gets as near
//! to one as the protocol allows.

use std::io::{self, ErrorKind};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::dialer::{Dialer, Duplex};
use crate::{TargetError, Tls};

const DEFAULT_PORT: u16 = 6514;
/// How long the connection must stay open after the last message, to give the receiver time to write it out.
const SETTLE_TIME: Duration = Duration::from_secs(1);

/// A syslog receiver. After an error, it may lack any message since the last confirmation.
pub struct Syslog {
    dialer: Dialer,
    connection: Option<Box<dyn Duplex>>,
}

impl Syslog {
    /// `identity` is a client certificate and its key, as PEM. Nothing is opened yet.
    ///
    /// # Errors
    /// When the address, a certificate or the key cannot be used.
    pub fn new(address: &str, ca_pem: Option<String>, identity: Option<(&str, &str)>) -> Result<Syslog, TargetError> {
        let has_custom_ca = ca_pem.is_some();
        let mut dialer = Dialer::new(address, DEFAULT_PORT, &Tls::Verified { ca_pem })?;
        if has_custom_ca {
            dialer.accept_pinned()?;
        }
        if let Some((certificate, key)) = identity {
            dialer.set_client_cert(certificate, key)?;
        }
        Ok(Syslog { dialer, connection: None })
    }

    /// The receiver's `host:port`.
    #[must_use]
    pub fn address(&self) -> String {
        self.dialer.to_string()
    }

    /// Sends messages in the format of RFC 5424.
    ///
    /// # Errors
    /// When the receiver cannot be reached, or does not take them within [`TargetError::TIMEOUT`].
    pub async fn send(&mut self, messages: &[String]) -> Result<(), TargetError> {
        let frames: String = messages.iter().map(|message| format!("{} {message}", message.len())).collect();
        let dialer = &self.dialer;
        let open = self.connection.take();
        let send = async move {
            let mut connection = match open {
                Some(connection) => connection,
                // Unsent data of an abandoned connection must not arrive between the messages of the next one.
                None => dialer.wrap_tls(dialer.dial_no_linger().await?).await?,
            };
            connection.write_all(frames.as_bytes()).await.map_err(|error| connection_error(dialer, &error))?;
            connection.flush().await.map_err(|error| connection_error(dialer, &error))?;
            Ok::<_, TargetError>(connection)
        };
        self.connection = Some(timeout(TargetError::TIMEOUT, send).await.map_err(|_| dialer.unavailable(&"timed out"))??);
        Ok(())
    }

    /// Waits a moment, closes the connection, and waits until the receiver closes it too. It then has read all messages.
    ///
    /// # Errors
    /// When the receiver closed the connection first, reset it, or does not answer.
    pub async fn confirm(&mut self) -> Result<(), TargetError> {
        let Some(mut connection) = self.connection.take() else { return Ok(()) };
        let dialer = &self.dialer;
        let mut byte = [0];
        match timeout(SETTLE_TIME, connection.read(&mut byte)).await {
            Err(_still_open) => {}
            Ok(Ok(0)) => return Err(dialer.unavailable(&"it closed the connection")),
            Ok(Ok(_)) => return Err(TargetError::Refused(format!("{dialer} sent a response, so it is not a syslog receiver"))),
            Ok(Err(error)) => return Err(connection_error(dialer, &error)),
        }
        let close = async {
            connection.shutdown().await?;
            connection.read(&mut byte).await
        };
        match timeout(TargetError::TIMEOUT, close).await.map_err(|_| dialer.unavailable(&"it did not close the connection"))? {
            // Many receivers close without the TLS alert.
            Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(connection_error(dialer, &error)),
            _ => Ok(()),
        }
    }
}

fn connection_error(dialer: &Dialer, error: &io::Error) -> TargetError {
    dialer.tls_error(error).unwrap_or_else(|| dialer.unavailable(&error.kind()))
}
