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

pub use command::{LeaseSelector, LeasesCommand, LeasesSystemCommand};
pub use event::LeasesEvent;
pub use lease::{ExternalSystem, Lease, LeaseSpec, Phase};
pub use role::{CredsRole, creds_path, creds_prefix, sets_default};
pub use state::{LeaseRow, Leases};
