//! Files as `holdfast scan` reads them: text, encodings and archives.

use std::sync::LazyLock;

use ops_scan::{Baseline, Confidence, RuleSet, Scanner, expand_template};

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
    templates.iter().map(|template| expand_template(template, 0).expect("the templates are valid")).collect()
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
