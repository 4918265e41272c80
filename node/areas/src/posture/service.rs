//! The gRPC services of this area, and what they share with its background tasks.

use super::counts::Counts;
use super::value_dates::ValueDates;
use crate::feature::{FeatureContext, NodeParts};
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::posture::PostureCommand;
use node_domain::ids::Stamp;
use node_domain::{Command, CommandReply, State};
use node_services::health::Indicator;
use node_services::request::{Committed, Reply, ServiceContext, served};
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use tokio::sync::{Notify, Semaphore};

/// Scans of the whole state that a node runs at once. Any token can ask for one.
const SCANS_MAX: usize = 2;

pub(super) struct PostureContext {
    pub(super) context: FeatureContext,
    /// Set before the node serves clients.
    pub(super) parts: OnceLock<NodeParts>,
    /// The result of the expiry task's latest scan.
    pub(super) counts: Mutex<Option<Counts>>,
    /// The health indicators of the monitor's latest scan.
    pub(super) indicators: Mutex<Vec<Indicator>>,
    pub(super) dates: Arc<ValueDates>,
    /// A cycle has asked this node for a snapshot.
    pub(super) snapshot_wanted: Notify,
    scans: Arc<Semaphore>,
}

pub(super) struct PostureService(pub(super) Arc<PostureContext>);
pub(super) struct ExpiryService(pub(super) Arc<PostureContext>);
pub(super) struct PdcaService(pub(super) Arc<PostureContext>);
pub(super) struct MaintenanceService(pub(super) Arc<PostureContext>);

impl PostureContext {
    pub(super) fn new(context: FeatureContext) -> PostureContext {
        let scans = Arc::new(Semaphore::new(SCANS_MAX));
        let indicators = Mutex::new(super::indicators::from_findings(&[], None));
        let dates = Arc::new(ValueDates::new(&context.services));
        PostureContext {
            context,
            parts: OnceLock::new(),
            counts: Mutex::new(None),
            indicators,
            dates,
            snapshot_wanted: Notify::new(),
            scans,
        }
    }

    pub(super) fn services(&self) -> &ServiceContext {
        &self.context.services
    }

    pub(super) fn now(&self, state: &State) -> Stamp {
        self.context.clock.log_time(state)
    }

    /// Runs `work` off the async threads. It holds its permit even if the caller stops waiting.
    pub(super) async fn scan<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Reply<T> {
        let permit = self.scans.clone().acquire_owned().await;
        let scanned = raft::offload(move || {
            let _permit = permit;
            work()
        });
        scanned.await.map_err(|error| Refused::fault("scan the state", &error))
    }
}

pub(super) fn posture(command: PostureCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Posture(command)))
}

/// Returns the id of the cycle or maintenance window that a request created. A retried request gets the same id.
pub(super) fn new_id(committed: &Committed) -> Reply<u64> {
    match committed.reply {
        CommandReply::Written { version, .. } => Ok(version),
        _ => Err(Refused::failed_precondition("this request id was used for another request")),
    }
}

served! { posture_server::Posture for PostureService }
served! { expiry_server::Expiry for ExpiryService }
served! { pdca_server::Pdca for PdcaService }
served! { maintenance_server::Maintenance for MaintenanceService }
