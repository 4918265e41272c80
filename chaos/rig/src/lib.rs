//! Real servers for cluster tests, chaos runs and benchmarks.
//!
//! [`ports`] and [`kit`] prepare a cluster, and each of its nodes runs as a [`Server`]. Afterwards, [`evidence`] collects the
//! nodes' state for the checkers in `chaos-history`.
//!
//! # This crate never
//! links the server, or kills a process that it did not start.

#![forbid(unsafe_code)]

mod error;
pub mod evidence;
pub mod kit;
pub mod ports;
mod server;

pub use error::RigError;
pub use rustix::process::Signal;
pub use server::{Server, last_lines, node_arguments};
