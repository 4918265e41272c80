//! The engine: turns commands into committed records and returns their outcomes.
//!
//! [`Forwarder`] accepts a command on any node and sends it to the leader's [`proposer`], which decides and proposes it. On every
//! node, [`fold::Fold`] applies committed batches, feeds the journal and the [`materializer`], and publishes a [`View`].
//!
//! A batch names the revision that it was decided on, and is dropped if the state has moved. Two rules keep a batch from matching
//! the revision of a different state by chance. It enters the log only in the term in which its head was built. And a head's
//! first batch is in flight alone, because an abandoned batch may still commit in its place.

pub mod applied_state;
pub(crate) mod backup_tracker;
pub mod barrier;
mod batch_delay;
pub mod digests;
pub(crate) mod divergence;
pub(crate) mod fold;
pub mod forward_stream;
pub mod forwarder;
mod handle;
pub mod materializer;
mod missing_records;
mod payload_buffer;
mod pins;
pub mod proposer;
pub mod rules;
pub mod serving;
pub mod snapshots;
pub mod state_check;
pub mod stores;
pub mod subscription;
mod timeline_role;
pub mod values;
pub(crate) mod view;

pub use barrier::Barrier;
pub use forwarder::{Forwarder, SubmitError};
pub use handle::{Engine, EngineParts};
pub use missing_records::{Backfill, BackfillState, MissingRecords};
pub use pins::JournalPins;
pub use timeline_role::NotLive;
pub(crate) use values::Values;
pub use view::{PublishedView, View};
