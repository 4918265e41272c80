//! Integration tests of replication, with real logs, real snapshot files and both transports.

// Clippy does not treat helpers as test code, but they too should panic on unexpected results.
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
