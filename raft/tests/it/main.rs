//! Replication from the outside: real logs, real snapshot files, both transports.

// Helpers of tests are not tests for clippy, and a test that meets what it did not expect has to fail on the spot.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod conformance;
mod elections;
mod faults;
mod log_retention;
mod log_store;
mod performance;
mod proof;
mod restart;
mod slow_link;
mod suite;
mod support;
mod timeline;
mod tls;
