//! Where the servers of a run listen on this machine: at one port after another, or at whichever are free.

use std::ops::RangeInclusive;

use crate::error::Fault;

/// Gives each port once.
pub(crate) struct Ports {
    /// Those that are left. `None`: whichever are free.
    left: Option<RangeInclusive<u16>>,
}

impl Ports {
    /// Whichever are free.
    pub(crate) fn free() -> Ports {
        Ports::from(None)
    }

    /// From this one on; whichever are free where none is named.
    pub(crate) fn from(first: Option<u16>) -> Ports {
        Ports { left: first.map(|first| first..=u16::MAX) }
    }

    /// So many more.
    pub(crate) fn take(&mut self, count: usize) -> Result<Vec<u16>, Fault> {
        let Some(left) = &mut self.left else {
            return (0..count).map(|_| Ok(chaos_rig::ports::free()?)).collect();
        };
        let ports: Vec<u16> = left.by_ref().take(count).collect();
        if ports.len() < count {
            return Err(Fault::Unexpected("no ports are left: begin at a lower one".into()));
        }
        Ok(ports)
    }

    /// Where so many nodes can be reached by clients and by each other.
    pub(crate) fn addresses(&mut self, nodes: usize) -> Result<Vec<(String, String)>, Fault> {
        let local = |port: u16| format!("127.0.0.1:{port}");
        Ok(self.take(2 * nodes)?.chunks(2).map(|pair| (local(pair[0]), local(pair[1]))).collect())
    }
}
