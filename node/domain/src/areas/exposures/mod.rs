//! Exposures: secret values known to someone who should not know them.
//!
//! An exposure belongs to a credential, not to a version or a path, and has no stored closed state. It is open in every secret
//! where that credential is current or awaits revocation, unless it is signed off (accepted) there. So writing an exposed value
//! again reopens the exposure.
//!
//! Reads do not update this state. Instead, the leader searches the audit log when a person leaves (a *leaver*). Before records
//! are archived, it also stores who read or wrote each value (the value's *holders*).
//!
//! Rollback, undelete and restore need no code of their own. Copies are found by fingerprints (decision 69). The leader reads the
//! archive once after an upgrade.
//!
//! A leaver's exposures appear about a second after they leave. Lists and reports wait up to four seconds for them, and then
//! state the gap.
//!
//! # Rejected alternatives
//!
//! - Store readers when a read is applied: every read would cost a lookup on every node, and the first would change the digest.
//!   Reads from before the upgrade would still need the search.
//! - Search the archive for each leaver: it has no index, and one lost file would block every offboarding.

mod command;
mod rows;
mod state;
mod token_names;
mod value;

pub use command::{ExposuresCommand, ExposuresEvent, ExposuresSystemCommand, Fact, ParsedSecret};
pub use state::{Departure, Exposures, ExposuresRow, Progress};
pub use token_names::{TokenName, TokenNames};
pub use value::{Access, Exposure, ExposureCause, Holder, Lineage, Revocation, SignOff, ValueId, VersionId};

/// The maximum number of exposures. At the limit, recording a leaver's exposures is deferred. Leaks and break-glass reads are
/// still recorded, because the number of stored versions bounds them.
pub const EXPOSURES_MAX: usize = 500_000;
/// The maximum number of holders that are stored by name. Further ones are stored only by group.
pub const HOLDERS_MAX: usize = 200_000;
/// The most versions, facts or secrets in one record.
pub const BATCH_SIZE: usize = 1_000;
