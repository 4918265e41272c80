//! What every outside system promises, held against real servers and against the twin in memory.
//!
//! The servers come from the distribution's packages. Each test starts its own in a temporary folder, on a free port, with a certificate of its own.

#![allow(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "the vocabulary of the tests is no #[test] itself; a server that does not start fails the test"
)]

mod cases;
mod end_state;
mod fake;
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
