//! Values that someone knows who should not.
//!
//! An exposure belongs to a credential, not to a version or a path, and nothing closes it: it is open wherever that credential is current
//! or awaits its revocation, unless it is signed off there. So no write can bring it back unnoticed.
//!
//! A read changes nothing here. The leader searches the audit log when a person leaves, and before records are archived.

mod command;
mod rows;
mod state;
mod token_names;
mod value;

pub use command::{ExposuresCommand, ExposuresEvent, ExposuresSystemCommand, Fact, ParsedSecret};
pub use state::{Departure, Exposures, ExposuresRow, Progress};
pub use token_names::{TokenName, TokenNames};
pub use value::{Access, Exposure, ExposureCause, Holder, Lineage, Revocation, SignOff, ValueId, VersionId};

/// The most exposures. Beyond it, those of leavers wait. Leaks and break-glass reads, which the stored versions bound, are still recorded.
pub const EXPOSURES_MAX: usize = 500_000;
/// The most readers and writers of archived records that are stored by name. Further ones are stored as their group.
pub const HOLDERS_MAX: usize = 200_000;
/// The most versions, facts or secrets in one record.
pub const BATCH_SIZE: usize = 1_000;
