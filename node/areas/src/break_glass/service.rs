//! The gRPC service `BreakGlass`. Its handlers are in `profiles`, `requests` and `report`.

use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::break_glass::BreakGlassCommand;
use node_services::request::{ServiceContext, served};
use std::sync::Arc;

pub(super) struct BreakGlassService(pub(super) Arc<ServiceContext>);

pub(super) fn break_glass(command: BreakGlassCommand) -> Command {
    Command::Area(Box::new(AreaCommand::BreakGlass(command)))
}

served! { break_glass_server::BreakGlass for BreakGlassService }
