//! The audit backup: its files, and whether they hold the audit log that leads to a snapshot.

mod chain;
mod file;
mod verdict;

pub use chain::{AuditFault, ChainVerifier, Position};
pub use file::{BYTES_MAX, CopyFile, copy_key, folder};
pub use verdict::{AuditScope, AuditVerdict};
