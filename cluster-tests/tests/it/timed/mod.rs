//! Tests of timeouts and rate limits, and tests in which the leader must not change. They need a quiet machine.

mod asking;
mod memory;
mod older_disk;
mod slow_followers;
mod strangers;
