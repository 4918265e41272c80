//! Tests of the domain crate: its rules as examples (`spec`), a comparison with a reference model on random request sequences
//! (`model`), the invariants checked after every step of both, and formats that must stay stable (`golden`, `digest`,
//! `operations`, `refusals`). The other modules test single components.

#![allow(clippy::unwrap_used, reason = "test helpers unwrap only fixed inputs")]

mod areas;
mod capacity;
mod compact_tree;
mod corrupt_entries;
mod detection;
mod digest;
mod golden;
mod hash_encoding;
mod invariants;
mod model;
mod names;
mod networks;
mod operations;
mod oracle;
mod prefix_map;
mod quantity;
mod rebase;
mod refusals;
mod spec;
mod vault_paths;
