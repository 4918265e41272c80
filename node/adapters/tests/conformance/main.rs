//! Conformance tests for rotation targets and secret stores, run against real servers and against fakes.
//!
//! The servers come from the distribution's packages. Each test starts its own in a temporary folder, on a free port, with a certificate of its own.

#![allow(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "clippy does not treat test helpers as tests; a server that does not start fails the test"
)]

mod cases;
mod end_state;
mod fake;
mod limits;
mod manual;
mod mysql;
mod mysql_family;
mod postgres;
mod proxy;
mod redis;
mod servers;
mod sessions;
mod stores;
mod test_ca;
mod unreachable;
mod webhook;
