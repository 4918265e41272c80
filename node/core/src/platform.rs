//! What lies around a node: disk, clock, entropy, networks. Only here, and where a node boots, are the real ones named.

use crate::clock::{Clock, SystemClock};
use crate::feature_level;
use crate::key_services::{KeyServices, RealKeyServices};
use crate::network::{PeerNetwork, TcpNetwork};
use crate::rotation_targets::{RealTargetConnector, TargetConnector};
use node_domain::members::Build;
use proto_text::normalize_newlines;
use std::path::Path;
use std::sync::Arc;
use storage::{Disk, RealDisk};
use storage_crypto::entropy::{Entropy, OsEntropy};

/// What a node finds around itself.
#[derive(Clone)]
pub struct Platform {
    /// Where it keeps its log, journal and snapshots.
    pub disk: Arc<dyn Disk>,
    /// What it stamps records with when it leads.
    pub clock: Arc<dyn Clock>,
    /// Where keys and nonces come from.
    pub entropy: Arc<dyn Entropy>,
    /// Who keeps seal keys, where a service does.
    pub kms: Arc<dyn KeyServices>,
    /// How it reaches the databases and webhooks whose credentials it changes.
    pub targets: Arc<dyn TargetConnector>,
    /// How it reaches other nodes, and they reach it.
    pub peers: Arc<dyn PeerNetwork>,
    /// What it understands.
    pub build: Build,
}

impl Platform {
    /// The machine's own.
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
    /// What was being tried.
    pub action: String,
    /// What went wrong.
    pub cause: String,
}

pub fn boot_error<E: std::fmt::Display>(step: impl Into<String>) -> impl FnOnce(E) -> BootError {
    let step = step.into();
    move |cause| BootError { action: step, cause: cause.to_string() }
}

/// Reads a file that a setting names. A certificate or a key is text, however it was saved; what is no text stays as it is.
pub fn read_setting_file(key: &str, path: &Path) -> Result<Vec<u8>, BootError> {
    let bytes = std::fs::read(path).map_err(boot_error(format!("setting {key}: read {}", path.display())))?;
    Ok(proto_text::decode(&bytes).map_or(bytes, |text| normalize_newlines(&text).into_bytes()))
}
