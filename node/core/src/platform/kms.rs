//! Connects to the key management services (KMS) that protect seal keys.

use crate::clock::Clock;
use node_adapters::{http_client, stores::StoreContext};
use node_kms::{AwsSettings, Kms, KmsFuture};
use std::sync::Arc;

/// Creates KMS clients: real ones, or fakes in tests.
pub trait KeyServices: Send + Sync {
    /// Connects to the KMS key that `settings` name.
    fn connect<'a>(&'a self, settings: &'a AwsSettings) -> KmsFuture<'a, Arc<dyn Kms>>;
}

/// AWS KMS, over the network.
pub struct RealKeyServices(pub Arc<dyn Clock>);

impl KeyServices for RealKeyServices {
    fn connect<'a>(&'a self, settings: &'a AwsSettings) -> KmsFuture<'a, Arc<dyn Kms>> {
        let clock = self.0.clone();
        let context = StoreContext::new(http_client::builder(), Arc::new(move || clock.now().as_ms()));
        Box::pin(async move { Ok(Arc::new(node_kms::aws::AwsKms::connect(settings, context).await?) as Arc<dyn Kms>) })
    }
}
