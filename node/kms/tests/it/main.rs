//! What every key management service must do, and what ours must say when one does not.

// Helpers of tests are not tests for clippy, and a test that meets what it did not expect has to fail on the spot.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod aws;
mod cloud_account;
mod conformance;
mod memory;
mod moto;
mod transit;
