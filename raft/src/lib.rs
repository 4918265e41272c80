//! Replicates opaque payloads among the nodes of a cluster, and applies them to a [`Machine`].
//!
//! [openraft](https://docs.rs/openraft) implements consensus. This crate gives it a durable log ([`log_store`], over `storage`'s
//! write-ahead log), a state machine with snapshots in files ([`state_machine`]) and a network ([`transport`]), and wraps it in
//! [`Replica`].
//!
//! ```text
//! Replica::propose → openraft → LogStore → fsync on a quorum → StateMachine → Machine::apply → the proposal's answer
//! ```
//!
//! # This crate never
//! interprets a payload or a snapshot, completes a proposal successfully before it is durable on a quorum and applied on this
//! node, or exchanges messages between nodes without mutual TLS (except in the in-memory test transport).

mod compaction;
mod config;
mod disk_watch;
mod entry;
mod epoch;
#[doc(hidden)]
pub mod fuzzing;
mod handle;
pub mod log_store;
mod machine;
mod membership;
mod offload;
mod position;
mod proposal;
mod read_node;
mod replica;
mod role;
mod snapshot_file;
pub mod state_machine;
mod status;
pub mod timeline;
pub mod transport;
mod types;

pub use config::{PAYLOAD_BYTES_MAX, ReplicaConfig};
pub use epoch::Epoch;
pub use machine::{ApplyError, Machine, Reply, SnapshotWrite, StoredSnapshot};
pub use membership::{MemberState, MembershipError};
pub use offload::offload;
pub use position::{reconcile_log, snapshot_index, snapshot_members};
pub use proposal::{Proposal, ProposeError};
pub use read_node::{READ_NODE_IDS, is_read_node};
pub use replica::{ReadError, Replica, StartError};
pub use role::{Leader, Role};
pub use snapshot_file::SnapshotFile;
pub use status::{FollowerStatus, ReplicaStatus};
pub use types::{Member, Payload, TypeConfig};
