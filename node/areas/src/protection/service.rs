//! The gRPC services `Detection` and `Protection`. Their handlers are in `rules`, `replay` and `measures`.

use futures::channel::mpsc;
use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::protection::{Action, ProtectionCommand};
use node_services::request::{Reply, ServiceContext, served};
use proto::v1;
use std::sync::Arc;
use tokio::sync::Semaphore;

pub(super) type ReplayEvents = mpsc::Receiver<Reply<v1::ReplayDetectionEvent>>;

pub(super) struct DetectionService {
    pub(super) services: Arc<ServiceContext>,
    /// Limits the replays that run on this node at once.
    pub(super) replays: Arc<Semaphore>,
}

pub(super) struct ProtectionService(pub(super) Arc<ServiceContext>);

pub(super) fn protection(command: ProtectionCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Protection(command)))
}

pub(super) fn action_names(actions: &[Action]) -> Vec<String> {
    actions.iter().map(|action| action.word().to_owned()).collect()
}

served! {
    detection_server::Detection for DetectionService
    streams {
        replay(v1::ReplayDetectionRequest) -> ReplayStream = ReplayEvents;
    }
}

served! { protection_server::Protection for ProtectionService }
