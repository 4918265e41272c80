//! Keys as the cluster knows them: versions of environments' keys, of the system's key and of the root key, all wrapped; which
//! environments are sealed; and what the seal of the cluster is. No key is ever here in the clear, and no root key in any form.

mod command;
mod event;
mod state;
mod uses;

pub use command::{BootstrapKeys, KeysCommand, KeysReply, KeysSystemCommand, WrappedKeys};
pub use event::{KeysEvent, Rewrap, wrapped_keys_digest};
pub use state::{EnvironmentSeal, KeysRow, KeysState, SealMetadata};
pub(crate) use state::{FIRST_ROOT, row};
pub(crate) use uses::tally;
