//! A node as a member of its cluster: settings, the seal, the engine that replicates and applies, repair, backups and restores.
//!
//! # This crate never
//! serves a client, answers before the records of a command have committed, writes a secret into a log or an error, or decides anything:
//! deciding is `node-domain`'s.

#![allow(clippy::manual_async_fn, reason = "`impl Future + Send` is proved once, and an `async fn` again for each caller")]
#![allow(missing_docs, reason = "only the server uses this crate: as within one crate, what its name explains needs no comment")]
#![allow(rustdoc::private_intra_doc_links, reason = "its comments are for those who read the code")]

pub mod alert;
pub mod archive;
pub mod backups;
pub mod bootstrap;
pub mod caches;
pub mod certificates;
pub mod clock;
pub mod config;
pub mod connection_string;
pub mod credentials;
pub mod data_dir;
pub mod engine;
pub mod failover;
pub mod fault;
pub(crate) mod feature_level;
pub mod fencing;
pub mod gate;
pub mod journal_index;
pub mod kit;
pub mod members;
mod migration;
pub mod network;
pub mod opaque;
pub mod ownership;
pub mod paused_archiver;
pub mod platform;
pub mod repair;
pub mod restore;
pub(crate) mod restore_markers;
pub mod rotation_targets;
pub mod seal;
pub mod status;
pub mod stored;
#[doc(hidden)]
pub mod testing;
pub mod unauthenticated;
