//! People, however they log in: finding one by a name, showing one by name, and telling when two logins are probably one person.

mod duplicates;
mod fingerprint;
mod names;
mod providers;
mod resolver;

pub use duplicates::Duplicate;
pub use resolver::{FoundPerson, NameMatch};
