//! Bootstrapping a cluster records the seal that protects the root key, and stores the system key.

use super::super::world::bootstrap_spec;
use super::super::*;
use super::wrapped;
use node_domain::command::BootstrapSpec;
use node_domain::keys::{BootstrapKeys, SealMetadata};

#[test]
fn bootstrap_stores_the_system_key_and_the_seal_metadata() {
    let seal = SealMetadata { kind: "shamir".into(), shares: 5, threshold: 3, set: "0011".into(), generation: 1 };
    let keys = Some(BootstrapKeys { system_key: wrapped("system"), seal: seal.clone() });
    let spec = BootstrapSpec { keys, ..bootstrap_spec(["production"], [0; 32]) };
    let outcome = uninitialized_world().when("nobody", initialize(spec)).then_records([
        "cluster.found - - done",
        "seal.init - shamir v1 done",
        "key.rotate-system - - v1 done",
        "environment.create production - done",
        "token.create - root done",
        "level.raised - features v20 done",
    ]);
    assert_eq!(outcome.world.state.keys().seal(), Some(&seal));
    assert_eq!(outcome.world.state.keys().system().map(|(version, _)| version).collect::<Vec<_>>(), [1]);
}
