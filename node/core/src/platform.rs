//! A node's injectable dependencies: disk, clock, entropy and networks. Only this module and the boot code name the real
//! implementations.

pub mod kms;

use crate::clock::{Clock, SystemClock};
use crate::feature_level;
use crate::network::{PeerNetwork, TcpNetwork};
use crate::rotation_targets::{RealTargetConnector, TargetConnector};
use kms::{KeyServices, RealKeyServices};
use node_domain::members::Build;
use proto_text::normalize_newlines;
use std::path::Path;
use std::sync::Arc;
use storage::{Disk, RealDisk};
use storage_crypto::entropy::{Entropy, OsEntropy};

/// The external dependencies of a node.
#[derive(Clone)]
pub struct Platform {
    /// Stores the log, journal and snapshots.
    pub disk: Arc<dyn Disk>,
    /// Timestamps records while the node is leader.
    pub clock: Arc<dyn Clock>,
    /// Where keys and nonces come from.
    pub entropy: Arc<dyn Entropy>,
    /// The key management services for auto-unseal.
    pub kms: Arc<dyn KeyServices>,
    /// Connects to rotation targets, such as databases and webhooks.
    pub targets: Arc<dyn TargetConnector>,
    /// The network between nodes.
    pub peers: Arc<dyn PeerNetwork>,
    /// Describes what this build supports.
    pub build: Build,
}

impl Platform {
    /// Returns the production implementations.
    #[must_use]
    pub fn real() -> Platform {
        Platform {
            disk: Arc::new(RealDisk),
            clock: Arc::new(SystemClock),
            entropy: Arc::new(OsEntropy),
            kms: Arc::new(RealKeyServices(Arc::new(SystemClock))),
            targets: Arc::new(RealTargetConnector),
            peers: Arc::new(TcpNetwork),
            build: feature_level::build(),
        }
    }
}

/// Why a node did not start. Nothing was changed.
#[derive(Debug, thiserror::Error)]
#[error("{action}: {cause}")]
pub struct BootError {
    /// The step that failed.
    pub action: String,
    /// What went wrong.
    pub cause: String,
    /// The key of the setting at fault, for the ports and certificates that `holdfastd check` has advice on.
    pub setting: Option<&'static str>,
}

impl BootError {
    /// An error that is attributed to no setting.
    #[must_use]
    pub fn new(action: &str, cause: String) -> BootError {
        BootError { action: action.to_owned(), cause, setting: None }
    }

    /// Attributes the error to the setting `key`.
    #[must_use]
    pub fn for_setting(self, key: &'static str) -> BootError {
        BootError { setting: Some(key), ..self }
    }
}

pub fn boot_error<E: std::fmt::Display>(step: impl Into<String>) -> impl FnOnce(E) -> BootError {
    let step = step.into();
    move |cause| BootError { action: step, cause: cause.to_string(), setting: None }
}

/// Reads the file that the setting `key` names. Text is normalized to UTF-8 with Unix line endings; binary content is returned
/// unchanged.
pub fn read_setting_file(key: &str, path: &Path) -> Result<Vec<u8>, BootError> {
    let step = format!("setting {key}: read {}", path.display());
    let bytes = std::fs::read(path).map_err(boot_error(step.as_str()))?;
    match proto_text::decode(&bytes) {
        Ok(text) => Ok(normalize_newlines(&text).into_bytes()),
        // Text in UTF-16 or UTF-32. DER, which begins with a SEQUENCE, may have a zero in its length.
        Err(error) if bytes.first() != Some(&0x30) && bytes.iter().take(4).any(|byte| *byte == 0) => Err(boot_error(step)(error)),
        Err(_) => Ok(bytes),
    }
}
