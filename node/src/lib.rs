//! One node of a Holdfast cluster, put together from `node-core`, `node-services` and `node-doors`.
//!
//! [`boot::Node::boot`] puts a node together from its [`config`] and its [`boot::Ambient`]: the real clock, disk and
//! entropy, or a test's. [`kit`] lays out the files of a new cluster, [`dev`] runs one for developers.
//!
//! # This crate never
//! writes a secret into a log or an error, or decides anything: deciding is `node-domain`'s.

pub mod boot;
pub mod check;
pub mod dev;
mod disk_full;
#[doc(hidden)]
pub mod fuzzing;
mod leader_hint;
pub mod logging;
pub mod memory;
mod read_node;
pub mod restore_summary;
pub mod run;
pub mod runtime;
mod serve;
pub mod service_manager;
pub mod signals;
mod timeline_header;

pub use node_core::engine::barrier::TOKEN_PREFIX;
pub use node_core::{clock, config, key_services, kit, members, network, ownership, restore, rotation_targets, seal};
pub use node_services::file_limit;
