//! The audit backup: its files, and whether they hold the audit log that leads to a snapshot.

mod chain;
mod file;
mod verdict;

pub use chain::{AuditError, ChainVerifier, Position};
pub use file::{AuditFile, BYTES_MAX, backup_key, folder};
pub use verdict::{AuditScope, AuditVerdict};
