//! Resolves people by name across auth methods, formats their display names, and detects logins that probably belong to one
//! person.

mod duplicates;
mod fingerprint;
mod names;
mod providers;
mod resolver;

pub use duplicates::Duplicate;
pub use resolver::{FoundPerson, NameMatch};
