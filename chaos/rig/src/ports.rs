//! Free ports on loopback.

use std::{
    collections::VecDeque,
    net::{TcpListener, UdpSocket},
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU32, Ordering},
    },
};

use crate::RigError;

/// Below the range that the system takes for outgoing connections, any of which could hold a port that was free a moment ago.
const FIRST: u16 = 12_000;
const COUNT: u16 = 20_000;
/// So far from each other begin two processes with successive numbers; no factor of it is one of [`COUNT`].
const APART: u64 = 1_013;
/// The stored clusters of `ops/released` listen on fixed ports in this range.
const RESERVED: std::ops::Range<u16> = 25_600..26_800;
/// How many of its newest ports a process keeps claimed. Each takes a file descriptor.
const CLAIMS_MAX: usize = 128;

/// A free port, which other callers leave alone even while its server is down. One process gets the same port again only after it has tried all others.
///
/// # Errors
/// When none is free.
pub fn free() -> Result<u16, RigError> {
    static TRIED: AtomicU32 = AtomicU32::new(0);
    // Processes start at different places, so that two runs rarely meet, also those that were started one right after the other.
    let start = u64::from(std::process::id()) * APART;
    let next = |_| FIRST + ((start + u64::from(TRIED.fetch_add(1, Ordering::Relaxed))) % u64::from(COUNT)) as u16;
    let port = (0..COUNT).map(next).filter(|port| !RESERVED.contains(port)).find(|port| claim(*port));
    port.ok_or_else(|| RigError::new("find a port on loopback", "none is free"))
}

/// Holding the UDP port of the same number tells other processes that the TCP port is taken, until this process ends.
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
    fn no_port_is_given_twice_and_none_that_is_taken() {
        let first = free().unwrap();
        let next = FIRST + (first - FIRST + 1) % COUNT;
        // Takes the port that `free` would try next. Another process may hold it already.
        let held = TcpListener::bind(("127.0.0.1", next));
        let ports: BTreeSet<u16> = (0..50).map(|_| free().unwrap()).collect();
        assert_eq!(ports.len(), 50);
        assert!(!ports.contains(&first));
        assert!(held.is_err() || !ports.contains(&next));
    }
}
