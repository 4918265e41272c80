//! Security posture: rotation on expiry, the plan-do-check-act (PDCA) cycle, and maintenance announcements.
//!
//! The posture report has no state. Nodes compute it from the state and the audit log.

mod command;
mod cycle;
mod event;
mod expiry;
pub mod limits;
mod maintenance;
mod pdca_settings;
mod state;

pub use command::{CycleStep, PostureCommand, PostureSystemCommand};
pub use cycle::{Action, CYCLES_FOLDER, Cycle, Measurement, Phase, Target, Task, TaskState, cycle_path};
pub use event::PostureEvent;
pub use expiry::{EXPIRY_PATH, ExpiryChange, ExpirySettings, Stage, TypePeriods};
pub use maintenance::{MAINTENANCE_FOLDER, MaintenanceWindow, maintenance_path};
pub use pdca_settings::{PDCA_SETTINGS_PATH, PdcaChange, PdcaSettings};
pub use state::{Posture, PostureRow};
