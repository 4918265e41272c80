//! Governance controls: environment isolation, alerts, promotions and value rules.

mod alert;
mod alert_message;
mod command;
mod event;
mod known_addresses;
mod outbox;
mod promotion;
mod reuse;
mod rule;
mod settings;
mod sink;
mod state;

pub use alert::{Alert, AlertKind, Severity};
pub use alert_message::{AlertFacts, AlertMessage, with_manual};
pub use command::{GuardCommand, GuardReply, GuardSystemCommand};
pub use event::GuardEvent;
pub(crate) use known_addresses::network_of;
pub use known_addresses::{AddressHistory, KnownAddresses};
pub use outbox::{AlertCounts, Outbox};
pub use promotion::{Difference, DifferenceKind, Promotion, PromotionItem, PromotionState, Promotions};
pub(crate) use reuse::ReuseIndex;
pub use rule::{CharacterClasses, Reuse, ValueRule, ValueRules};
pub use settings::{EnvironmentChange, EnvironmentSettings, Settings};
pub use sink::{Sink, SinkKind, SinkSpec};
pub use state::{GuardRow, GuardState};
