//! Encryption as a service: named keys of an environment that encrypt and sign for callers who need not see them.
//!
//! Like secret values, key versions are encrypted with the environment key. The journal records who used which key for which
//! operation, but never the data.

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
