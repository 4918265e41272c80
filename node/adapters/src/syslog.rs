//! A syslog sender over TLS (RFC 5425).
//!
//! The protocol has no acknowledgements, and a successful write shows only that the kernel took the bytes. [`Syslog::confirm`] gets as near
//! to one as the protocol allows.

use std::io::{self, ErrorKind};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::dialer::{Duplex, Wire};
use crate::{Fault, Tls};

const USUAL_PORT: u16 = 6514;
/// How long a receiver must outlive the last message, so that it has left the receiver's memory.
const SETTLE: Duration = Duration::from_secs(1);

/// A syslog receiver. After an error, it may lack any message since the last confirmation.
pub struct Syslog {
    wire: Wire,
    connection: Option<Box<dyn Duplex>>,
}

impl Syslog {
    /// `identity` is a client certificate and its key, as PEM. Nothing is opened yet.
    ///
    /// # Errors
    /// When the address, a certificate or the key cannot be used.
    pub fn new(address: &str, ca_pem: Option<String>, identity: Option<(&str, &str)>) -> Result<Syslog, Fault> {
        let has_own_trust = ca_pem.is_some();
        let mut wire = Wire::new(address, USUAL_PORT, &Tls::Verified { ca_pem })?;
        if has_own_trust {
            wire.accept_pinned()?;
        }
        if let Some((certificate, key)) = identity {
            wire.present(certificate, key)?;
        }
        Ok(Syslog { wire, connection: None })
    }

    /// The receiver's `host:port`.
    #[must_use]
    pub fn address(&self) -> String {
        self.wire.to_string()
    }

    /// Sends messages in the format of RFC 5424.
    ///
    /// # Errors
    /// When the receiver cannot be reached, or does not take them within [`Fault::LIMIT`].
    pub async fn send(&mut self, messages: &[String]) -> Result<(), Fault> {
        let frames: String = messages.iter().map(|message| format!("{} {message}", message.len())).collect();
        let (wire, open) = (&self.wire, self.connection.take());
        let sending = async move {
            let mut connection = match open {
                Some(connection) => connection,
                // What an abandoned connection has not sent must not arrive between the messages of the next one.
                None => wire.secure(wire.dial_for_now().await?).await?,
            };
            connection.write_all(frames.as_bytes()).await.map_err(|error| broken(wire, &error))?;
            connection.flush().await.map_err(|error| broken(wire, &error))?;
            Ok::<_, Fault>(connection)
        };
        self.connection = Some(timeout(Fault::LIMIT, sending).await.map_err(|_| wire.away(&"timed out"))??);
        Ok(())
    }

    /// Waits a moment, closes the connection, and waits until the receiver closes it too. It then has read all messages.
    ///
    /// # Errors
    /// When the receiver closed the connection first, reset it, or does not answer.
    pub async fn confirm(&mut self) -> Result<(), Fault> {
        let Some(mut connection) = self.connection.take() else { return Ok(()) };
        let (wire, mut byte) = (&self.wire, [0]);
        match timeout(SETTLE, connection.read(&mut byte)).await {
            Err(_still_open) => {}
            Ok(Ok(0)) => return Err(wire.away(&"it closed the connection")),
            Ok(Ok(_)) => return Err(Fault::Refused(format!("{wire} sent a response, so it is not a syslog receiver"))),
            Ok(Err(error)) => return Err(broken(wire, &error)),
        }
        let closing = async {
            connection.shutdown().await?;
            connection.read(&mut byte).await
        };
        match timeout(Fault::LIMIT, closing).await.map_err(|_| wire.away(&"it did not close the connection"))? {
            // Many receivers close without the TLS alert.
            Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(broken(wire, &error)),
            _ => Ok(()),
        }
    }
}

fn broken(wire: &Wire, error: &io::Error) -> Fault {
    wire.insecure(error).unwrap_or_else(|| wire.away(&error.kind()))
}
