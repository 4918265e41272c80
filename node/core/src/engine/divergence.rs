//! Marks a node whose state has diverged from the other members'.

use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use storage::Disk;
use storage::disk::{read_all, replace};

const FILE: &str = "came-apart.json";
const BYTES_MAX: u64 = 1 << 16;
/// How often a diverged node may copy another member's state. If it diverges once more, it stays out of the cluster.
const ATTEMPTS_MAX: u32 = 3;

/// The contents of the divergence marker file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DivergenceMarker {
    pub why: String,
    /// The log index at which the divergence was detected. A replacement state must include it.
    pub index: u64,
    /// How often the state has diverged since it last passed a consistency check.
    pub(crate) times: u32,
}

impl DivergenceMarker {
    /// Reads the marker from a node's data directory, if there is one.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn read(disk: &dyn Disk, data: &Path) -> io::Result<Option<DivergenceMarker>> {
        let path = data.join(FILE);
        if !disk.exists(&path)? {
            return Ok(None);
        }
        let bytes = read_all(&*disk.open(&path)?, BYTES_MAX)?;
        // A corrupt marker still marks the node as diverged.
        let fallback = |_| DivergenceMarker {
            why: "the marker file of an earlier consistency check cannot be read".to_owned(),
            index: 0,
            times: 1,
        };
        Ok(Some(serde_json::from_slice(&bytes).unwrap_or_else(fallback)))
    }

    /// Writes the marker and increments its count.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn mark(disk: &dyn Disk, data: &Path, index: u64, why: &str) -> io::Result<()> {
        let before = DivergenceMarker::read(disk, data)?.map_or(0, |before| before.times);
        let mark = DivergenceMarker { why: why.to_owned(), index, times: before + 1 };
        replace(disk, &data.join(FILE), &serde_json::to_vec_pretty(&mark)?)
    }

    /// Removes the marker.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn clear(disk: &dyn Disk, data: &Path) -> io::Result<()> {
        disk.remove(&data.join(FILE))?;
        disk.sync_dir(data)
    }

    /// Checks that the node may copy another member's state again.
    ///
    /// # Errors
    /// If all attempts are used up.
    pub(crate) fn check_attempts(&self) -> Result<(), String> {
        if self.times <= ATTEMPTS_MAX {
            return Ok(());
        }
        let why = &self.why;
        Err(format!(
            "{why}; this node copied another member's state {ATTEMPTS_MAX} times and diverged again: keep the directory, check that \
             all nodes run the same version, and add a node with an empty directory and a new node id (holdfast cluster \
             add-learner)"
        ))
    }

    pub(crate) fn is_last_attempt(&self) -> bool {
        self.times >= ATTEMPTS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::MemoryDisk;

    fn place() -> (MemoryDisk, &'static Path) {
        let disk = MemoryDisk::new();
        let data = Path::new("/d");
        disk.create_dir_all(data).unwrap();
        (disk, data)
    }

    #[test]
    fn a_node_that_comes_apart_again_and_again_stays_out() {
        let (disk, data) = place();
        for time in 1..=ATTEMPTS_MAX {
            DivergenceMarker::mark(&disk, data, 7, "apart").unwrap();
            let mark = DivergenceMarker::read(&disk, data).unwrap().unwrap();
            mark.check_attempts().unwrap();
            assert_eq!((mark.times, mark.is_last_attempt()), (time, time == ATTEMPTS_MAX));
        }
        DivergenceMarker::mark(&disk, data, 9, "apart").unwrap();
        let refusal = DivergenceMarker::read(&disk, data).unwrap().unwrap().check_attempts().unwrap_err();
        assert!(refusal.contains("diverged again"), "{refusal}");
        DivergenceMarker::clear(&disk, data).unwrap();
        assert_eq!(DivergenceMarker::read(&disk, data).unwrap(), None);
    }

    #[test]
    fn a_mark_that_does_not_read_is_one() {
        let (disk, data) = place();
        disk.create_new(&data.join(FILE)).unwrap().write_all_at(b"{", 0).unwrap();
        let mark = DivergenceMarker::read(&disk, data).unwrap().unwrap();
        assert!(mark.why.contains("cannot be read"));
    }
}
