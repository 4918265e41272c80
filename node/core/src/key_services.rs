//! How a node comes by the services that keep seal keys.

use node_kms::{Answer, AwsSettings, Kms};
use std::sync::Arc;

/// How a node comes by key management services: the real ones, or a test's.
pub trait KeyServices: Send + Sync {
    /// The key that the settings name.
    fn connect<'a>(&'a self, settings: &'a AwsSettings) -> Answer<'a, Arc<dyn Kms>>;
}

/// AWS KMS, over the network.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealKeyServices;

impl KeyServices for RealKeyServices {
    #[cfg(feature = "aws-kms")]
    fn connect<'a>(&'a self, settings: &'a AwsSettings) -> Answer<'a, Arc<dyn Kms>> {
        Box::pin(async move { Ok(Arc::new(node_kms::aws::AwsKms::connect(settings).await?) as Arc<dyn Kms>) })
    }

    #[cfg(not(feature = "aws-kms"))]
    fn connect<'a>(&'a self, _: &'a AwsSettings) -> Answer<'a, Arc<dyn Kms>> {
        let why = "this holdfastd was built without AWS KMS, as ops/demo.sh does it: build it with `cargo build --release`";
        Box::pin(std::future::ready(Err(node_kms::KmsError::Settings(why.to_owned()))))
    }
}
