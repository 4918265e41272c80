//! The process's open-file limit, and the number of client connections that it allows.

use node_core::unauthenticated::WAITING_MAX;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// File descriptors reserved for logs, databases, snapshots and peer connections.
const RESERVED_FILES: usize = 256;
/// `OPEN_MAX` of macOS. Its soft limit starts at 256, and setrlimit(2) may refuse to raise it to the unlimited hard limit.
const FALLBACK_FILES: u64 = 10_240;

/// Raises the soft open-file limit to the hard limit. Services usually start with 1,024 and may have half a million.
pub fn raise_limit() {
    let limit = getrlimit(Resource::Nofile);
    let raise_to = |current| setrlimit(Resource::Nofile, Rlimit { current, ..limit });
    if raise_to(limit.maximum).is_err() && limit.current.is_some_and(|files| files < FALLBACK_FILES) {
        // On failure fewer connections are admitted, which `connection_limits` logs.
        let _ = raise_to(Some(FALLBACK_FILES));
    }
}

/// Limits on the number of client connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionLimits {
    pub connections: usize,
    /// Additional connections that may wait for admission.
    pub(crate) waiting: usize,
}

/// Returns the limits for `wanted` connections, or for fewer, with a warning, if the open-file limit is too low.
pub fn connection_limits(wanted: u32) -> ConnectionLimits {
    let files = getrlimit(Resource::Nofile).current;
    let limits = limits_for(files, wanted);
    if limits.connections < wanted as usize {
        tracing::warn!(
            files,
            "limits.connections_max is {wanted}, but only {} connections are let in at a time: raise the open-file limit \
             (ulimit -n, LimitNOFILE)",
            limits.connections
        );
    }
    limits
}

/// Returns how many of `wanted` connections the open-file limit allows.
pub fn connections_for(wanted: u32) -> usize {
    limits_for(getrlimit(Resource::Nofile).current, wanted).connections
}

fn limits_for(files: Option<u64>, wanted: u32) -> ConnectionLimits {
    let files = usize::try_from(files.unwrap_or(u64::MAX)).unwrap_or(usize::MAX);
    let available = files - RESERVED_FILES.min(files / 2);
    let connections = (available / 8 * 7).clamp(1, (wanted as usize).max(1));
    ConnectionLimits { connections, waiting: available.saturating_sub(connections).clamp(1, WAITING_MAX) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_files_for_everything_else() {
        let limits = |files| limits_for(files, 10_000);
        assert_eq!(limits(Some(524_288)), ConnectionLimits { connections: 10_000, waiting: WAITING_MAX });
        assert_eq!(limits(None), limits(Some(524_288)));
        assert_eq!(limits(Some(1024)), ConnectionLimits { connections: 672, waiting: 96 });
        assert_eq!(limits(Some(256)), ConnectionLimits { connections: 112, waiting: 16 });
        assert_eq!(limits(Some(0)), ConnectionLimits { connections: 1, waiting: 1 });
        for files in 300..3000 {
            let ConnectionLimits { connections, waiting } = limits(Some(files));
            assert!(connections + waiting + RESERVED_FILES.min(files as usize / 2) <= files as usize);
        }
    }
}
