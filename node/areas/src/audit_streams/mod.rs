//! Streams of the audit log to a SIEM, audit retention and snapshot names. The rules are in `node-domain`.
//!
//! | file | job |
//! |---|---|
//! | `target` | parses and encrypts a receiver's address |
//! | `delivery` | the leader's task for each stream, and its cursor |
//! | `receiver`, `file`, `http`, `syslog` | the protocols |
//! | `monitor` | lag, health and metrics |

mod delivery;
mod file;
mod http;
mod metrics;
mod monitor;
mod receiver;
mod retention;
mod service;
mod snapshot_names;
mod syslog;
pub(crate) mod target;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use monitor::Monitor;
use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::audit_retention_server::AuditRetentionServer;
use proto::v1::audit_streams_server::AuditStreamsServer;
use proto::v1::snapshot_names_server::SnapshotNamesServer;
use std::sync::Arc;

pub(crate) struct AuditStreams {
    context: FeatureContext,
    monitor: Arc<Monitor>,
}

impl Feature for AuditStreams {
    fn new(context: &FeatureContext) -> AuditStreams {
        AuditStreams { context: context.clone(), monitor: Arc::default() }
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.context.services;
        routes
            .add_service(gated!(services.gate, AuditStreamsServer::new(service::StreamsService(services.clone()))))
            .add_service(gated!(services.gate, AuditRetentionServer::new(retention::RetentionService(services.clone()))))
            .add_service(gated!(services.gate, SnapshotNamesServer::new(snapshot_names::NamesService(services.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(delivery::supervise(self.context.clone())), Box::pin(self.monitor.clone().run(self.context.clone()))]
    }

    fn indicators(&self, state: &State, _now: Stamp) -> Vec<Indicator> {
        self.monitor.indicator(state).into_iter().chain(monitor::backup_indicator(&self.context.services.archive)).collect()
    }
}
