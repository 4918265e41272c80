//! How a node comes by outside systems that hold credentials.

use node_adapters::{Login, Outside, Place, Webhooks};

/// How a node comes by databases and webhooks: the real ones, or a test's.
pub trait OutsideSystems: Send + Sync {
    /// The system at `place`, asked as its `administrator`. Nothing is opened yet.
    fn connect(&self, place: Place, administrator: Login, webhooks: Webhooks) -> Box<dyn Outside>;
}

/// Those that are reached over the network.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealOutsideSystems;

impl OutsideSystems for RealOutsideSystems {
    fn connect(&self, place: Place, administrator: Login, webhooks: Webhooks) -> Box<dyn Outside> {
        node_adapters::connect(place, administrator, webhooks)
    }
}
