//! Resolves people and groups by name across auth methods, formats their display names, and tells which logins may belong to one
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
mod unowned;

pub use directory::{ListedPerson, PersonStatus};
pub use duplicates::Duplicate;
pub(crate) use likeness::Likeness;
pub use resolver::{FoundPerson, NameMatch};
pub use unowned::UnownedLogin;
