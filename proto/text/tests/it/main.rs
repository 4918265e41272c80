//! Text as people and programs save it, and what is said of what cannot be read.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod decoding;
mod hints;
