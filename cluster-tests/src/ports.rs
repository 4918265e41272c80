//! Free ports on loopback.

use node::kit::NodePlan;

/// Plans `count` nodes on free loopback ports, each in its own zone. A process never gets the same port twice.
#[must_use]
pub fn plans(count: u64) -> Vec<NodePlan> {
    let address = || format!("127.0.0.1:{}", free());
    (1..=count).map(|id| NodePlan { id, zone: chaos_rig::kit::zone(id), client: address(), peer: address() }).collect()
}

/// A free loopback port for one server.
///
/// # Panics
/// When there is none.
#[must_use]
pub fn free() -> u16 {
    chaos_rig::ports::free().expect("loopback has a free port")
}
