//! Administration without root: policies that are granted by approval or for a limited time, and logins that are confirmed as
//! independent, which means that the administrator who set them up does not control them.
//!
//! A granted policy is stored with its user, machine, entity, group or login role like any other, so that every listing and
//! report shows it. This area stores only what those objects have no field for, such as a grant's expiry.

mod access;
mod admission;
mod change;
mod command;
mod grantee;
mod state;

pub use access::AccessGrant;
pub use admission::{Admission, AdmissionSource, Workload};
pub use change::{AdminChange, AdminRequest, PolicyEdit, PolicyGrant, PolicyRemoval};
pub use command::{AdministrationCommand, AdministrationEvent, AdministrationSystemCommand};
pub use grantee::Grantee;
pub use state::{Administration, AdministrationRow, GrantRecord, GrantTerms};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// How long a requester may use an approved delegation.
pub const DELEGATION_TTL_MS: u64 = DAY_MS;
/// The longest temporary grant.
pub const TEMPORARY_GRANT_MS_MAX: u64 = 366 * DAY_MS;
/// The maximum number of concurrent temporary grants and delegations. Each policy of a grant is counted separately.
pub const EXPIRING_GRANTS_MAX: usize = 4_096;
