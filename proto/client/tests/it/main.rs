//! Tests of the client: configuration, node selection, retries and error messages.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod config;
mod failures;
mod nodes;
mod proxy_call;
mod read_stream;
