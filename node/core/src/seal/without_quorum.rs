//! A node that is sealed while no quorum can record it: it forgets its keys all the same, and says so when it is unsealed again.
//!
//! Whoever seals every node takes the quorum away before the last one; whoever seals in an emergency may have none to begin with. A
//! record that has to wait is better than keys that stay: the note beside the data says by which token and when, and nothing else.

use crate::engine::Engine;
use crate::seal::rotation::submit;
use node_domain::ids::{Accessor, Stamp};
use node_domain::keys::KeysSystemCommand;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use storage::disk::Disk;

/// The note's name, beside a node's data.
const NOTE: &str = "sealed-alone.json";

/// By which token the node was sealed, and when by its own clock, in milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnrecordedSeal {
    accessor: String,
    at_ms: u64,
}

impl UnrecordedSeal {
    pub fn new(accessor: Accessor, now: Stamp) -> UnrecordedSeal {
        UnrecordedSeal { accessor: accessor.to_string(), at_ms: now.as_ms() }
    }

    /// Durable when it returns.
    pub fn write(&self, disk: &dyn Disk, data: &Path) -> std::io::Result<()> {
        storage::disk::replace(disk, &note_path(data), &serde_json::to_vec(self)?)
    }
}

fn note_path(data: &Path) -> PathBuf {
    data.join(NOTE)
}

/// Tells the journal of a sealing that it does not know of, where there was one.
///
/// # Errors
/// When the journal cannot be told now: try again.
pub async fn record_pending(engine: &Engine, data: &Path) -> Result<(), String> {
    let path = note_path(data);
    let note = match std::fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(format!("read {}: {error}", path.display())),
    };
    let parsed = serde_json::from_slice::<UnrecordedSeal>(&note).ok();
    let parsed = parsed.and_then(|note| Some((Accessor::parse(&note.accessor).ok()?, note.at_ms)));
    // A note that says nothing is no reason to say nothing: the node was sealed, by whom and when is not known.
    let (accessor, at_ms) = parsed.unwrap_or((Accessor([0; 12]), 0));
    let command = KeysSystemCommand::NodeSealedAlone { node: engine.node_id, accessor, at_ms };
    let result = submit(engine, "seal", command).await.map_err(|refused| refused.to_string())?;
    result.map_err(|rejection| rejection.to_string())?;
    // Told twice is better than not at all: the note goes when its record has committed.
    std::fs::remove_file(&path).map_err(|error| format!("remove {}: {error}", path.display()))
}
