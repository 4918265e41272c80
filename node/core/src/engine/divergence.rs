//! The mark beside a state that is not to be believed, because it had come apart from the others'.

use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use storage::Disk;
use storage::disk::{read_all, replace};

const FILE: &str = "came-apart.json";
const BYTES_MAX: u64 = 1 << 16;
/// How often a node takes another member's state; when it comes apart once more, it stays out.
const ATTEMPTS_MAX: u32 = 3;

/// What is known of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DivergenceMarker {
    pub why: String,
    /// The entry of the log at which it was noticed: a state that is taken instead reaches it.
    pub index: u64,
    /// How often the state has come apart since it was last found to agree.
    pub(crate) times: u32,
}

impl DivergenceMarker {
    /// The mark in a node's directory, if there is one.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn read(disk: &dyn Disk, data: &Path) -> io::Result<Option<DivergenceMarker>> {
        let path = data.join(FILE);
        if !disk.exists(&path)? {
            return Ok(None);
        }
        let bytes = read_all(&*disk.open(&path)?, BYTES_MAX)?;
        // A mark that does not read is a mark all the same.
        let fallback = |_| DivergenceMarker {
            why: "the marker file of an earlier consistency check cannot be read".to_owned(),
            index: 0,
            times: 1,
        };
        Ok(Some(serde_json::from_slice(&bytes).unwrap_or_else(fallback)))
    }

    /// Marks the directory, once more.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn mark(disk: &dyn Disk, data: &Path, index: u64, why: &str) -> io::Result<()> {
        let before = DivergenceMarker::read(disk, data)?.map_or(0, |before| before.times);
        let mark = DivergenceMarker { why: why.to_owned(), index, times: before + 1 };
        replace(disk, &data.join(FILE), &serde_json::to_vec_pretty(&mark)?)
    }

    /// Takes the mark away.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn clear(disk: &dyn Disk, data: &Path) -> io::Result<()> {
        disk.remove(&data.join(FILE))?;
        disk.sync_dir(data)
    }

    /// Whether another state may be taken once more.
    ///
    /// # Errors
    /// In words, when that was done often enough.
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

    /// Whether this is the last time.
    pub(crate) fn is_last_attempt(&self) -> bool {
        self.times >= ATTEMPTS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::MemoryDisk;

    fn place() -> (MemoryDisk, &'static Path) {
        let (disk, data) = (MemoryDisk::new(), Path::new("/d"));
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
