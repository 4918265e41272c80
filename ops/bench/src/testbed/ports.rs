//! Allocates local ports for the servers: either consecutive ones, or any free ones.

use std::ops::RangeInclusive;

use crate::error::BenchError;

/// Allocates each port only once.
pub(crate) struct Ports {
    /// The unused part of the range. `None` means that any free port is used.
    remaining: Option<RangeInclusive<u16>>,
}

impl Ports {
    /// Allocates any free ports.
    pub(crate) fn free() -> Ports {
        Ports::from(None)
    }

    /// Allocates consecutive ports from `first`, or free ports if it is `None`.
    pub(crate) fn from(first: Option<u16>) -> Ports {
        Ports { remaining: first.map(|first| first..=u16::MAX) }
    }

    /// Allocates `count` more ports.
    pub(crate) fn take(&mut self, count: usize) -> Result<Vec<u16>, BenchError> {
        let Some(remaining) = &mut self.remaining else {
            return (0..count).map(|_| Ok(chaos_rig::ports::free()?)).collect();
        };
        let ports: Vec<u16> = remaining.by_ref().take(count).collect();
        if ports.len() < count {
            return Err(BenchError::Unexpected("the port range is exhausted; pass a lower --port".into()));
        }
        Ok(ports)
    }

    /// Allocates a client address and a peer address for each of `nodes` nodes.
    pub(crate) fn addresses(&mut self, nodes: usize) -> Result<Vec<(String, String)>, BenchError> {
        let local = |port: u16| format!("127.0.0.1:{port}");
        Ok(self.take(2 * nodes)?.chunks(2).map(|pair| (local(pair[0]), local(pair[1]))).collect())
    }
}
