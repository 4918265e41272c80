//! The seal of a node: from nothing to sealed to unsealed and back, without ending the process.
//!
//! `run` owns the phases; `desk` knows which one it is, takes shares and makes the first keys for who shows the `setup_code`; `custody` keeps what an unsealed node must hold of its
//! seal; `kms` opens it with a key management service; `rotation` and `rekey` make new root keys and new seals with all members, over `peers`.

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
