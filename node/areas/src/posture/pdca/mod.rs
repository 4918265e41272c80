//! The plan-do-check-act cycle. A node measures; `node-domain` decides what each phase does.

mod handlers;
mod steps;
mod tasks;
pub(crate) mod views;

pub(super) use tasks::{run_schedule, save_snapshots};
