//! Snapshot files, both raw and with valid encryption and signatures, and the entries and succession records of backup sets.

use crate::input::{Input, assert_stable_encoding, part};
use std::path::Path;
use std::sync::Arc;
use storage::snapshot::check;
use storage::{Contents, Disk, MemoryDisk, SnapshotHeader, SnapshotReader, SnapshotWriter, StatePoint};
use storage_backup::{CheckedSnapshot, Entry, Succession};
use storage_crypto::{Key, SeededEntropy, Signer};

const PATH: &str = "/snapshots/one";

fn key() -> Key {
    Key::from_bytes([5; 32])
}

fn signer() -> Signer {
    Signer::derive(&Key::from_bytes([7; 32]), "holdfast/v1/fuzz signing", b"")
}

fn header(position: &[u8], contents: Contents) -> SnapshotHeader {
    let at = StatePoint { revision: 9, stamp_us: 1_790_000_000_000_000, chain: [2; 32], digest: [3; 32] };
    SnapshotHeader {
        format: storage::snapshot::FORMAT,
        cluster: [1; 16],
        epoch: 1,
        created_ms: 5,
        key_version: 1,
        contents,
        at,
        secrets: 3,
        position: position.to_vec(),
    }
}

fn write_snapshot(header: &SnapshotHeader, records: &[&[u8]]) -> MemoryDisk {
    let disk = MemoryDisk::new();
    let shared = Arc::new(disk.clone());
    let entropy = Arc::new(SeededEntropy::new(3));
    let mut writer =
        SnapshotWriter::create(shared, Path::new(PATH), header, &key(), entropy).expect("the in-memory disk is writable");
    for record in records {
        writer.push(record).expect("the in-memory disk is writable");
    }
    writer.finish(&signer()).expect("the in-memory disk is writable");
    disk
}

/// Reads the whole snapshot. Returns the number of records if it verifies.
fn read(disk: &MemoryDisk) -> Option<u64> {
    let path = Path::new(PATH);
    let checked = check(disk, path, |_| ());
    let reader = SnapshotReader::open(disk, path, &key()).ok()?;
    let records = reader.records().take_while(Result::is_ok).count();
    let summary = reader.verify().ok()?;
    assert!(checked.is_ok(), "a snapshot verifies with its key but fails the keyless check");
    assert_eq!(records as u64, summary.records, "a verified snapshot cannot be read to its end");
    Some(summary.records)
}

pub(super) fn file(bytes: &[u8]) {
    let disk = MemoryDisk::new();
    let file = disk.create_new(Path::new(PATH)).expect("the in-memory disk can create a file");
    file.write_all_at(bytes, 0).expect("the in-memory disk is writable");
    read(&disk);
}

pub(super) fn file_seeds() -> Vec<Vec<u8>> {
    let increment = Contents::Increment { revision: 4, chain: [8; 32] };
    [header(b"position", Contents::Full), header(b"", increment)]
        .iter()
        .map(|header| {
            let disk = write_snapshot(header, &[b"one", b"", b"three"]);
            let file = disk.open(Path::new(PATH)).expect("the file was just written");
            storage::disk::read_all(&*file, 1 << 20).expect("the file was just written")
        })
        .collect()
}

/// Writes arbitrary records to a valid snapshot. They must read back unchanged, and decoding them must not panic.
pub(super) fn records(bytes: &[u8]) {
    let mut input = Input(bytes);
    let contents =
        if input.byte() == 0 { Contents::Full } else { Contents::Increment { revision: input.number(), chain: [0; 32] } };
    let header = header(input.part(), contents);
    let mut records = Vec::new();
    while !input.0.is_empty() && records.len() < 64 {
        records.push(input.part());
    }
    let disk = write_snapshot(&header, &records);
    assert_eq!(read(&disk), Some(records.len() as u64), "a written snapshot does not verify");
    let reader = SnapshotReader::open(&disk, Path::new(PATH), &key()).expect("a written snapshot opens");
    assert_eq!(reader.header(), &header, "a header changes in a round trip");
    drop(raft::timeline::read_position(&header.position));
    for (record, written) in reader.records().zip(records) {
        let record = record.expect("a written record can be read");
        assert_eq!(record, written, "a record changes in a round trip");
        assert_stable_encoding(&record, node::fuzzing::reencode_snapshot_record);
    }
}

pub(super) fn record_seeds() -> Vec<Vec<u8>> {
    let all: Vec<u8> = super::records::golden().iter().flat_map(|bytes| part(bytes)).collect();
    vec![[vec![0], part(b"position"), all].concat(), [vec![1, 4], part(b""), part(b"record")].concat()]
}

pub(super) fn entry(bytes: &[u8]) {
    if let Ok(entry) = Entry::parse(bytes) {
        drop(entry.name());
    }
    // Also try the input with a valid signature, because an entry is parsed before its signer is known to be trusted.
    let mut signed = bytes.to_vec();
    signed.push(b'\n');
    signed.extend_from_slice(
        storage_crypto::hex::encode(&signer().sign(&[b"holdfast/v1/backup entry\n", bytes].concat())).as_bytes(),
    );
    signed.push(b'\n');
    if let Ok(entry) = Entry::parse(&signed) {
        assert_eq!(Entry::parse(&entry.sign(&signer())).as_ref(), Ok(&entry), "an entry changes in a round trip");
    }
}

pub(super) fn entry_seeds() -> Vec<Vec<u8>> {
    let checked = |contents| CheckedSnapshot {
        header: header(b"", contents),
        bytes: 100,
        chunks: 1,
        digest: [9; 32],
        signer: signer().public(),
    };
    let increment = Contents::Increment { revision: 4, chain: [8; 32] };
    let entries = [Entry::new(&checked(Contents::Full), 7), Entry::new(&checked(increment), 9)];
    let signed = entries.iter().map(|entry| entry.sign(&signer()));
    let unsigned = signed.clone().map(|bytes| bytes.split(|byte| *byte == b'\n').next().unwrap_or_default().to_vec());
    signed.chain(unsigned).collect()
}

pub(super) fn succession(bytes: &[u8]) {
    drop(Succession::parse(bytes));
    let signature = storage_crypto::hex::encode(&signer().sign(&[b"holdfast/v1/succession\n", bytes].concat()));
    if let Some(record) = Succession::parse(&[bytes, b"\n", signature.as_bytes()].concat()) {
        assert_eq!(Succession::parse(&record.sign(&signer())), Some(record), "a record changes in a round trip");
    }
}

pub(super) fn succession_seeds() -> Vec<Vec<u8>> {
    let record = Succession {
        cluster: "07".into(),
        epoch: 9,
        ancestors: vec![1],
        revision: 40,
        chain: "ab".into(),
        since_us: 5,
        supersedes: vec![1, 7],
        promoted: Vec::new(),
        is_takeover: false,
        is_revoked: false,
        signer: signer().public().to_string(),
    };
    let signed = record.sign(&signer());
    vec![signed.split(|byte| *byte == b'\n').next().unwrap_or_default().to_vec(), signed]
}
