//! Keeps the members' addresses in a separate file, so that a node with unreadable snapshots and log can still find its peers.
//!
//! The addresses are only hints: a peer must still present the member's certificate.

use raft::{Member, Replica};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;
use storage::disk::{read_all, replace};

const FILE: &str = "members.json";
const FORMAT: u64 = 1;
/// The maximum file size.
const BYTES_MAX: u64 = 1 << 20;
/// How often membership is checked for changes.
const PERIOD: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
struct AddressBook {
    format: u64,
    members: BTreeMap<u64, Member>,
}

/// Reads the saved members.
///
/// # Errors
/// If the file is missing or invalid.
pub fn read(disk: &dyn Disk, data: &Path) -> io::Result<BTreeMap<u64, Member>> {
    let bytes = read_all(&*disk.open(&data.join(FILE))?, BYTES_MAX)?;
    let book: AddressBook = serde_json::from_slice(&bytes)?;
    if book.format == FORMAT { Ok(book.members) } else { Err(io::Error::other("unknown file format")) }
}

pub(crate) fn write(disk: &dyn Disk, data: &Path, members: BTreeMap<u64, Member>) -> io::Result<()> {
    replace(disk, &data.join(FILE), &serde_json::to_vec_pretty(&AddressBook { format: FORMAT, members })?)
}

/// Saves the members whenever they change. Never returns.
pub async fn save_changes(disk: Arc<dyn Disk>, data: PathBuf, replica: Replica) {
    let mut written = read(&*disk, &data).unwrap_or_default();
    loop {
        let members: BTreeMap<u64, Member> = replica.members().into_iter().map(|(id, state)| (id, state.member)).collect();
        if !members.is_empty() && members != written {
            let disk = disk.clone();
            let data = data.clone();
            let new = members.clone();
            let replaced = raft::offload(move || write(&*disk, &data, new));
            match replaced.await.map_err(io::Error::other).and_then(|replaced| replaced) {
                Ok(()) => written = members,
                Err(error) => tracing::warn!(%error, "the addresses of the members could not be saved"),
            }
        }
        tokio::time::sleep(PERIOD).await;
    }
}
