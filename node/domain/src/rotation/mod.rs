//! Secret rotation: connections to external systems, schedules, and rotations in progress.
//!
//! A rotation is a saga on the log: each external action is recorded before it runs, and its result afterwards. [`next_action`] derives
//! the next action from the state and from observations of the external system, so a new leader resumes where the previous one
//! stopped.
//!
//! ```text
//! waiting → setting → grace → ending → (gone)
//!    ↑         ↓
//!    └──── undoing → (gone)
//! ```
//!
//! | phase | the target accepts | readers get |
//! |---|---|---|
//! | waiting | the current value | the current value |
//! | setting | the current value or the new one | the current value |
//! | undoing | the new value, or the current one again | the current value |
//! | grace | the new value; with two users the old one too | the new value |
//! | ending | the new value, and soon no other | the new value |
//!
//! The new value travels in the records, encrypted with the environment's key, and is in no journal leaf. A value without a
//! target has no phases before grace: one decision generates and publishes it.

mod command;
mod connection;
mod emergency;
mod environment;
mod event;
mod issued_keys;
mod ledger;
mod run;
mod saga;
mod schedule;
mod state;

pub use command::{RotationCommand, RotationSystemCommand};
pub use connection::{CONNECTION_PRINCIPALS, Connection, SystemKind, SystemTls};
pub use emergency::Emergency;
pub use environment::{EnvironmentRotations, QueuedRotation};
pub use event::RotationEvent;
pub use issued_keys::{KeyAction, KeyFacts, KeyList, KeyTestResult, KeyValue, ObservedKeys};
pub use ledger::{KeyLedger, ListedKey};
pub use run::{Account, Phase, RotationCause, Run, RunStart, RunStep};
pub use saga::{Action, SecretFacts, TargetObservations, WhichPassword, next_action};
pub use schedule::{Alphabet, Generator, GeneratorKind, Schedule, Strategy, Target, TargetBinding, When, Window};
pub use state::{RotationRow, RotationState};
