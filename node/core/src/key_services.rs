//! How a node comes by the services that keep seal keys.

use crate::clock::Clock;
use node_adapters::{http_client, stores::StoreContext};
use node_kms::{AwsSettings, Kms, KmsFuture};
use std::sync::Arc;

/// How a node comes by key management services: the real ones, or a test's.
pub trait KeyServices: Send + Sync {
    /// The key that the settings name.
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
