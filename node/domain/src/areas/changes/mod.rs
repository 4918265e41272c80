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
