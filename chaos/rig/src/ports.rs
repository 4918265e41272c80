//! Free ports on loopback.

use std::{
    net::TcpListener,
    sync::atomic::{AtomicU32, Ordering},
};

use crate::RigError;

/// Below the range that the system takes for outgoing connections, any of which could hold a port that was free a moment ago.
const FIRST: u16 = 12_000;
const COUNT: u16 = 20_000;
/// So far from each other begin two processes with successive numbers; no factor of it is one of [`COUNT`].
const APART: u64 = 1_013;
/// The stored clusters of `ops/released` listen on fixed ports in this range.
const RESERVED: std::ops::Range<u16> = 25_600..26_800;

/// A port that was free just now. One process gets the same port again only after it has tried all others.
///
/// # Errors
/// When none is free.
pub fn free() -> Result<u16, RigError> {
    static TRIED: AtomicU32 = AtomicU32::new(0);
    // Processes start at different places, so that two runs rarely meet, also those that were started one right after the other.
    let start = u64::from(std::process::id()) * APART;
    let next = |_| FIRST + ((start + u64::from(TRIED.fetch_add(1, Ordering::Relaxed))) % u64::from(COUNT)) as u16;
    let port =
        (0..COUNT).map(next).filter(|port| !RESERVED.contains(port)).find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
    port.ok_or_else(|| RigError::new("find a port on loopback", "none is free"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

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
