//! Memory hardening: freed memory is zeroed, and core dumps are disabled.
//!
//! `ops/docs/reference/memory.md` lists where values and keys can still be found. `cluster-tests/tests/it/timed/memory.rs`
//! searches for them in the core dump of a node with hardening turned off.

mod allocator;
mod spare_mappings;
mod trim;

pub use allocator::Allocator;
use std::io::{Write, stderr};
use std::time::Duration;
pub use trim::trim_if_due;

/// How long an idle thread of the blocking pool lives. Idle threads take jobs in turn, so with Tokio's default of 10 s, every
/// thread started by a burst would stay alive. Each retains megabytes of freed memory.
pub const THREAD_KEEP_ALIVE: Duration = Duration::from_secs(1);

/// The allocator itself, to be named as `#[global_allocator]`.
pub const ALLOCATOR: Allocator = Allocator;

/// Disables core dumps and, on Linux, tracing by other processes of the same user.
///
/// A failure of either is only a warning. It goes to standard error, because this runs before logging starts.
pub fn harden() {
    use rustix::process::{Resource, Rlimit, setrlimit};
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable) {
        let _ = writeln!(stderr(), "warning: this process may be traced by others of the same user: {error}");
    }
    if let Err(error) = setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) }) {
        let _ = writeln!(stderr(), "warning: this process may leave core files: {error}");
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    /// mimalloc uses few bytes of most of its pages. With huge pages, one used byte keeps 2 MiB resident, which doubles the memory of a
    /// small node. Its feature `no_thp` turns them off for the process.
    #[test]
    fn the_allocator_turns_huge_pages_off() {
        // The call makes sure that mimalloc is linked into the test and has started.
        super::trim_if_due();
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        assert!(status.contains("THP_enabled:\t0"), "{status}");
    }
}
