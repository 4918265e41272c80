//! Owners of routes, stores, connections, schedules, pipelines and proxies, and the offboarding of people.
//!
//! Ownership says who is responsible for an object. It grants no permission, and an object keeps working when its owner loses one. Tokens,
//! secret ids and wrappings name their creator in their own rows. For other credentials, `holdings` does.

mod command;
mod ending;
mod holdings;
mod item;
mod state;

pub use command::{Action, OffboardingCommand, OffboardingEvent, OffboardingSystemCommand};
pub use ending::{CredentialKind, Ending};
pub(crate) use holdings::{HOLDINGS_MAX, NEVER};
pub use holdings::{Holding, Holdings, IssuedCredential, IssuedCredentials, MachineAccess};
pub use item::{ActionKind, Item, ItemId, ItemKind, Leaver};
pub use state::{Left, Offboarding, OffboardingRow, OwnerState, Ownership};

/// The most items that one inventory lists.
pub const LISTED_ITEMS_MAX: usize = 5_000;
