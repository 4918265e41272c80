//! The client: what it is told, whom it asks, and what it says where no answer comes.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod config;
mod failures;
mod legacy_text;
mod nodes;
mod read_stream;
