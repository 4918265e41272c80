//! Runs the conformance suite against the in-memory KMS.

use std::sync::Arc;

use node_kms::memory::{KmsMode, MemoryKms};
use storage_crypto::OsEntropy;

use crate::conformance::{Fixture, run_all};

fn service(mode: KmsMode) -> MemoryKms {
    let service = MemoryKms::new("alias/test", Arc::new(OsEntropy));
    service.set_mode(mode);
    service
}

#[tokio::test]
async fn the_in_memory_kms_conforms() {
    let kms = service(KmsMode::Available);
    let fixture = Fixture {
        kms: &kms,
        second_client: &kms,
        other_key: &service(KmsMode::Available),
        has_unique_versions: false,
        disabled: Some(&service(KmsMode::Disabled)),
        unknown: &service(KmsMode::Deleted),
        unreachable: &service(KmsMode::Unreachable),
    };
    run_all(&fixture).await;
}
