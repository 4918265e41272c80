//! Secrets that are encoded, or lie on the edge of a chunk.

use std::sync::Arc;

use base64::{Engine, engine::general_purpose::STANDARD};
use ops_scan::{Detector, Hit, RuleSet, Scanner};

use crate::fixtures::{locations, scan, text, token, utf16};

#[test]
fn utf16_is_decoded_with_and_without_a_byte_order_mark() {
    let content = format!("# Größe 🔑\r\n$x = '{}'\r\n", token(1));
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        for mark in ["", "\u{feff}"] {
            let report = scan("a.ps1", utf16(&format!("{mark}{content}"), order));
            assert_eq!((locations(&report), &report.findings[0].encodings), (vec!["a.ps1:2".to_owned()], &vec!["utf-16"]));
        }
    }
}

#[test]
fn a_file_with_both_utf8_and_utf16_is_searched_as_both() {
    let narrow = format!("A={}\n", token(1)).into_bytes();
    let wide = utf16(&format!("B={}\n", token(2)), u16::to_le_bytes);
    for parts in [[narrow.clone(), wide.clone()], [wide, narrow]] {
        assert_eq!(locations(&scan("a", parts.concat())), ["a:1", "a:2"]);
    }
}

#[test]
fn encodings_are_decoded_and_do_not_change_the_fingerprint() {
    let secret = token(1);
    let mut cases = Vec::new();
    let each = |format: fn(u8) -> String| secret.bytes().map(format).collect::<String>();
    let long = STANDARD.encode(format!("{}\n{secret}\n", "a line of settings\n".repeat(9)));
    cases.push((STANDARD.encode(&secret), vec!["base64"]));
    cases.push((format!("path/{}", STANDARD.encode(format!("a={secret}"))), vec!["base64"]));
    cases.push((long.as_bytes().chunks(76).map(String::from_utf8_lossy).collect::<Vec<_>>().join("\n  "), vec!["base64"]));
    cases.push((STANDARD.encode(STANDARD.encode(&secret)), vec!["base64", "base64"]));
    cases.push((STANDARD.encode(utf16(&secret, u16::to_le_bytes)), vec!["base64", "utf-16"]));
    cases.push((each(|byte| format!("{byte:02x}")), vec!["hex"]));
    cases.push((each(|byte| format!("%{byte:02X}")), vec!["percent"]));
    cases.push((format!("a%3D{secret}%26b"), vec!["percent"]));
    cases.push((each(|byte| format!("\\u{byte:04x}")), vec!["escapes"]));
    cases.push((format!("a\\n{secret}\\n"), vec!["escapes"]));
    let plain = scan("a", &secret).findings.remove(0).fingerprint;
    for (encoded, encodings) in cases {
        let found = scan("a", format!("first\nsecret: \"{encoded}\"\n")).findings;
        let found: Vec<_> = found.iter().map(|finding| (finding.line, &finding.encodings, &finding.fingerprint)).collect();
        assert_eq!(found, [(2, &encodings, &plain)]);
    }
}

#[test]
fn a_secret_on_the_edge_of_a_chunk_is_found_once_at_its_position() {
    // The first chunk reports up to 1 MiB + 16 KiB, and its buffer ends 16 KiB later.
    for edge in [(1 << 20) + (16 << 10), (1 << 20) + (32 << 10)] {
        let mut content = ".".repeat(99).chars().chain(['\n']).collect::<String>().repeat(11_500);
        let offsets = [edge - 300, edge - 35, edge + 100];
        for (seed, offset) in (0..).zip(offsets) {
            content.replace_range(offset..offset + 71, &token(seed));
        }
        let position = |offset: usize| {
            (content[..offset].matches('\n').count() as u64 + 1, (offset - content[..offset].rfind('\n').unwrap()) as u64)
        };
        let found: Vec<_> = scan("a", &content).findings.iter().map(|finding| (finding.line, finding.column)).collect();
        assert_eq!(found, offsets.map(position));
    }
}

#[test]
fn a_binary_file_is_scanned() {
    assert_eq!(locations(&scan("a.bin", [b"\x7fELF\0\0\xff\0", token(1).as_bytes(), b"\0\xfe"].concat())), ["a.bin:1"]);
}

#[test]
fn a_detector_sees_decoded_text_and_outranks_the_rules() {
    struct Known(String);
    impl Detector for Known {
        fn detect(&self, text: &[u8], hits: &mut Vec<Hit>) {
            let hit = |at| Hit { rule: "known".to_owned(), description: String::new(), range: at..at + self.0.len() };
            hits.extend(memchr::memmem::find_iter(text, &self.0).map(hit));
        }
    }
    let value = text("<alnum:30>", 1);
    let scanner = Scanner::new(RuleSet::builtin()).with_detector(Arc::new(Known(value.clone())));
    let report = scanner.scan_reader("a", format!("password={value}\n{}", STANDARD.encode(&value)).as_bytes());
    assert_eq!(report.findings.iter().map(|finding| finding.rule.as_str()).collect::<Vec<_>>(), ["known", "known"]);
}

#[test]
fn plain_and_encoded_secrets_are_found_at_every_offset() {
    for secret in [token(1), STANDARD.encode(token(1)), STANDARD.encode(text("pwd=<alnum:9>x7", 1))] {
        for offset in 0..600 {
            let report = scan("a", " ".repeat(offset) + &secret);
            assert_eq!(report.findings.iter().map(|finding| finding.column).collect::<Vec<_>>(), [offset as u64 + 1]);
        }
    }
}
