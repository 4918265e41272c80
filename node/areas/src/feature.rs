//! The `Feature` trait, and the context that the node passes to each feature.

use axum::Router;
use axum::http::HeaderMap;
use futures::future::BoxFuture;
use node_core::backups::BackupManager;
use node_core::clock::Clock;
use node_core::config::{BackupConfig, CheckpointsConfig, LimitsConfig, UiConfig};
use node_core::seal::SealManager;
use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::{Health, Indicator};
use node_services::prometheus::Metric;
use node_services::request::ServiceContext;
use node_services::request::grpc::Routes;
use raft::Replica;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use storage_crypto::signing::Signer;

/// Runs on every node and is dropped when the node stops. Work for the leader alone uses `run_periodically`.
pub type BackgroundTask = BoxFuture<'static, ()>;

/// The parts of an unsealed node that a feature works with.
#[derive(Clone)]
pub struct FeatureContext {
    /// Authenticates calls and submits their commands.
    pub services: Arc<ServiceContext>,
    /// The Raft replica, used to check whether this node is the leader.
    pub replica: Replica,
    /// The node's clock, which tests and simulations replace.
    pub clock: Arc<dyn Clock>,
    /// When checkpoints of the journal are signed, and where they are published.
    pub checkpoints: CheckpointsConfig,
    /// This node's key for signing checkpoints.
    pub checkpoint_signer: Arc<Signer>,
    /// The external witnesses that cosign checkpoints.
    pub witnesses: Arc<[proto_proof::Witness]>,
    /// The settings of the web UI.
    pub ui: UiConfig,
    /// The node's limits.
    pub limits: LimitsConfig,
}

/// The node components that are created after the features. References are weak to avoid cycles: `Health` itself refers to the
/// features.
#[derive(Clone)]
pub struct NodeParts {
    /// This node's health.
    pub health: Weak<Health>,
    /// Saves snapshots to `backup.to`.
    pub snapshots: Weak<BackupManager>,
    /// The settings of snapshots.
    pub backup: BackupConfig,
    /// The directory of `seal.json`.
    pub seal_directory: PathBuf,
    /// This node's seal.
    pub seal: Weak<SealManager>,
}

/// One feature of the server. It owns its runtime state, and implements only the methods that it needs.
pub(crate) trait Feature: Send + Sync + 'static {
    /// Creates the feature when the node has been unsealed.
    fn new(context: &FeatureContext) -> Self
    where
        Self: Sized;

    /// Receives the node components that did not exist yet when the feature was created.
    fn attach(&self, _parts: &NodeParts) {}

    /// The metrics that it records. They are registered when the process starts.
    fn metrics() -> &'static [Metric]
    where
        Self: Sized,
    {
        &[]
    }

    /// Adds its gRPC services. The REST API is generated from them.
    fn grpc_routes(&self, routes: Routes) -> Routes {
        routes
    }

    /// Plain HTTP routes that are not API operations, such as static files.
    fn http_routes(&self) -> Router {
        Router::new()
    }

    /// Converts a feature-specific credential, such as a cookie, into an `Authorization` header. This is called for every
    /// request.
    fn authenticate(&self, _headers: &mut HeaderMap) {}

    /// Its background tasks. This is called once.
    fn tasks(&self) -> Vec<BackgroundTask> {
        Vec::new()
    }

    /// Its health indicators. This is called up to four times a second, and unauthenticated clients see the result.
    fn indicators(&self, _state: &State, _now: Stamp) -> Vec<Indicator> {
        Vec::new()
    }
}
