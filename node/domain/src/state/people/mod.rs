//! Resolves people and groups by name across auth methods, formats their display names, and detects logins that probably belong to one
//! person.

mod directory;
mod duplicates;
mod fingerprint;
mod groups;
mod labels;
mod likeness;
mod names;
mod participants;
mod providers;
mod resolver;
mod subjects;

pub use directory::{ListedPerson, PersonStatus};
pub use duplicates::Duplicate;
pub(crate) use likeness::Likeness;
pub use resolver::{FoundPerson, NameMatch};
