//! Credentials for a while: users of outside systems that are made when somebody asks, and are gone when their lease ends.
//!
//! A lease is a saga on the log. Its first record comes before the user is made outside, a second one says that it was, and only then its
//! holder is told the password, which no record holds. The end of a lease is recorded before the user is removed, and again after it: so
//! there is never a user that no lease knows, whoever leads.

mod command;
mod event;
mod lease;
mod role;
mod state;

pub use command::{LeasesCommand, LeasesUpkeep, Which};
pub use event::LeasesEvent;
pub use lease::{Beginning, Lease, Phase, System};
pub use role::{CredsRole, path_of, path_under, sets_default};
pub use state::{LeaseRow, Leases};
