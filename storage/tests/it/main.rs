//! Durability tests: crashes, power cuts, corruption, full disks and failed syncs.

// The helpers of tests are tests too: clippy only knows functions marked `#[test]`.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod journal;
mod journal_archive;
mod journal_index;
mod journal_repair;
mod materialized;
mod page_cache;
mod power_cut;
mod segments;
mod snapshot;
mod support;
mod wal_check;
mod wal_damage;
mod wal_faults;
mod wal_model;
