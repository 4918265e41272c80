//! Detection rules, canaries and silences, and the protective measures that rules impose.
//!
//! `crate::detection` evaluates most rules on the journal. Canaries and the limit on distinct secrets are decided with each read.

mod command;
mod event;
mod finding;
mod limits;
mod measure;
mod read_counts;
mod rule;
mod rule_change;
mod silence;
mod state;

pub use command::{
    CANARIES_PATH, MEASURES_FOLDER, ProtectionCommand, ProtectionSystemCommand, REPLAY_PATH, RULES_FOLDER, SILENCES_PATH,
};
pub use command::{measure_path, rule_path};
pub use event::ProtectionEvent;
pub use finding::{Escalation, Finding};
pub use limits::*;
pub use measure::{Closure, Measure};
pub use read_counts::ReadCounts;
pub use rule::{Action, Rule, RuleKind};
pub use rule_change::RuleChange;
pub use silence::{Canary, Silence};
pub use state::{Progress, Protection, ProtectionRow};
