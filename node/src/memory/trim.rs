//! Returns freed memory to the kernel.
//!
//! mimalloc does that only in the course of later allocations, so a node that has become idle would keep much of what a burst has used.

#![allow(unsafe_code, reason = "the mimalloc crate does not wrap `mi_collect`")]

use super::allocator::release_spare_mappings;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::Instant;

/// A busy thread has to fault in again what it has returned, so this is longer than a pause between bursts.
const INTERVAL: Duration = Duration::from_secs(3);

// SAFETY: this is the declaration in `mimalloc.h`, and any thread may call the function at any time.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
}

/// Every few seconds, returns the empty pages of this thread and those that no thread owns. For a worker that is about to sleep.
pub fn trim_if_due() {
    thread_local! {
        static LAST: Cell<Option<Instant>> = const { Cell::new(None) };
    }
    if LAST.get().is_none_or(|last| last.elapsed() >= INTERVAL) {
        mi_collect(true);
        release_spare_mappings();
        LAST.set(Some(Instant::now()));
    }
}
