//! Forms that outlive a release: what was written reads back, and damaged or foreign bytes are refused.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod chain;
mod codec;
mod hex;
mod leaf;
mod source;
