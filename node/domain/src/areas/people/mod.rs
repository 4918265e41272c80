//! What is known about people beyond their entities: what their identity provider stated, which likely duplicates are different people,
//! and which changes of providers are unconfirmed.

mod command;
mod rows;
mod state;

pub use command::{PeopleCommand, PeopleEvent};
pub use rows::{DistinctPair, LoginProfile, PeopleRow, ProviderChange, RoleHistory};
pub use state::People;
