//! Protected folders, and requests for changes that other people approve.
//!
//! A request stores what is to change and the versions that its approvers review. Its new values are separate rows, encrypted with the
//! environment's key, and exist only while the request is open.

mod command;
mod event;
mod item;
mod request;
mod rule;
mod state;

pub use command::{ChangesCommand, ChangesSystemCommand};
pub use event::{ChangesEvent, RequestRef};
pub use item::{ChangeItem, PreparedItem, ReviewedState, Step};
pub use request::{Change, ChangeRequest, ChangeStatus, Closure, Outcome, ProposingLogin, RequestStep};
pub use rule::{ChangeRule, Exception};
pub use state::{Changes, ChangesRow};

/// From this feature level on, a rule can have requests applied with their last approval.
pub const AUTO_APPLY_LEVEL: u32 = 19;
/// From this feature level on, a request that was evicted from the state can be read from its audit records.
pub const EVICTED_REQUESTS_LEVEL: u32 = 19;
