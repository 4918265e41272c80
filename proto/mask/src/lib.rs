//! Hides secret values in a stream of bytes: the output of a program in the CLI, and the response of an upstream server in a node.
//!
//! | module | job |
//! |---|---|
//! | `encodings` | the forms in which programs print a value |
//! | `patterns`, `masker` | replacing those forms in a stream |
//!
//! # This crate never
//! touches a disk or a socket, or decompresses what it searches.

pub mod encodings;
mod masker;
mod patterns;
#[cfg(test)]
mod tests;

pub use encodings::VALUE_BYTES_MIN;
pub use masker::Masker;
pub use patterns::Patterns;
