//! Records the reports of nodes about self-repair and state checks.

use super::{CommandReply, DecideResult};
use crate::event::Event;
use crate::rejection::Rejection;
use crate::repair::{RepairEvent, RepairSystemCommand};
use crate::state::State;

/// Trusts a node's report, but rejects a state check for a revision that does not exist yet.
pub(crate) fn system_command(state: &State, command: &RepairSystemCommand) -> DecideResult {
    let event = match command {
        RepairSystemCommand::Report { node, part, step } => {
            RepairEvent::Repair { node: format!("node-{node}"), part: *part, step: step.clone().truncate() }
        }
        RepairSystemCommand::CheckState { revision, digest } => {
            if *revision > state.revision() {
                return Err(Rejection::invalid(format!("record {} does not exist yet", revision.0)));
            }
            RepairEvent::StateChecked { revision: *revision, digest: *digest }
        }
    };
    Ok((vec![Event::Repair(event)], CommandReply::Done))
}
