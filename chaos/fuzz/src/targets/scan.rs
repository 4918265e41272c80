//! Files as `holdfast scan` reads them: text, encodings and archives.

use std::io::{self, Cursor, Write};
use std::sync::LazyLock;

use flate2::{Compression, write::GzEncoder};
use ops_scan::{Baseline, Confidence, RuleSet, Scanner, expand_template};
use zip::{CompressionMethod, ZipWriter, write::SimpleFileOptions};

static SCANNER: LazyLock<Scanner> = LazyLock::new(|| Scanner::new(RuleSet::builtin()).with_min_confidence(Confidence::Low));

/// Every input is scanned or listed as skipped.
pub(super) fn run(bytes: &[u8]) {
    let report = SCANNER.scan_reader(if bytes.len().is_multiple_of(2) { "a.py" } else { "a" }, bytes);
    let is_archive = bytes.starts_with(b"PK") || bytes.starts_with(b"\x1f\x8b") || bytes.get(257..262) == Some(b"ustar");
    assert!(report.summary.files > 0 || !report.complete || is_archive, "a file is skipped silently");
    assert!(report.findings.iter().all(|finding| finding.line > 0 && finding.column > 0));
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let templates = [
        "- name: DB_PASSWORD\n  value: \"${A:-<alnum:20>}\"\nvariable \"api_key\" { default = \"<hex:32>\" }",
        "{\"url\": \"postgres:\\/\\/app:<alnum:9>%40x@db\", \"auth\": \"YXBwOnBhc3N3b3JkPWV4YW1wbGU=\"}",
        "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEI<base64:43>\n-----END PRIVATE KEY-----",
        "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJkZXBsb3kifQ.<url:43> ghp_<alnum:36> datadog(\"<hex:32>\")",
        "p\0a\0s\0s\0w\0o\0r\0d\0=\0a\0b\0c\0",
    ];
    let mut seeds: Vec<_> =
        templates.iter().map(|template| expand_template(template, 0).expect("the templates are valid")).collect();
    seeds.extend(archives(&seeds[0]).expect("archives can be written to memory"));
    seeds
}

/// `content` in each kind of archive that the scanner reads.
fn archives(content: &[u8]) -> io::Result<[Vec<u8>; 3]> {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
    gzip.write_all(content)?;

    let mut tar = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_gnu();
    header.set_size(content.len() as u64);
    tar.append_data(&mut header, "a.yaml", content)?;

    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, method) in [("a.yaml", CompressionMethod::Stored), ("é.yaml", CompressionMethod::Deflated)] {
        zip.start_file(name, SimpleFileOptions::default().compression_method(method))?;
        zip.write_all(content)?;
    }
    Ok([gzip.finish()?, tar.into_inner()?, zip.finish()?.into_inner()])
}

/// `.holdfast-baseline`, which any contributor of a repository can change.
pub(super) fn baseline(bytes: &[u8]) {
    let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
    std::fs::write(file.path(), bytes).expect("a temporary file can be written");
    drop(Baseline::open(file.path(), &std::env::temp_dir()));
}

pub(super) fn baseline_seeds() -> Vec<Vec<u8>> {
    vec![b"# accepted\n0123456789abcdef0123456789ABCDEF github-token  docs/a b.md\r\n".to_vec(), b"\xff\xfe#\0\n\0".to_vec()]
}
