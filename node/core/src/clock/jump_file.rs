//! Keeps the recent jumps of the clock across restarts. The file exists only on a node that has seen one.

use super::agreed::AgreedClock;
use super::jumps::Jumps;
use node_domain::ids::ClockTime;
use proto_record::leaf::Leaf;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;
use storage::disk::{read_all, replace};
use storage::journal::Journal;
use tokio::time::Instant;

const FILE: &str = "clock-jumps.json";
const BYTES_MAX: u64 = 64 << 10;
const CHECK: Duration = Duration::from_secs(1);
/// Less than the smallest jump, so that a quick restart is not taken for one.
const REFRESH: Duration = Duration::from_secs(300);

/// The file in a node's data directory.
#[derive(Clone)]
pub struct JumpFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
}

impl JumpFile {
    pub fn new(disk: &Arc<dyn Disk>, data: &Path) -> JumpFile {
        JumpFile { disk: disk.clone(), path: data.join(FILE) }
    }

    /// Tells `clock` what time it was when this node last ran: according to the file, or else to the newest audit record. Blocks.
    pub fn load(&self, clock: &AgreedClock, journal: &Journal) {
        let newest_record = || {
            let records = journal.read(journal.head().next_seq.checked_sub(1)?, 1, 0).ok()?;
            let stamp_us = Leaf::decode(&records.first()?.leaf).ok()?.stamp_us;
            Some(Jumps::since(ClockTime(stamp_us)))
        };
        match self.read() {
            Ok(jumps) => clock.resume(jumps),
            Err(error) => {
                if error.kind() != io::ErrorKind::NotFound {
                    tracing::warn!(%error, file = FILE, "the record of recent clock jumps is unreadable and was ignored");
                }
                if let Some(jumps) = newest_record() {
                    clock.resume(jumps);
                }
            }
        }
    }

    /// Keeps the file up to date for as long as the node runs.
    pub async fn maintain(self, clock: Arc<AgreedClock>) {
        let mut saved_us = 0;
        let mut saved_at = Instant::now();
        loop {
            tokio::time::sleep(CHECK).await;
            let jumps = clock.jumps();
            if jumps.pending_us() == saved_us && saved_at.elapsed() < REFRESH {
                continue;
            }
            if jumps.pending_us() > saved_us {
                let skipped = proto_time::duration::approximate(jumps.pending_us() / 1000);
                tracing::info!(%skipped, "the clock jumped ahead or this node was down; retention ignores that time for a week");
            }
            saved_us = jumps.pending_us();
            saved_at = Instant::now();
            let file = self.clone();
            if let Ok(Err(error)) = raft::offload(move || file.write(&jumps)).await {
                tracing::warn!(%error, file = FILE, "recent clock jumps could not be saved");
            }
        }
    }

    fn read(&self) -> io::Result<Jumps> {
        let bytes = read_all(&*self.disk.open(&self.path)?, BYTES_MAX)?;
        Ok(serde_json::from_slice(&bytes)?)
    }

    fn write(&self, jumps: &Jumps) -> io::Result<()> {
        if jumps.pending_us() == 0 && !self.disk.exists(&self.path)? {
            return Ok(());
        }
        replace(&*self.disk, &self.path, &serde_json::to_vec(jumps)?)
    }
}
