//! Policies in Vault's language, and their parser.

pub mod duration;
mod parser;
mod plain_hcl;
pub mod syntax;
mod write_back;

pub use parser::{parameter_value, parse};
pub(crate) use write_back::write_back;
