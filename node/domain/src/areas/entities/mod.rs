//! Entities, aliases and groups, as in Vault's identity engine.
//!
//! An entity is one person or application across all its logins. Its policies and those of its groups apply to its tokens in
//! addition to the logins' own policies. Changes take effect immediately.

mod command;
mod entry;
mod group_reference;
mod native_command;
mod plans;
mod state;

pub use command::{AliasLogin, Change, EntitiesCommand, EntitiesEvent, EntitiesSystemCommand};
pub(crate) use entry::GENERATED_NAME_PREFIX;
pub use entry::{Alias, Entity, EntityId, Entry, EntryBody, Group};
pub use group_reference::group_name;
pub(crate) use group_reference::{GROUP_PREFIX, is_group_reference};
pub use native_command::{
    Action, AliasRef, ENTITIES_FOLDER, EntitySettings, GROUPS_FOLDER, GroupSettings, NamedCommand, Provider,
};
pub use plans::AliasClash;
pub use state::{Entities, EntryAndBody};
