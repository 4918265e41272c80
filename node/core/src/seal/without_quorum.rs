//! Seals a node while no quorum can record that: it drops its keys anyway, and records the event once it is unsealed again.
//!
//! Sealing every node loses the quorum before the last one, and in an emergency there may be none to begin with. A late record is
//! better than keys that stay in memory. A note in the data directory holds only the token's accessor and the time.

use crate::engine::Engine;
use crate::seal::rotation::submit;
use node_domain::ids::{Accessor, Stamp};
use node_domain::keys::KeysSystemCommand;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use storage::disk::Disk;

/// The note's file name, in the data directory.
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

    /// Writes the note durably.
    pub fn write(&self, disk: &dyn Disk, data: &Path) -> std::io::Result<()> {
        storage::disk::replace(disk, &note_path(data), &serde_json::to_vec(self)?)
    }
}

fn note_path(data: &Path) -> PathBuf {
    data.join(NOTE)
}

/// Records a pending seal event in the journal, if there is one.
///
/// # Errors
/// If the note cannot be read, recorded or removed. The caller should retry.
pub async fn record_pending(engine: &Engine, data: &Path) -> Result<(), String> {
    let path = note_path(data);
    let note = match std::fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(format!("read {}: {error}", path.display())),
    };
    let parsed = serde_json::from_slice::<UnrecordedSeal>(&note).ok();
    let parsed = parsed.and_then(|note| Some((Accessor::parse(&note.accessor).ok()?, note.at_ms)));
    // A corrupt note is still recorded, with an unknown token and time.
    let (accessor, at_ms) = parsed.unwrap_or((Accessor([0; 12]), 0));
    let command = KeysSystemCommand::NodeSealedAlone { node: engine.node_id, accessor, at_ms };
    let result = submit(engine, "seal", command).await.map_err(|refused| refused.to_string())?;
    result.map_err(|rejection| rejection.to_string())?;
    // Remove the note only after its record has committed: a duplicate is better than a missing record.
    std::fs::remove_file(&path).map_err(|error| format!("remove {}: {error}", path.display()))
}
