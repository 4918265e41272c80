//! The archive of `vault operator raft snapshot save`. The input is its tar stream, so that mutations get past the decompression.

use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write;
use storage_backup::Store;

pub(super) fn run(bytes: &[u8]) {
    let file = tempfile::NamedTempFile::new().expect("the temporary directory is writable");
    let mut encoder = GzEncoder::new(file.as_file(), Compression::none());
    encoder.write_all(bytes).and_then(|()| encoder.try_finish()).expect("the temporary file is writable");
    drop(Store::open_existing(&file.path().to_string_lossy()));
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    // A long name is stored outside the header's checksum, where it can be mutated.
    for name in ["1-9-a.json", "1-9-a.full", &format!("{}/1-10-a.full", "a".repeat(100))] {
        let mut header = tar::Header::new_gnu();
        header.set_size(2);
        archive.append_data(&mut header, name, &b"{}"[..]).expect("the name is valid");
    }
    vec![archive.into_inner().expect("a vector is writable")]
}
