//! The audit backup: its files, and whether they hold the audit log that leads to a snapshot.

mod file;

pub use file::{BYTES_MAX, CopyFile, copy_key, folder};
