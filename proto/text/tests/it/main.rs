//! Tests of text decoding, and of the error messages for input that cannot be read.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod decoding;
mod hints;
