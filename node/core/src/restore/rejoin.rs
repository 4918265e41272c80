//! Empties a fenced node, so that it can join its successor with the same id, certificates and settings.
//!
//! Raft forbids that within an epoch, because the node would forget its votes. This node has never voted in the successor's epoch, and is
//! pinned to it so that no node of the old one can use it.

use super::attempt;
use super::timeline_start::{DATA_DIRS, OLD_DATA_PREFIX, remove_marker};
use crate::config::Config;
use crate::data_dir::{PINNED_EPOCH, pinned_epoch};
use crate::fencing::{MARKER, check_marker};
use crate::ownership::chown_to_owner;
use serde::Serialize;
use std::io;
use storage::{DataDirLock, Disk};

/// Files that describe the old timeline. Anything else stays: the seal and the settings may be in the data directory too.
const TIMELINE_FILES: [&str; 6] =
    [crate::bootstrap::FILE, attempt::FILE, "came-apart.json", "members.json", "moved.json", "takeover"];
/// The identity file holds the storage key, so both directories need it.
const IDENTITY: &str = "identity.json";

/// A node's details that are available without unsealing it.
#[derive(Serialize)]
pub struct OldNode {
    node: u64,
    zone: String,
    client_address: String,
    peer_address: String,
    data: String,
    is_fenced: bool,
    /// The epoch for which [`set_aside`] has begun, or 0.
    pinned_epoch: u32,
}

impl OldNode {
    /// Describes the node with these settings.
    pub fn from_config(config: &Config) -> OldNode {
        let raft::Member { peer_address, client_address, zone } = config.member();
        let data = &config.node.data;
        OldNode {
            node: config.node.id,
            zone,
            client_address,
            peer_address,
            data: data.display().to_string(),
            is_fenced: check_marker(data).is_err(),
            pinned_epoch: pinned_epoch(data),
        }
    }
}

/// Moves a fenced node's data to `before-epoch-N`. The fence is lifted last, so this can be interrupted and run again.
///
/// # Errors
/// When the node runs, is not fenced, or has already taken part in `epoch`.
pub fn set_aside(config: &Config, disk: &dyn Disk, epoch: u32) -> io::Result<()> {
    let data = &config.node.data;
    if !disk.exists(&data.join(MARKER))? {
        return Err(io::Error::other("this node is not fenced, so its data may still be in use"));
    }
    let lock = DataDirLock::acquire(data).map_err(io::Error::other)?;
    let aside = data.join(format!("{OLD_DATA_PREFIX}{epoch}"));
    if data.join("wal").exists() && aside.join("wal").exists() {
        return Err(io::Error::other(format!("this node has already taken part in epoch {epoch}: replace it under a new id")));
    }
    storage::disk::replace(disk, &data.join(PINNED_EPOCH), epoch.to_string().as_bytes())?;
    disk.create_dir_all(&aside)?;
    for name in [IDENTITY, MARKER] {
        storage::disk::replace(disk, &aside.join(name), &std::fs::read(data.join(name))?)?;
    }
    for name in DATA_DIRS.iter().chain(&TIMELINE_FILES).filter(|name| data.join(name).exists()) {
        disk.rename(&data.join(name), &aside.join(name))?;
        crate::fault::point("rejoin: moved aside");
    }
    disk.sync_dir(&aside)?;
    disk.sync_dir(data)?;
    chown_to_owner(data)?;
    // A fenced process that is still up starts as soon as the marker is gone.
    drop(lock);
    remove_marker(disk, data, MARKER)
}
