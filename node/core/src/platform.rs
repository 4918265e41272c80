//! What lies around a node: disk, clock, entropy, networks. Only here, and where a node boots, are the real ones named.

use crate::clock::{Clock, SystemClock};
use crate::feature_level;
use crate::key_services::{KeyServices, RealKeyServices};
use crate::network::{PeerNetwork, TcpNetwork};
use crate::rotation_targets::{OutsideSystems, RealOutsideSystems};
use node_domain::members::Build;
use proto_text::with_unix_line_ends;
use std::path::Path;
use std::sync::Arc;
use storage::{Disk, RealDisk};
use storage_crypto::entropy::{Entropy, OsEntropy};

/// What a node finds around itself.
#[derive(Clone)]
pub struct Ambient {
    /// Where it keeps its log, journal and snapshots.
    pub disk: Arc<dyn Disk>,
    /// What it stamps records with when it leads.
    pub clock: Arc<dyn Clock>,
    /// Where keys and nonces come from.
    pub entropy: Arc<dyn Entropy>,
    /// Who keeps seal keys, where a service does.
    pub kms: Arc<dyn KeyServices>,
    /// How it reaches the databases and webhooks whose credentials it changes.
    pub outside: Arc<dyn OutsideSystems>,
    /// How it reaches other nodes, and they reach it.
    pub peers: Arc<dyn PeerNetwork>,
    /// What it understands.
    pub build: Build,
}

impl Ambient {
    /// The machine's own.
    #[must_use]
    pub fn real() -> Ambient {
        Ambient {
            disk: Arc::new(RealDisk),
            clock: Arc::new(SystemClock),
            entropy: Arc::new(OsEntropy),
            kms: Arc::new(RealKeyServices(Arc::new(SystemClock))),
            outside: Arc::new(RealOutsideSystems),
            peers: Arc::new(TcpNetwork),
            build: feature_level::build(),
        }
    }
}

/// Why a node did not start. Nothing was changed.
#[derive(Debug, thiserror::Error)]
#[error("{doing}: {cause}")]
pub struct BootError {
    /// What was being tried.
    pub doing: String,
    /// What went wrong.
    pub cause: String,
}

pub fn failed<E: std::fmt::Display>(doing: impl Into<String>) -> impl FnOnce(E) -> BootError {
    let doing = doing.into();
    move |cause| BootError { doing, cause: cause.to_string() }
}

/// Reads a file that a setting names. A certificate or a key is text, however it was saved; what is no text stays as it is.
pub fn read(key: &str, path: &Path) -> Result<Vec<u8>, BootError> {
    let bytes = std::fs::read(path).map_err(failed(format!("setting {key}: read {}", path.display())))?;
    Ok(proto_text::decode(&bytes).map_or(bytes, |text| with_unix_line_ends(&text).into_bytes()))
}
