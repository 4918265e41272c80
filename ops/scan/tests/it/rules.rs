//! The built-in rules, and users' rule files.

use ops_scan::{Confidence, RuleSet, Scanner, test_rules};

use crate::fixtures::{SCANNER, scan, text, utf16};

const RULE: &str = "[acme-token]\nname = \"Acme token\"\npattern = 'acme_[a-z0-9]{30}'\nfinds = [\"acme_<lower:30>\"]\n";

fn with_file(content: impl AsRef<[u8]>) -> Result<Scanner, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut rules = RuleSet::builtin();
    std::fs::write(&file, content).unwrap();
    rules.add_file(file.path()).map_err(|error| error.to_string())?;
    Ok(Scanner::new(rules))
}

#[test]
fn every_rule_passes_its_own_cases() {
    let rules = RuleSet::builtin();
    let mut ids: Vec<&str> = rules.descriptions().into_iter().map(|(id, _)| id).collect();
    let count = ids.len();
    ids.dedup();
    assert!(ids.len() == count && count >= 350, "{count} rules, {} ids", ids.len());
    let failures: Vec<String> = (0..3).flat_map(|seed| test_rules(&SCANNER, true, seed)).map(|error| error.to_string()).collect();
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn the_rule_files_hold_nothing_that_looks_like_a_secret() {
    let report = SCANNER.scan(&ops_scan::Source::Paths(vec![concat!(env!("CARGO_MANIFEST_DIR"), "/rules").into()]));
    assert_eq!((report.findings, report.summary.files), (Vec::new(), 4));
}

#[test]
fn a_wrong_checksum_has_low_confidence_even_where_the_name_says_token() {
    let line = text("GITHUB_TOKEN=ghp_<alnum:36>", 1);
    let report = scan("a.env", &line);
    assert_eq!((report.findings.len(), report.summary.below_confidence), (0, 1));
    let low = Scanner::new(RuleSet::builtin()).with_min_confidence(Confidence::Low).scan_reader("a.env", line.as_bytes());
    assert_eq!(low.findings[0].rule, "github-personal-access-token");
}

#[test]
fn a_private_key_has_one_fingerprint_in_every_layout() {
    let body = text("MC4CAQAwBQYDK2VwBCIEI<alnum:43>", 1);
    let lines = ["-----BEGIN PRIVATE KEY-----", &body, "-----END PRIVATE KEY-----"];
    let layouts = ["\n", "\r\n", "\\n", "\n      ", "\\n\" +\n    \"", " ", "\n# "];
    let found: Vec<_> = layouts.iter().map(|separator| scan("key", lines.join(separator)).findings).collect();
    for (findings, layout) in found.iter().zip(layouts) {
        assert_eq!(findings, &found[0], "{layout:?}");
    }
    assert_eq!((found[0].len(), found[0][0].confidence), (1, Confidence::High));
}

#[test]
fn a_rule_file_is_read_as_editors_save_it() {
    let windows = format!("\u{feff}{}", RULE.replace('\n', "\r\n"));
    for content in [RULE.as_bytes(), windows.as_bytes(), &utf16(&windows, u16::to_le_bytes)] {
        let scanner = with_file(content).unwrap();
        assert_eq!(test_rules(&scanner, false, 0), []);
        assert_eq!(scanner.scan_reader("a", text("x acme_<lower:30>", 1).as_bytes()).findings[0].rule, "acme-token");
    }
}

#[test]
fn a_mistake_in_a_rule_file_is_named() {
    for (from, to, message) in [
        ("name", "title", "line 2: unknown field `title`"),
        ("acme_[a-z0-9]", "acme_[a-z0-9", "its pattern is invalid"),
        ("acme_[a-z0-9]", "[a-z0-9]", "add `contains` or `near`"),
        ("{30}'", "{3000}{3000}'", "too large"),
        ("acme-token", "npm-token", "another rule has this id"),
        ("\"acme_<lower:30>\"", "", "at least one test case"),
        (RULE, "", "no rule"),
    ] {
        let error = with_file(RULE.replace(from, to)).err().unwrap();
        assert!(error.contains(message), "{error}");
    }
    let failing = with_file(RULE.replace("lower:30", "lower:29") + "ignores = [\"acme_<hex:30>\"]").unwrap();
    let failures: Vec<String> = test_rules(&failing, false, 0).iter().map(ToString::to_string).collect();
    assert_eq!(failures, ["rule acme-token: case 1 of `finds` is not found", "rule acme-token: case 1 of `ignores` is found"]);
}

#[test]
fn a_rule_with_files_applies_only_there_and_needs_no_literal() {
    let rule = "[acme]\nname = 'Acme'\nfiles = ['deploy/*.acme']\npattern = '(?m)^[a-z0-9]{30}$'\nfinds = ['<lower:30>']\n";
    let scanner = with_file(rule).unwrap();
    let content = text("<lower:30>", 1);
    assert_eq!(test_rules(&scanner, false, 0), []);
    let count = |path| scanner.scan_reader(path, content.as_bytes()).findings.len();
    assert_eq!(["deploy/a.acme", "a.acme", "deploy/a.txt"].map(count), [1, 0, 0]);
    assert!(with_file(format!("{rule}near = ['acme']")).err().unwrap().contains("remove `contains` and `near`"));
    assert!(with_file(rule.replace("[acme]", "[erlang-cookie]")).is_ok());
}
