//! Whom clients of Vault know: entities, the names under which they log in, and groups of them.
//!
//! An entity is a person or a program, whatever it logs in with. Its policies and those of its groups count for the tokens of its logins,
//! besides those that the logins give, and from the record on that changes them.

mod command;
mod entry;
mod native_command;
mod plans;
mod state;

pub use command::{AliasLogin, Change, EntitiesCommand, EntitiesEvent, EntitiesSystemCommand, GroupSync};
pub use entry::{Alias, Entity, EntityId, Entry, EntryBody, Group};
pub use native_command::{
    Action, AliasRef, ENTITIES_FOLDER, EntitySettings, GROUPS_FOLDER, GroupSettings, NamedCommand, Provider,
};
pub use plans::AliasClash;
pub use state::{Entities, EntryAndBody};
