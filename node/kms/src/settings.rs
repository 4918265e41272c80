//! KMS connection settings and timeouts.

use std::path::PathBuf;
use std::time::Duration;

use storage_crypto::KmsReference;

/// Settings for an AWS KMS key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AwsSettings {
    /// Id, ARN or alias of the service's key.
    pub key_id: String,
    /// The region. `None` takes it from the environment.
    pub region: Option<String>,
    /// Overrides the regional endpoint.
    pub endpoint: Option<String>,
    /// Request timeouts.
    pub timeouts: Timeouts,
}

/// How a node reaches Azure or Google. It comes from the node's own settings, never from the seal file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CloudAccess {
    /// Overrides the public cloud's endpoint.
    pub endpoint: Option<String>,
    /// A credential in JSON, as a store of that cloud takes it. Default: the identity of the machine or pod.
    pub credential_file: Option<PathBuf>,
}

/// Timeouts for a KMS request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// For one attempt, including the response.
    pub attempt: Duration,
    /// For all attempts together, including fetching credentials.
    pub operation: Duration,
}

impl Default for Timeouts {
    fn default() -> Timeouts {
        Timeouts { attempt: Duration::from_secs(5), operation: Duration::from_secs(20) }
    }
}

impl From<&KmsReference> for AwsSettings {
    fn from(reference: &KmsReference) -> AwsSettings {
        let KmsReference { key_id, region, endpoint, .. } = reference;
        AwsSettings { key_id: key_id.clone(), region: region.clone(), endpoint: endpoint.clone(), timeouts: Timeouts::default() }
    }
}
