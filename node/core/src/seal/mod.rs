//! A node's seal lifecycle: uninitialized, sealed, unsealed and sealed again, within one process.
//!
//! [`SealManager`] tracks the phase, collects shares, and generates the first keys for a caller with the setup code. [`SealStore`]
//! holds an unsealed node's seal file and keys. `kms` unseals through a key management service. `rotation` and `rekey` replace
//! the root key and the seal on all members, through `peers`.

mod initial_state;
mod key_file;
pub mod kms;
mod kms_clients;
mod kms_rotation;
pub mod manager;
mod new_seal;
pub mod peers;
mod rate_limit;
pub mod rekey;
mod remote_kms;
pub mod rotation;
pub(crate) mod setup_code;
pub(crate) mod share_pool;
pub(crate) mod store;
pub mod unseal;
pub mod unseal_key;
pub mod without_quorum;

pub use initial_state::PLAN_FILE;
pub(crate) use initial_state::initial_state;
pub use manager::SealManager;
pub use new_seal::{SealSpec, seal_names};
pub use rotation::Rotation;
pub use store::{SealStore, Unsealed};
