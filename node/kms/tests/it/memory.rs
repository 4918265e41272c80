//! The service in memory keeps what every service promises.

use std::sync::Arc;

use node_kms::memory::{KmsMode, MemoryKms};
use storage_crypto::OsEntropy;

use crate::conformance::{World, holds};

fn service(mood: KmsMode) -> MemoryKms {
    let service = MemoryKms::new("alias/test", Arc::new(OsEntropy));
    service.set_mode(mood);
    service
}

#[tokio::test]
async fn the_in_memory_kms_conforms() {
    let kms = service(KmsMode::Available);
    let world = World {
        kms: &kms,
        again: &kms,
        other_key: &service(KmsMode::Available),
        has_unique_versions: false,
        disabled: Some(&service(KmsMode::Disabled)),
        unknown: &service(KmsMode::Deleted),
        unreachable: &service(KmsMode::Unreachable),
    };
    holds(&world).await;
}
