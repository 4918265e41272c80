//! Support for testing whole clusters: real processes on real disks, a workload that records its history, checks of that history,
//! and a deterministic simulator.
//!
//! The tests are in `tests/it`. Helpers that do not need to link the server are in `chaos-rig`.
//!
//! # This crate never
//! kills a process that it did not start, or listens anywhere but on loopback.

pub mod checks;
pub mod disks;
pub mod ports;
pub mod processes;
pub mod receivers;
pub mod simulation;
pub mod wait;
pub mod workload;
