//! Archives are read within limits, and whatever is left out is listed.

use std::io::{Cursor, Write};

use flate2::{Compression, write::GzEncoder};
use zip::{CompressionMethod, ZipWriter, write::SimpleFileOptions};

use crate::fixtures::{Repository, SCANNER, locations, scan, token};

pub(crate) fn zip(name: &str, content: &[u8]) -> Vec<u8> {
    zip_with(CompressionMethod::Deflated, name, content)
}

fn zip_with(method: CompressionMethod, name: &str, content: &[u8]) -> Vec<u8> {
    let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
    writer.start_file(name, SimpleFileOptions::default().compression_method(method)).unwrap();
    writer.write_all(content).unwrap();
    writer.finish().unwrap().into_inner()
}

/// Fields of a zip member, by their offset in its local header.
#[derive(Clone, Copy)]
enum Field {
    Flags = 6,
    Method = 8,
    Checksum = 14,
    Size = 22,
}

/// Overwrites a field in both headers of an archive's only member.
fn with_field(mut archive: Vec<u8>, field: Field, value: &[u8]) -> Vec<u8> {
    let central = archive.windows(4).rposition(|bytes| bytes == b"PK\x01\x02").unwrap();
    for at in [field as usize, central + 2 + field as usize] {
        archive[at..at + value.len()].copy_from_slice(value);
    }
    archive
}

pub(crate) fn tar(name: &str, content: &[u8]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_gnu();
    header.set_size(content.len() as u64);
    builder.append_data(&mut header, name, content).unwrap();
    builder.into_inner().unwrap()
}

pub(crate) fn gzip(content: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn nested_archives_are_read_whatever_they_are_called() {
    let name = format!("{}a.env", "long/".repeat(30));
    let report = scan("a", gzip(&tar("b", &zip("c", &tar(&name, format!("\n{}", token(1)).as_bytes())))));
    assert_eq!((locations(&report), report.complete), (vec![format!("a!b!c!{name}:2")], true));
}

#[test]
fn a_zip_file_is_read_from_disk_and_from_history() {
    let repository = Repository::new();
    repository.commit("a.jar", zip("app.properties", token(1).as_bytes()));
    assert_eq!(locations(&repository.history()), ["a.jar!app.properties:1"]);
    assert!(locations(&SCANNER.scan(&repository.files()))[0].ends_with("/a.jar!app.properties:1"));
}

#[test]
fn a_decompression_bomb_stops_at_the_limit_and_keeps_earlier_findings() {
    let repository = Repository::new();
    // 20 GiB in two layers.
    repository.write("bomb.gz", gzip(&[gzip(token(1).as_bytes()), gzip(&vec![b' '; 1 << 20]).repeat(1024)].concat()).repeat(20));
    let report = SCANNER.scan(&repository.files());
    assert!(report.skipped.iter().any(|skipped| skipped.incomplete && skipped.reason.contains("expands to more than 100 times")));
    assert!(report.findings.len() == 1 && report.summary.bytes < 64 << 20, "{:?}", report.summary);
}

#[test]
fn a_zip_member_is_read_to_its_end_whatever_size_it_declares() {
    let content = format!("{}{}", "filler\n".repeat(50), token(1));
    for method in [CompressionMethod::Stored, CompressionMethod::Deflated] {
        for size in [0_u32, 10, 100_000] {
            let report = scan("a", with_field(zip_with(method, "b", content.as_bytes()), Field::Size, &size.to_le_bytes()));
            assert!(report.complete && report.findings.len() == 1, "{method}, {size}: {:?}", report.skipped);
        }
    }
}

#[test]
fn a_zip_member_that_declares_a_small_size_stops_at_the_expansion_limit() {
    let repository = Repository::new();
    let content = [token(1).as_bytes(), &vec![b' '; 48 << 20]].concat();
    repository.write("bomb.zip", with_field(zip("a", &content), Field::Size, &10_u32.to_le_bytes()));
    let report = SCANNER.scan(&repository.files());
    assert!(report.skipped.iter().any(|skipped| skipped.incomplete && skipped.reason.contains("expands to more than 100 times")));
    assert!(report.findings.len() == 1 && report.summary.bytes < 40 << 20, "{:?}", report.summary);
}

#[test]
fn an_archive_that_cannot_be_read_makes_the_scan_incomplete() {
    let packed = gzip(&[b'a'; 5000]);
    let zipped = zip("a", b"text");
    for (content, reason) in [
        ((0..9).fold(b"text".to_vec(), |inner, _| gzip(&inner)), "nested more than 6 deep"),
        (packed[..packed.len() - 9].to_vec(), "not read to its end"),
        (zipped[..zipped.len() - 30].to_vec(), "not read to its end"),
        (with_field(zipped.clone(), Field::Checksum, &[0; 4]), "Invalid checksum"),
        (with_field(zipped.clone(), Field::Flags, &[1]), "Password required"),
        (with_field(zipped.clone(), Field::Method, &[12]), "supported"),
        (tar("a", &[b'a'; 5000])[..2000].to_vec(), "damaged"),
        (b"\xfd7zXZ\0\0\0".to_vec(), "xz archives are not supported"),
    ] {
        let report = scan("a", content);
        assert!(!report.complete && report.skipped[0].reason.contains(reason), "{reason}: {:?}", report.skipped);
    }
}

#[test]
fn bzip2_of_any_block_size_and_lz4_are_listed_as_unread() {
    for (head, format) in [(&b"BZh11AY&SY"[..], "bzip2"), (b"BZh91AY&SY", "bzip2"), (b"\x04\x22\x4d\x18", "lz4")] {
        let report = scan("a", head);
        assert!(!report.complete && report.skipped[0].reason.starts_with(format), "{format}");
    }
}
