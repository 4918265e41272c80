//! Keeps the speed of the machine out of a simulation.
//!
//! Libraries read the system's monotonic clock instead of tokio's: `h2` forgets reset streams by it. On the thread of a simulation, that clock
//! advances only by being read.

use std::cell::Cell;

/// It must advance, because `quanta` waits for it in a loop.
const TICK_NS: i64 = 1_000;
const SECOND_NS: i64 = 1_000_000_000;

thread_local! {
    /// Nanoseconds since the thread started to simulate, and the system's time then.
    static CLOCK: Cell<Option<(i64, Option<i64>)>> = const { Cell::new(None) };
}

/// What stands behind `clock_gettime`.
///
/// # Safety
/// As libc's: `time` is valid.
#[allow(unsafe_code)]
pub unsafe fn clock_gettime(clock: i32, time: *mut libc::timespec) -> i32 {
    // SAFETY: a plain system call on the caller's memory.
    if unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) } != 0 {
        return -1;
    }
    if let (libc::CLOCK_MONOTONIC, Some((elapsed_ns, start_ns))) = (clock, CLOCK.get()) {
        // SAFETY: the caller promises that it is valid, and the system has just written it.
        let time = unsafe { &mut *time };
        let start_ns = start_ns.unwrap_or(time.tv_sec * SECOND_NS + time.tv_nsec);
        CLOCK.set(Some((elapsed_ns + TICK_NS, Some(start_ns))));
        time.tv_sec = (start_ns + elapsed_ns) / SECOND_NS;
        time.tv_nsec = (start_ns + elapsed_ns) % SECOND_NS;
    }
    0
}

/// Takes this thread off the system's clock.
pub(super) fn detach() {
    CLOCK.set(Some((0, None)));
}
