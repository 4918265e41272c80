//! How a node comes by outside systems that hold credentials.

use node_adapters::{Endpoint, HttpContext, Login, RotationTarget};

/// How a node comes by databases and webhooks: the real ones, or a test's.
pub trait TargetConnector: Send + Sync {
    /// The system at `place`, asked as its `administrator`. Nothing is opened yet.
    fn connect(&self, endpoint: Endpoint, administrator: Login, webhooks: HttpContext) -> Box<dyn RotationTarget>;
}

/// Those that are reached over the network.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealTargetConnector;

impl TargetConnector for RealTargetConnector {
    fn connect(&self, endpoint: Endpoint, administrator: Login, webhooks: HttpContext) -> Box<dyn RotationTarget> {
        node_adapters::connect(endpoint, administrator, webhooks)
    }
}
