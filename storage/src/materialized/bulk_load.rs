//! Bulk-loads empty databases: accepts rows in any order and writes them in sled key order.
//!
//! sled rewrites a page for every few rows added to it. Measured with 600,000 rows of 200 bytes: 9.8 s of CPU when sorted 60,000
//! at a time, 4.0 s when fully sorted, and 2.2 s when also inserted one by one, since batches lose the order.
//!
//! This is an external merge sort. Rows are encrypted and buffered, spilled as sorted runs to anonymous files beside the
//! databases, and merged at the end. Memory is bounded, but the rows temporarily take their disk space twice. Two threads each
//! sort half of the key space.
//!
//! A row's key in sled is a keyed hash, so rows arrive in random order. Batches in that order took 18.3 s. The sort buffers 32
//! MiB, plus 64 KiB of read-ahead per 16 MiB.

mod sorter;

use super::{Database, MaterializedError};
use crate::keyspace::SledKey;
use crate::work_queue::WorkQueue;
use crate::workers;
use sorter::Sorter;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;

/// Memory budget for buffered rows.
const BUFFER_BYTES: usize = 32 << 20;
/// Number of threads that encrypt and sort.
const SORTERS: usize = 2;
/// The size of a batch sent to a sorter, and how many batches may be queued.
const BATCH_BYTES: usize = 64 << 10;
const QUEUED_BATCHES: usize = 4;

/// Loads rows into empty databases. Writes none if dropped before [`finish`](BulkLoader::finish).
pub struct BulkLoader {
    directory: PathBuf,
    /// Indexed by the first bit of the hashed key.
    partitions: [Partition; SORTERS],
}

/// A row that is not encrypted yet.
struct Row {
    database: Arc<Database>,
    sled_key: SledKey,
    key: Vec<u8>,
    value: Vec<u8>,
}

/// Half of the key space: its current batch and its sorter.
struct Partition {
    batch: Vec<Row>,
    batch_bytes: usize,
    sorter: WorkQueue<Vec<Row>, Sorter, MaterializedError>,
}

impl BulkLoader {
    /// Starts a load that spills to temporary files in `directory`.
    ///
    /// # Errors
    /// If a thread cannot be spawned.
    pub fn new(directory: &Path) -> Result<BulkLoader, MaterializedError> {
        BulkLoader::with_buffer(directory, BUFFER_BYTES)
    }

    fn with_buffer(directory: &Path, buffer_bytes: usize) -> Result<BulkLoader, MaterializedError> {
        let partition = || {
            let sorter = Sorter::new(directory, buffer_bytes / SORTERS);
            let sorter = WorkQueue::start("filling", QUEUED_BATCHES, sorter, Sorter::push_all);
            sorter.map(|sorter| Partition { batch: Vec::new(), batch_bytes: 0, sorter })
        };
        let [first, second] =
            [partition(), partition()].map(|partition| partition.map_err(|source| spawn_error(directory, source)));
        Ok(BulkLoader { directory: directory.to_owned(), partitions: [first?, second?] })
    }

    /// Adds a row for `database`. For duplicate keys, the last one wins.
    ///
    /// # Errors
    /// If spilling to disk fails.
    pub fn push(&mut self, database: &Arc<Database>, key: Vec<u8>, value: Vec<u8>) -> Result<(), MaterializedError> {
        let sled_key = database.keyspace.sled_key(&key);
        let partition = &mut self.partitions[usize::from(sled_key[1] >> 7)];
        partition.batch_bytes += key.len() + value.len();
        partition.batch.push(Row { database: database.clone(), sled_key, key, value });
        if partition.batch_bytes < BATCH_BYTES {
            return Ok(());
        }
        partition.send_batch().map_err(|error| sorter_error(error, &self.directory))
    }

    /// Writes all rows but not the markers: the caller sets those to declare the databases complete. Not durable before
    /// [`Database::make_durable`].
    ///
    /// # Errors
    /// If a database or the disk fails. Some rows may have been written.
    pub fn finish(mut self) -> Result<(), MaterializedError> {
        let mut sorters = Vec::with_capacity(SORTERS);
        for partition in &mut self.partitions {
            let sorter = partition.send_batch().and_then(|()| partition.sorter.finish());
            sorters.push(sorter.map_err(|error| sorter_error(error, &self.directory))?);
        }
        if workers::are_simulated() {
            return sorters.into_iter().try_for_each(Sorter::finish);
        }
        let directory = &self.directory;
        thread::scope(|scope| {
            let write =
                |sorter: Sorter| thread::Builder::new().name("filling".to_owned()).spawn_scoped(scope, || sorter.finish());
            let spawned =
                sorters.into_iter().map(write).collect::<Result<Vec<_>, _>>().map_err(|source| spawn_error(directory, source))?;
            let mut written =
                spawned.into_iter().map(|spawned| spawned.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            written.try_for_each(|written| written)
        })
    }
}

impl Partition {
    fn send_batch(&mut self) -> Result<(), Option<MaterializedError>> {
        self.batch_bytes = 0;
        self.sorter.submit(std::mem::take(&mut self.batch))
    }
}

fn spawn_error(directory: &Path, source: io::Error) -> MaterializedError {
    MaterializedError::Io { action: "starting a thread for", path: directory.to_owned(), source }
}

fn sorter_error(error: Option<MaterializedError>, directory: &Path) -> MaterializedError {
    error.unwrap_or_else(|| MaterializedError::Unusable {
        path: directory.to_owned(),
        why: "building the database was cancelled".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::materialized::DatabaseOptions;
    use crate::segment::Owner;
    use storage_crypto::{Key, SeededEntropy, entropy::random};

    const OWNER: Owner = Owner { cluster: [4; 16], node: 1 };

    fn databases(dir: &Path) -> [Arc<Database>; 2] {
        let key = Key::from_bytes([5; 32]);
        let options = DatabaseOptions::default();
        let in_memory = DatabaseOptions { in_memory: true, ..options.clone() };
        let sled = Database::open(&dir.join("one"), &key, OWNER, "one", options).unwrap();
        [Arc::new(sled), Arc::new(Database::open(&dir.join("two"), &key, OWNER, "two", in_memory).unwrap())]
    }

    #[test]
    fn what_comes_in_any_order_is_all_there_the_later_of_two_with_one_key_with_few_bytes_in_memory_and_with_many() {
        for gathered_bytes in [1400, 40_000, BUFFER_BYTES] {
            let dir = tempfile::tempdir().unwrap();
            let databases = databases(dir.path());
            let mut filling = BulkLoader::with_buffer(dir.path(), gathered_bytes).unwrap();
            let mut expected = [std::collections::BTreeMap::new(), std::collections::BTreeMap::new()];
            let chance = SeededEntropy::new(gathered_bytes as u64);
            for count in 0..3000 {
                let [which, number, many] = random(&chance);
                let at = usize::from(which % 2);
                let key = format!("{}/{number}/{}", ["s", "v", "t"][usize::from(which) % 3], many % 8);
                let value = format!("{count} of {key}").into_bytes();
                filling.push(&databases[at], key.clone().into_bytes(), value.clone()).unwrap();
                expected[at].insert(key.into_bytes(), value);
            }
            filling.finish().unwrap();
            for (database, expected) in databases.iter().zip(expected) {
                assert_eq!(database.iter().collect::<Result<std::collections::BTreeMap<_, _>, _>>().unwrap(), expected);
                assert_eq!(
                    (database.marker(), database.make_durable().unwrap()),
                    (None, None),
                    "nobody has said that it is whole"
                );
            }
        }
    }

    #[test]
    fn a_place_where_nothing_can_be_laid_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let databases = databases(dir.path());
        let mut filling = BulkLoader::with_buffer(&dir.path().join("gone"), 2).unwrap();
        let taken = filling.push(&databases[1], b"skey".to_vec(), vec![1; BATCH_BYTES]);
        let refused = taken.and_then(|()| filling.finish()).unwrap_err();
        assert!(matches!(&refused, MaterializedError::Io { path, .. } if path.ends_with("gone")), "{refused}");
    }

    #[test]
    fn what_is_given_up_writes_nothing_and_holds_no_database() {
        let dir = tempfile::tempdir().unwrap();
        let databases = databases(dir.path());
        let mut filling = BulkLoader::new(dir.path()).unwrap();
        for number in 0..4000 {
            filling.push(&databases[1], format!("s{number}").into_bytes(), vec![1; 100]).unwrap();
        }
        drop(filling);
        assert_eq!((databases[1].iter().count(), Arc::strong_count(&databases[1])), (0, 1));
    }
}
