//! Copies of the audit log and access baselines in a backup location: their names and their contents.

#[allow(dead_code, unreachable_pub)]
#[path = "../../../../node/core/src/archive/baseline/file.rs"]
mod baseline;

use super::log::key;
use crate::input::{Input, part, text};
use baseline::{Baseline, BaselineId};
use bytes::Bytes;
use node_core::archive::BaselineError;
use node_domain::ids::Stamp;
use storage::Block;
use storage_backup::audit::AuditFile;
use storage_crypto::SeededEntropy;

const ROW: &[u8] = b"row";

/// The input is a file name, then the contents. Only the unchanged contents of a seed may decrypt.
pub(super) fn run(bytes: &[u8]) {
    let mut input = Input(bytes);
    let name = text(input.part());
    if let Some(file) = AuditFile::parse(name, 0) {
        assert_eq!(AuditFile::parse(&file.name(), 0), Some(file), "a name changes in a round trip");
        if let Ok(decrypted) = file.decrypt(&key(), input.0) {
            assert_eq!(decrypted, block(), "a changed copy decrypts");
        }
    }
    if let Some(id) = BaselineId::parse(name) {
        assert_eq!(BaselineId::parse(&id.name()), Some(id), "a name changes in a round trip");
        if let Some(decrypted) = Baseline::decrypt(id, &key(), input.0) {
            let rows: Vec<Bytes> = decrypted.rows().flatten().collect();
            assert_eq!(rows, block().leaves, "a changed baseline decrypts");
        }
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let entropy = SeededEntropy::new(1);
    let file = AuditFile { first: 1, last: 1, epoch: 1, node: None, bytes: 0 };
    let id = BaselineId { record: 7, stamp: Stamp(9), chain: [3; 32] };
    let encrypted = id.encrypt(&key(), block().leaves.into_iter().map(Ok), &entropy).expect("no row is an error");
    vec![
        [part(file.name().as_bytes()), file.encrypt(&key(), &block(), &entropy)].concat(),
        [part(id.name().as_bytes()), encrypted].concat(),
    ]
}

fn block() -> Block {
    Block::new(1, [1; 32], vec![Bytes::from_static(ROW)])
}
