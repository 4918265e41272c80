//! Formats that are stable across releases: value encoding, the leaf form of a journal (audit log) record, the hash chain,
//! hexadecimal, and public keys.
//!
//! An auditor's verifier and the server both link this crate, and nothing else is needed to check a journal bundle.
//!
//! # This crate never
//! opens a file or a socket, reads a clock, or keeps a secret.

pub mod chain;
pub mod codec;
pub mod hex;
pub mod leaf;
pub mod signature;
pub mod source;
pub mod stored;
