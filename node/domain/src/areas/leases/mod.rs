//! Dynamic credentials: users that are created in an external system on request, and removed when their lease expires or is
//! revoked.
//!
//! A lease is a saga on the log. One record precedes the creation of the user, and a second confirms it. Only then does the
//! caller get the password, which no record contains. The removal is likewise recorded before and after, so a leader change never
//! leaves an untracked user.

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
