//! Lets the threads of the log, the journal and its index return freed memory.
//!
//! The server's allocator keeps what a thread has freed for that thread, and only that thread can give it up.

use parking_lot::{Condvar, MutexGuard};
use std::sync::OnceLock;
use std::time::Duration;

/// A thread is idle after this long without work.
const IDLE_AFTER: Duration = Duration::from_secs(1);

static HOOK: OnceLock<fn()> = OnceLock::new();

/// Sets what idle threads call, possibly several times a second. Only the first hook of a process is used.
pub fn set_hook(hook: fn()) {
    HOOK.get_or_init(|| hook);
}

pub(crate) fn run_hook() {
    if let Some(hook) = HOOK.get() {
        hook();
    }
}

/// As [`Condvar::wait_while`]. If the wait is long, it runs the hook once, without the lock.
pub(crate) fn wait_while<T>(work: &Condvar, guard: &mut MutexGuard<'_, T>, is_idle: fn(&mut T) -> bool) {
    if work.wait_while_for(guard, is_idle, IDLE_AFTER).timed_out() {
        MutexGuard::unlocked(guard, run_hook);
        work.wait_while(guard, is_idle);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;

    #[test]
    fn work_that_arrives_during_the_hook_ends_the_wait() {
        // Idle threads of other tests run the hook too.
        thread_local! {
            static HAS_WORK: Mutex<bool> = const { Mutex::new(false) };
        }
        set_hook(|| HAS_WORK.with(|has_work| *has_work.lock() = true));
        HAS_WORK.with(|has_work| {
            let mut guard = has_work.lock();
            wait_while(&Condvar::new(), &mut guard, |has_work| !*has_work);
            assert!(*guard);
        });
    }
}
