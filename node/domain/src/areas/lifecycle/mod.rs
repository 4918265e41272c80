//! The end dates of people, and signing a person out everywhere.
//!
//! An end date is stored for the person's entity and for each of their logins. So it covers a login that is linked later, and a
//! login does not escape it by being unlinked or merged. The last activity is in `state/activity.rs`.

mod command;
mod state;

pub use command::{LifecycleCommand, LifecycleEvent, LifecycleSystemCommand};
pub use state::{Lifecycle, LifecycleRow, PersonKey};
