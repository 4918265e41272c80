//! The scanner through its public interface. Every token here is generated from a template.

#![allow(clippy::unwrap_used, reason = "a failed step fails the test")]

mod archives;
mod assignments;
mod baseline;
mod encodings;
mod fixtures;
mod history;
mod robustness;
mod rules;
