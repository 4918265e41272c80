//! One node of a Holdfast cluster: the composition root, the engine, and the doors to it.
//!
//! [`boot::Node::boot`] puts a node together from its [`config`] and its [`boot::Ambient`]: the real clock, disk and
//! entropy, or a test's. [`kit`] lays out the files of a new cluster, [`dev`] runs one for developers.
//!
//! # This crate never
//! answers before the records of a request have committed, writes a secret into a log or an error, or decides anything: deciding is
//! `node-domain`'s.

#![allow(clippy::manual_async_fn, reason = "`impl Future + Send` is proved once, and an `async fn` again for each caller")]

pub mod ambient;
mod api;
mod archive;
mod authn;
mod backups;
pub mod boot;
mod bootstrap;
mod certificates;
pub mod check;
pub mod clock;
mod concern;
pub mod config;
mod connections;
mod counted;
pub mod dev;
mod doors;
mod engine;
mod fault;
pub mod files;
#[doc(hidden)]
pub mod fuzzing;
mod gate;
mod health;
mod journal_index;
pub mod key_services;
pub mod kit;
mod leadership;
mod leases;
mod level;
pub mod logging;
mod lost_log;
mod managers;
pub mod members;
pub mod memory;
pub mod network;
mod opening;
mod outgoing;
pub mod outside_systems;
pub mod ownership;
mod pki;
mod repair;
pub mod restore;
mod rotation;
pub mod run;
pub mod seal;
mod serve;
pub mod service_manager;
pub mod signals;
mod ssh;
mod status;
mod strangers;
mod traces;
mod transit;
mod unfinished;

pub use engine::sealing::TOKEN_PREFIX;
