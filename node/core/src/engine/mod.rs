//! The engine: from a command to its committed records and back.
//!
//! [`Conduit`] takes a command on any node and brings it to the leader's [`proposer`], which decides and proposes; the
//! [`fold::Fold`] applies what has committed on every node, feeds journal and [`materializer`], and publishes a [`View`].

pub mod applied_state;
pub(crate) mod backup_tracker;
pub mod barrier;
mod batch_delay;
pub mod contact;
pub mod digests;
pub(crate) mod divergence;
pub(crate) mod fold;
pub mod forward_stream;
pub mod forwarder;
mod handle;
pub mod materializer;
mod payload_buffer;
mod pins;
pub mod proposer;
pub mod rules;
pub(crate) mod snapshots;
pub mod stores;
pub mod subscription;
mod timeline_role;
pub mod values;
pub(crate) mod view;

pub use barrier::Barrier;
pub use forwarder::{Forwarder, SubmitError};
pub use handle::Engine;
pub use pins::JournalPins;
pub use timeline_role::NotLive;
pub(crate) use values::Values;
pub use view::{PublishedView, View};
