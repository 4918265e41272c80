//! What is known about people beyond their entities: what their identity provider stated, who owns a login, which logins are
//! different people, and which changes of providers are unconfirmed.

mod command;
mod rows;
mod state;

pub use command::{PeopleCommand, PeopleEvent};
pub use rows::{Absence, DistinctPair, LoginProfile, Ownership, PeopleRow, ProviderChange, RoleHistory};
pub use state::People;
