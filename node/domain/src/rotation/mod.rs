//! Secrets that change by themselves: outside systems, schedules, and rotations under way.
//!
//! A rotation is a saga on the log: what is about to be done outside is recorded before it, and what came of it after. [`next`] says what
//! comes next, from the state and from what was seen outside; whoever leads asks it, and goes on where the leader before has stopped.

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
