//! No input makes the scanner panic or miss a secret that follows it.

use crate::{
    archives::{gzip, tar, zip},
    fixtures::{scan, token},
};

#[rustfmt::skip]
const FRAGMENTS: &[&str] = &[
    "password", "api_key", "Token", "=", ":", " ", "\n", "\r\n", "\"", "'", "\"\"\"", "\\", "\\n", "\\u00", "%", "%3D", "${", "${a:", ":-", "}", "{", "(", ")", ">", "</key>",
    "value", "default", "|", "-----BEGIN PRIVATE KEY-----", "----", "://", "@", "eyJ", ".", "ghp_", "AGE-SECRET-KEY-1", "datadog", "Basic ", "é", "İ", "\0",
    "a\0b\0c\0d\0e\0f\0g\0h\0", "Zm9vYmFyYmF6cXV4", "6b3Jd92KfmQp", "3132333435363738", "0x", "$", ",", ";",
    " a=\"", "[", "]", "&", "--", "- ", ":\n", "Type:", "</", "key", "\" + ", "#", "!!", "\t", "---", "{\"",
];

fn random(seed: u32, count: usize) -> Vec<u8> {
    let mut bytes = vec![0; count];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}

#[test]
fn a_secret_is_found_after_any_mix_of_syntax() {
    let secret = token(1);
    for seed in 0..3000 {
        let noise: String =
            random(seed, 1 + seed as usize % 40).iter().map(|byte| FRAGMENTS[usize::from(*byte) % FRAGMENTS.len()]).collect();
        assert!(scan("a.py", &noise).complete && scan("a.csv", &noise).complete && scan("password", &noise).complete);
        assert!(scan(".pgpass", format!("kind: Secret\ndata:\n {noise}")).complete);
        let report = scan("a", format!("{noise}\n {secret}\n"));
        assert!(report.findings.iter().any(|finding| finding.rule == "digitalocean-token"), "{noise:?}");
    }
}

#[test]
fn a_damaged_archive_is_scanned_or_listed() {
    let content = token(1).into_bytes();
    for archive in [zip("a", &content), gzip(&content), tar("a", &content)[..1024].to_vec()] {
        for seed in 0..300 {
            let mut damaged = archive.clone();
            let choice = random(seed, 3);
            damaged[usize::from(u16::from_le_bytes([choice[0], choice[1]])) % archive.len()] ^= choice[2];
            let report = scan("a", damaged);
            assert!(report.summary.files > 0 || !report.complete, "seed {seed}");
        }
    }
}

#[test]
fn an_endless_line_of_literals_does_not_hide_the_secret_at_its_end() {
    for literal in ["key", "eyJ-", "://", "sk-", "password=", "-----BEGIN PRIVATE KEY-----", "%25", "A", "datadog ", "curl "] {
        let line = literal.repeat(100_000 / literal.len());
        let report = scan("a", format!("{line} {}", token(1)));
        assert_eq!(
            report.findings.iter().map(|finding| finding.column).collect::<Vec<_>>(),
            [line.len() as u64 + 2],
            "{literal}"
        );
    }
}

#[test]
fn the_scanner_cannot_contact_a_provider() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let manifest: toml::Table = std::fs::read_to_string(root.join("Cargo.toml")).unwrap().parse().unwrap();
    let offline = "blake3 crc32fast flate2 memchr proto-text regex-automata regex-syntax serde serde_json tar toml zip";
    assert!(manifest["dependencies"].as_table().unwrap().keys().all(|name| offline.split(' ').any(|known| known == name)));
    let mut paths = vec![root.join("src")];
    while let Some(file) = paths.pop() {
        if file.is_dir() {
            paths.extend(std::fs::read_dir(&file).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }
        let source = std::fs::read_to_string(&file).unwrap();
        assert!(
            !source.contains("net::")
                && source.matches("Command::new").count() == source.matches("Command::new(\"git\")").count()
        );
    }
}
