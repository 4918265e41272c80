//! Allocates free ports on the loopback interface.

use std::{
    collections::VecDeque,
    net::{TcpListener, UdpSocket},
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU32, Ordering},
    },
};

use crate::RigError;

/// The range is below the ephemeral ports, where an outgoing connection could take a port that was free a moment ago.
const FIRST_PORT: u16 = 12_000;
const PORT_COUNT: u16 = 20_000;
/// The distance between the starting ports of processes with consecutive ids. It is coprime with [`PORT_COUNT`].
const PROCESS_STRIDE: u64 = 1_013;
/// The stored clusters of `ops/released` listen on fixed ports in this range.
const RESERVED_PORTS: std::ops::Range<u16> = 25_600..26_800;
/// How many of its most recent ports a process keeps claimed. Each claim uses a file descriptor.
const CLAIMS_MAX: usize = 128;

/// Claims a free port, which other callers skip even while its server is down. A process gets the same port again only after it
/// has tried all others.
///
/// # Errors
/// Fails if no port in the range is free.
pub fn free() -> Result<u16, RigError> {
    static ATTEMPTS: AtomicU32 = AtomicU32::new(0);
    // Each process starts at a different offset, so that concurrent runs rarely collide, even with consecutive process ids.
    let start = u64::from(std::process::id()) * PROCESS_STRIDE;
    let next = |_| FIRST_PORT + ((start + u64::from(ATTEMPTS.fetch_add(1, Ordering::Relaxed))) % u64::from(PORT_COUNT)) as u16;
    let port = (0..PORT_COUNT).map(next).filter(|port| !RESERVED_PORTS.contains(port)).find(|port| claim(*port));
    port.ok_or_else(|| RigError::new("find a port on loopback", "all ports are in use"))
}

/// Binds the UDP port with the same number as a lock, which shows other processes that the TCP port is taken. The lock is
/// released when this process exits or has [`CLAIMS_MAX`] newer claims.
fn claim(port: u16) -> bool {
    static CLAIMS: Mutex<VecDeque<UdpSocket>> = Mutex::new(VecDeque::new());
    let Ok(socket) = UdpSocket::bind(("127.0.0.1", port)) else { return false };
    if TcpListener::bind(("127.0.0.1", port)).is_err() {
        return false;
    }
    let mut claims = CLAIMS.lock().unwrap_or_else(PoisonError::into_inner);
    claims.push_front(socket);
    claims.truncate(CLAIMS_MAX);
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_port_stays_claimed_while_no_server_listens_on_it() {
        let port = free().unwrap();
        assert!(!claim(port));
    }

    #[test]
    fn allocated_ports_are_distinct_and_skip_ports_in_use() {
        let first = free().unwrap();
        let next = FIRST_PORT + (first - FIRST_PORT + 1) % PORT_COUNT;
        // Takes the port that `free` would try next. Another process may hold it already.
        let held = TcpListener::bind(("127.0.0.1", next));
        let ports: BTreeSet<u16> = (0..50).map(|_| free().unwrap()).collect();
        assert_eq!(ports.len(), 50);
        assert!(!ports.contains(&first));
        assert!(held.is_err() || !ports.contains(&next));
    }
}
