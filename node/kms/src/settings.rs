//! Where a key is, and how long a node waits for the service.

use std::path::PathBuf;
use std::time::Duration;

use storage_crypto::KmsReference;

/// Where the key is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AwsSettings {
    /// Id, ARN or alias of the service's key.
    pub key_id: String,
    /// The region, where the environment does not say it.
    pub region: Option<String>,
    /// Another address than the region's own.
    pub endpoint: Option<String>,
    /// How long anything may take.
    pub timeouts: Timeouts,
}

/// How a node reaches Azure or Google. It comes from the node's own settings, never from the seal file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CloudAccess {
    /// Another address than the public cloud's.
    pub endpoint: Option<String>,
    /// A credential in JSON, as a store of that cloud takes it. Default: the identity of the machine or pod.
    pub credential_file: Option<PathBuf>,
}

/// How long a request may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// One try, answer included.
    pub attempt: Duration,
    /// All tries together, credentials included.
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
