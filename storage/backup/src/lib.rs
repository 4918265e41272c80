//! Backup sets: full snapshots and the increments between them, in a directory or under a prefix of an object store.
//!
//! Each file has a signed manifest, its [`Entry`], which is written last: a file without one is not in the set. [`BackupSet`]
//! selects the files that restore a given point, and [`Store`] reads and writes them.
//!
//! **The cluster signs, and anyone can verify.** A file ends with an Ed25519 signature over the BLAKE3 hash of its contents. The
//! signing key derives from the identity key, which never rotates, so one public key identifies the cluster
//! (`holdfast snapshot list` prints it). Without the seal, `holdfast snapshot verify` checks structure, checksums, signature and
//! continuity. With the seal, it also decrypts everything.
//!
//! Two leaders that save at once create two files; there is no shared index to corrupt. A full snapshot is deleted only together
//! with all incremental ones that need it, and entries are deleted before files.
//!
//! # This crate never
//! decrypts a file unless the caller supplies the key, trusts a manifest with an invalid signature, or deletes a full snapshot
//! that retained increments need.

#![forbid(unsafe_code)]

pub mod audit;
mod check;
mod entry;
mod env_vars;
mod names;
mod owner;
mod restorable;
mod retention;
mod scratch;
mod set;
mod settings_record;
mod signed;
mod store;
mod succession;
mod timelines;

pub use check::{CheckError, CheckedEntry, KeyLookup, check_entry, check_file};
pub use entry::{ENTRY_EXTENSION, Entry, EntryError, EntryKind, file_name};
pub use env_vars::{is_service_link, is_store_variable, trim_value};
pub use names::SnapshotName;
pub use owner::{Liveness, Owner, OwnerLock};
pub use restorable::Restorable;
pub use retention::{RetentionPolicy, select_expired};
pub use scratch::{set_fallback_temp_dir, use_disk_temp_dir};
pub use set::{BackupSet, PlanError, RestorePlan, RestoreTarget};
pub use settings_record::{RecordName, SealParts, SettingsRecord};
pub use storage::{
    RealDisk,
    snapshot::{CheckedSnapshot, Contents, SnapshotError, SnapshotHeader, StatePoint},
};
pub use store::{Abandoned, CONTINUOUS_FILES_MAX, LocalCopy, ObjectVersion, Probes, Store, StoreError, without_credentials};
pub use succession::{Revocation, Succession};
pub use timelines::{TimelineError, Timelines};
