//! Owners of routes, stores, connections, schedules and pipelines, and the offboarding of people.
//!
//! Ownership says who is responsible for an object. It grants no permission, and an object keeps working when its owner loses one. Tokens,
//! secret ids and wrappings name their creator in their own rows.

mod command;
mod item;
mod state;

pub use command::{Action, OffboardingCommand, OffboardingEvent, OffboardingSystemCommand};
pub use item::{ActionKind, Item, ItemId, ItemKind, Leaver};
pub use state::{Offboarding, OffboardingRow, OwnerState, Ownership};

/// The most items that one inventory lists.
pub const LISTED_ITEMS_MAX: usize = 5_000;
