//! Creates clients for rotation targets: the external systems that hold credentials.

use node_adapters::{Endpoint, HttpContext, Login, RotationTarget};

/// Creates clients for databases and webhooks: real ones, or fakes in tests.
pub trait TargetConnector: Send + Sync {
    /// Returns a client for the system at `endpoint` that logs in as `administrator`. It does not connect yet.
    fn connect(&self, endpoint: Endpoint, administrator: Login, webhooks: HttpContext) -> Box<dyn RotationTarget>;
}

/// Connects to real systems, over the network.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealTargetConnector;

impl TargetConnector for RealTargetConnector {
    fn connect(&self, endpoint: Endpoint, administrator: Login, webhooks: HttpContext) -> Box<dyn RotationTarget> {
        node_adapters::connect(endpoint, administrator, webhooks)
    }
}
