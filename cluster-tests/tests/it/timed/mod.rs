//! Tests of timeouts and rate limits, and tests in which the leader must not change. They need a quiet machine.

mod memory;
mod older_disk;
mod rejected_requests;
mod slow_followers;
mod unauthenticated;
