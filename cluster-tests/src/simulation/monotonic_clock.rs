//! Makes the system's monotonic clock deterministic, so that the machine's speed cannot affect a simulation.
//!
//! Some libraries read that clock instead of tokio's: `h2` uses it to expire reset streams. On the simulation thread, it advances
//! only when it is read.

use std::cell::Cell;

/// How far each read advances the clock. It must advance, because `quanta` busy-waits on it.
const TICK_NS: i64 = 1_000;
const SECOND_NS: i64 = 1_000_000_000;

thread_local! {
    /// The simulated nanoseconds since [`detach`], and the system's time at the first read. `None` on other threads.
    static CLOCK: Cell<Option<(i64, Option<i64>)>> = const { Cell::new(None) };
}

/// Implements the `clock_gettime` override.
///
/// # Safety
/// `time` must be valid for writes.
#[allow(unsafe_code)]
pub unsafe fn clock_gettime(clock: i32, time: *mut libc::timespec) -> i32 {
    // SAFETY: a plain system call on the caller's memory.
    if unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) } != 0 {
        return -1;
    }
    if let (libc::CLOCK_MONOTONIC, Some((elapsed_ns, start_ns))) = (clock, CLOCK.get()) {
        // SAFETY: the caller guarantees that `time` is valid, and the system call has just initialized it.
        let time = unsafe { &mut *time };
        let start_ns = start_ns.unwrap_or(time.tv_sec * SECOND_NS + time.tv_nsec);
        CLOCK.set(Some((elapsed_ns + TICK_NS, Some(start_ns))));
        time.tv_sec = (start_ns + elapsed_ns) / SECOND_NS;
        time.tv_nsec = (start_ns + elapsed_ns) % SECOND_NS;
    }
    0
}

/// Switches the current thread to the simulated clock.
pub(super) fn detach() {
    CLOCK.set(Some((0, None)));
}
