//! Policies in Vault's language: their parser, and the upgrade of those that earlier releases translated.

pub mod duration;
mod plain_hcl;
pub mod syntax;
mod text;
mod upgrade;
mod write_back;

pub use text::{parameter_value, parse};
pub(crate) use write_back::write_back;
