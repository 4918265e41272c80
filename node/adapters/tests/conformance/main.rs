//! What every outside system promises, held against real servers and against the twin in memory.
//!
//! The servers come from the distribution's packages. Each test starts its own in a temporary folder, on a free port, with a certificate of its own.

#![allow(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "the vocabulary of the tests is no #[test] itself; a server that does not start fails the test"
)]

mod applications;
mod authority;
mod cases;
mod cut;
mod end_state;
mod fake;
mod mysql;
mod mysql_family;
mod page;
mod postgres;
mod redis;
mod servers;
mod stores;
mod unreachable;
mod webhook;
