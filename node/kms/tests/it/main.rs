//! Conformance tests for key management services, and the errors that are reported when one fails.

// Clippy does not treat test helpers as tests, and they must panic on an unexpected result.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod aws;
mod cloud_account;
mod conformance;
mod memory;
mod moto;
mod transit;
