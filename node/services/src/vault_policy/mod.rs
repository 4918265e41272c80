//! Policies in Vault's language, and their parser.

pub mod duration;
mod plain_hcl;
pub mod syntax;
mod text;
mod write_back;

pub use text::{parameter_value, parse};
pub(crate) use write_back::write_back;
