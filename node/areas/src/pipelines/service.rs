//! The gRPC service `Pipelines`. Its handlers are in `definitions`, `begin` and `runs`.

use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::pipelines::PipelinesCommand;
use node_services::request::{ServiceContext, served};
use std::sync::Arc;

pub(super) struct PipelinesService(pub(super) Arc<ServiceContext>);

pub(super) fn pipelines(command: PipelinesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Pipelines(command)))
}

served! { pipelines_server::Pipelines for PipelinesService }
