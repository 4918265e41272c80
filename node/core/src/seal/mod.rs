//! The seal of a node: from nothing to sealed to unsealed and back, without ending the process.
//!
//! `run` owns the phases; `desk` knows which one it is, takes shares and makes the first keys for who shows the `setup_code`; `custody` keeps what an unsealed node must hold of its
//! seal; `kms` opens it with a key management service; `rotation` and `rekey` make new root keys and new seals with all members, over `peers`.

pub mod alone;
mod attempts;
pub(crate) mod custody;
pub mod desk;
mod founding;
pub(crate) mod gathering;
mod key_file;
pub mod kms;
mod kms_clients;
mod kms_rotation;
mod new_seal;
pub mod peers;
pub mod phases;
pub mod rekey;
mod remote_kms;
pub mod rotation;
pub(crate) mod setup_code;
pub mod unsealing;

pub use custody::{Custody, Unsealed};
pub use desk::SealDesk;
pub use founding::PLAN_FILE;
pub(crate) use founding::founding;
pub use new_seal::{SealSpec, seal_names};
pub use rotation::Rotation;
