//! Direct checks for planted bugs that no random run can expose, because a second defense masks them.

use std::path::Path;
use std::sync::Arc;
use storage::{Contents, Disk, MemoryDisk, SnapshotError, SnapshotHeader, SnapshotReader, SnapshotWriter, StatePoint};
use storage_crypto::{Key, SealedValue, SeededEntropy, Signer, ValueScope};

/// Takes a seed, and returns an error if it detects its bug.
type Probe = fn(u64) -> Result<(), String>;

/// Returns a bug's probe, if it has one.
pub(crate) fn for_bug(bug: &str) -> Option<Probe> {
    match bug {
        "environment-not-bound" => Some(environment_is_bound),
        "half-snapshot-visible" => Some(partial_snapshot_is_rejected),
        _ => None,
    }
}

/// A value decrypts only in its own environment, even if two environments have the same key.
fn environment_is_bound(seed: u64) -> Result<(), String> {
    let entropy = SeededEntropy::new(seed);
    let key = Key::generate(&entropy);
    let scope = |environment| ValueScope { cluster: [1; 16], environment: [environment; 16] };
    let sealed = SealedValue::seal(&key, 1, &scope(1), b"a secret", &entropy);
    sealed.open(&key, &scope(1)).map_err(|error| format!("a value does not decrypt in its own environment: {error}"))?;
    match sealed.open(&key, &scope(2)) {
        Ok(_) => Err("a value that was moved to another environment decrypts there".to_owned()),
        Err(_) => Ok(()),
    }
}

/// Enough records for the snapshot to take several writes.
const RECORDS: u64 = 40;
const RECORD_BYTES: usize = 64 * 1024;
const SNAPSHOT_PATH: &str = "/snapshots/1.snapshot";

/// Cuts the power at each disk operation of writing a snapshot. The file under the final name must be complete or fail to load.
fn partial_snapshot_is_rejected(seed: u64) -> Result<(), String> {
    let failed = |error: &dyn std::fmt::Display| format!("a disk without a fault failed: {error}");
    for operations in 0.. {
        let disk = MemoryDisk::new();
        disk.create_dir_all(Path::new("/snapshots")).map_err(|error| failed(&error))?;
        let process = disk.boot();
        process.cut_power_within(operations, Arc::new(SeededEntropy::new(seed.wrapping_add(operations))));
        let written = write_snapshot(&process);
        if process.has_power() {
            written.map_err(|error| failed(&error))?;
            return Ok(());
        }
        if let Some(records) = loadable_records(&disk)
            && records < RECORDS
        {
            return Err(format!("a snapshot with {records} of {RECORDS} records is accepted as complete after a power cut"));
        }
    }
    Ok(())
}

fn key() -> Key {
    Key::from_bytes([7; 32])
}

fn write_snapshot(disk: &MemoryDisk) -> Result<(), SnapshotError> {
    let entropy = Arc::new(SeededEntropy::new(1));
    let header = SnapshotHeader {
        format: storage::snapshot::FORMAT,
        cluster: [1; 16],
        epoch: 0,
        created_ms: 0,
        key_version: 1,
        contents: Contents::Full,
        at: StatePoint { revision: 1, stamp_us: 0, chain: [0; 32], digest: [0; 32] },
        secrets: RECORDS,
        position: Vec::new(),
    };
    let mut writer = SnapshotWriter::create(Arc::new(disk.clone()), Path::new(SNAPSHOT_PATH), &header, &key(), entropy)?;
    (0..RECORDS).try_for_each(|_| writer.push(&[1; RECORD_BYTES]))?;
    writer.finish(&Signer::derive(&key(), "holdfast/v1/test signing", b"")).map(drop)
}

/// The number of records that a starting node would load from the snapshot, or `None` if it would reject the file.
fn loadable_records(disk: &MemoryDisk) -> Option<u64> {
    let reader = SnapshotReader::open(disk, Path::new(SNAPSHOT_PATH), &key()).ok()?;
    reader.records().try_fold(0, |count, record| record.map(|_| count + 1)).ok()
}
