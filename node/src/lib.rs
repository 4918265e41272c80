//! A Holdfast server node, assembled from `node-core`, `node-services` and `node-http`.
//!
//! [`boot::Node::boot`] builds a node from its [`config`] and its [`boot::Platform`]: the real clock, disk and entropy, or a
//! test's. [`kit`] generates the files of a new cluster, and [`dev`] runs a development cluster.
//!
//! # This crate never
//! writes a secret to a log or an error, or contains business rules: those are in `node-domain`.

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
pub use node_core::platform::kms;
pub use node_core::{clock, config, kit, members, network, ownership, restore, rotation_targets, seal};
pub use node_services::connections::file_limit;
