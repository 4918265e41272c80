//! The engine: from a command to its committed records and back.
//!
//! [`Conduit`] takes a command on any node and brings it to the leader's [`proposer`], which decides and proposes; the
//! [`fold::Fold`] applies what has committed on every node, feeds journal and [`materializer`], and publishes a [`View`].

pub(crate) mod apart;
pub(crate) mod backup_tracker;
pub mod conduit;
pub mod contact;
mod crowd;
pub mod digests;
pub(crate) mod fold;
pub mod forward;
mod handle;
pub mod materializer;
mod payload_buffer;
mod pins;
pub mod proposer;
mod role;
pub mod rules;
pub mod sealing;
pub(crate) mod snapshots;
pub mod standing;
pub mod stores;
pub mod subscription;
pub mod values;
pub(crate) mod view;

pub use conduit::{Conduit, Lost};
pub use handle::Engine;
pub use pins::JournalPins;
pub use role::NotLive;
pub use sealing::Sealing;
pub(crate) use values::Values;
pub use view::{Published, View};
