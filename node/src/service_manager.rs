//! What systemd is told: that the node has started, how it is, and that it still works (`Type=notify`, `WatchdogSec`).

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// The service manager that started this process, if one wants to know.
#[derive(Clone)]
pub struct ServiceManager(Option<SocketAddr>);

impl ServiceManager {
    /// As the environment says.
    #[must_use]
    pub fn from_env() -> ServiceManager {
        ServiceManager(std::env::var_os("NOTIFY_SOCKET").and_then(|path| address(&path).ok()))
    }

    /// The node has started, and is so now. It may wait for people: it answers them.
    pub fn notify_ready(&self, status: &str) {
        self.send(&format!("READY=1\nSTATUS={}", status.replace('\n', " ")));
    }

    /// The node stops.
    pub fn notify_stopping(&self) {
        self.send("STOPPING=1");
    }

    /// Says again and again that this runtime still works, twice in the time that was asked for. Never ends.
    pub async fn keep_alive(self) {
        let timeout = std::env::var("WATCHDOG_USEC").ok().and_then(|us| us.parse().ok()).map(Duration::from_micros);
        let Some(period) = timeout.filter(|timeout| !timeout.is_zero()) else { return std::future::pending().await };
        loop {
            self.send("WATCHDOG=1");
            tokio::time::sleep(period / 2).await;
        }
    }

    /// Nobody is held up by a manager that does not listen.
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
    match path.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name),
        None => SocketAddr::from_pathname(path),
    }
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
