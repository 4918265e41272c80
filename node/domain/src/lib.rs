//! Holdfast's pure domain logic: [`decide()`] turns a request into events, and [`State::apply`] folds events into the state.
//!
//! `decide` may reject a request and never changes anything; `apply` never rejects what was decided. The leader decides against a
//! *head* (the committed state plus its uncommitted decisions), and every node applies the result.
//!
//! # Layers
//!
//! A module uses only modules of its own layer and of lower ones.
//!
//! 1. `ids`, `limits`, `rejection`, `token`, `policy`, `operation`, `record`, `secret`, `folder`, `glob`, `prefix_map`, `cached`,
//!    `retention`, `words`, `compact_tree`, `copy_on_write`, `mount_names`, `quantity`, `token_text`, `vault_paths`,
//!    `stored`: what every area needs.
//! 2. `keys`, `identity`, `guard`, `recovery`, `members`, `repair`: commands, events and state of the older areas.
//! 3. `rotation`, `areas`: commands, events and state of rotation, and of features.
//! 4. `command`, `event`, `batch`, `redaction`, `role_ids`: all commands and all events, one enum each; batches of decisions;
//!    and the masking of sensitive data for the journal.
//! 5. `state`: the state, and how events change it.
//! 6. `decide`: the rules, one file or folder per area: which events a command leads to. `migration`: the events that bring the
//!    state of an earlier release to this one's feature level.
//! 7. `head`, `replay`, `review`, `detection`, `capacity`: a sequence of decisions; past requests evaluated under another policy;
//!    the permissions that they did not use; the detector of abuse; the usage of limits that fill up over time.
//! 8. `testing`: entry points for this crate's tests, which are all in `node/domain/tests`.
//!
//! # This crate never
//! awaits, reads a clock, generates random numbers, touches a disk or a socket, or sees a plaintext value.

pub mod areas;
pub mod auth_type;
pub mod batch;
mod cached;
pub mod capacity;
pub mod command;
pub mod compact_tree;
mod copy_on_write;
pub mod decide;
pub mod detection;
pub mod event;
pub mod folder;
pub mod glob;
pub mod guard;
pub mod head;
pub mod identity;
pub mod ids;
pub mod keys;
pub mod limits;
pub mod members;
pub mod migration;
pub mod mount_names;
pub mod networks;
pub mod operation;
pub mod policy;
pub mod prefix_map;
pub mod quantity;
pub mod record;
pub mod recovery;
pub mod redaction;
pub mod rejection;
pub mod repair;
pub mod replay;
pub mod retention;
pub mod review;
pub mod role_ids;
pub mod rotation;
pub mod secret;
pub mod state;
pub mod stored;
#[doc(hidden)]
pub mod testing;
pub mod token;
mod token_text;
pub mod vault_paths;
mod words;

pub use batch::{Batch, Decision};
pub use command::Command;
pub use decide::{CommandReply, Context, decide};
pub use event::Event;
pub use head::{Head, RequestMeta};
pub use rejection::{ObjectKind, Reason, Rejection, RejectionKind};
pub use secret::sealed;
pub use state::State;
