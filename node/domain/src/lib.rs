//! The rules of Holdfast, pure: what a request leads to ([`decide()`]) and what that changes ([`State::apply`]).
//!
//! `decide` may refuse and never changes anything; `apply` folds what was decided and never refuses. The leader decides on a
//! *head* (the committed state and all that it has decided since), every node applies, and both are this code.
//!
//! # This crate never
//! awaits, reads a clock, draws chance, touches a disk or a socket, or sees a plaintext value.

pub mod areas;
pub mod batch;
mod cached;
pub mod capacity;
pub mod command;
pub mod compact_tree;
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
pub mod mount_names;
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
pub use rejection::Rejection;
pub use secret::sealed;
pub use state::State;
