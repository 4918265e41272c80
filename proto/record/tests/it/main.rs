//! Tests of the persistent formats: values survive a round trip, and corrupt or foreign bytes are rejected.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod chain;
mod codec;
mod hex;
mod leaf;
mod source;
