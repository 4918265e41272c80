//! Encryption as a service: named keys of an environment, which encrypt and sign for callers who never see them.
//!
//! Each version of a key is sealed by the key of its environment, as values are. The journal names who used which key for what, and never
//! what was encrypted or signed.

mod command;
mod event;
mod key;
mod operation;
mod state;

pub use command::{CreationMode, KeySettingsChange, TransitCommand, TransitSystemCommand};
pub use event::TransitEvent;
pub use key::{ImportState, KeyKind, KeySettings, KeyVersion, TransitKey};
pub use operation::{KEYS, KeyOperation, Target};
pub use state::{Transit, TransitRow};
