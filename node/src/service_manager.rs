//! Sends readiness, status and watchdog notifications to systemd (`Type=notify`, `WatchdogSec`).

use std::ffi::OsStr;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// The notification socket of the service manager, if there is one.
#[derive(Clone)]
pub struct ServiceManager(Option<SocketAddr>);

impl ServiceManager {
    /// Reads the socket address from `NOTIFY_SOCKET`.
    #[must_use]
    pub fn from_env() -> ServiceManager {
        ServiceManager(std::env::var_os("NOTIFY_SOCKET").and_then(|path| address(&path).ok()))
    }

    /// Reports readiness and a status line. A sealed node is ready too, because it responds to operators.
    pub fn notify_ready(&self, status: &str) {
        self.send(&format!("READY=1\nSTATUS={}", status.replace('\n', " ")));
    }

    /// Reports that the node is stopping.
    pub fn notify_stopping(&self) {
        self.send("STOPPING=1");
    }

    /// Pings the watchdog twice per `WATCHDOG_USEC`. Never returns.
    pub async fn keep_alive(self) {
        let timeout = std::env::var("WATCHDOG_USEC").ok().and_then(|us| us.parse().ok()).map(Duration::from_micros);
        let Some(period) = timeout.filter(|timeout| !timeout.is_zero()) else { return std::future::pending().await };
        loop {
            self.send("WATCHDOG=1");
            tokio::time::sleep(period / 2).await;
        }
    }

    /// Sends without blocking, in case the manager is not reading.
    fn send(&self, message: &str) {
        let Some(manager) = &self.0 else { return };
        let result = UnixDatagram::unbound().and_then(|socket| {
            socket.set_nonblocking(true)?;
            socket.send_to_addr(message.as_bytes(), manager)
        });
        if let Err(error) = result {
            tracing::debug!(%error, "the service manager (systemd) could not be notified");
        }
    }
}

fn address(path: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = path.as_encoded_bytes().strip_prefix(b"@") {
        use std::os::linux::net::SocketAddrExt;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manager_hears_that_the_node_has_started() {
        let directory = tempfile::tempdir().unwrap();
        let place = directory.path().join("notify");
        let manager = UnixDatagram::bind(&place).unwrap();
        ServiceManager(Some(address(place.as_os_str()).unwrap())).notify_ready("node 1 answers");
        let mut heard = [0; 100];
        let length = manager.recv(&mut heard).unwrap();
        assert_eq!(&heard[..length], b"READY=1\nSTATUS=node 1 answers");
        ServiceManager(None).notify_stopping();
    }
}
