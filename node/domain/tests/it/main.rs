//! What the domain promises: rules as sentences (`spec`), the same rules found again by a naive model on random walks (`model`),
//! the invariants that hold after every step of either, and what may not drift (`golden`, `digest`, `operations`, `refusals`). `names` and
//! `areas` need no world.

#![allow(clippy::unwrap_used, reason = "the vocabulary of the tests is no #[test] itself; what it parses is written here")]

mod areas;
mod capacity;
mod compact_tree;
mod corrupt_entries;
mod detection;
mod digest;
mod golden;
mod invariants;
mod model;
mod names;
mod operations;
mod oracle;
mod prefix_map;
mod quantity;
mod rebase;
mod refusals;
mod spec;
mod vault_paths;
