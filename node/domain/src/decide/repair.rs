//! What a node's report about its repairs leads to.

use super::{CommandReply, DecideResult};
use crate::event::Event;
use crate::rejection::Rejection;
use crate::repair::{RepairEvent, RepairSystemCommand};
use crate::state::State;

/// What a node says of itself is taken as it is; what it says of the past of the state must lie in the past.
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
