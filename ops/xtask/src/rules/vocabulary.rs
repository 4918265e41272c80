//! Names use standard technical terms, not the invented words that those replaced.
//!
//! The rule reads the identifiers in all Rust code, including tests, and the names of Rust files and of their folders. In the
//! product's folders it also reads the names of other files, except test data. Words that also have an ordinary technical meaning
//! (`right`, `ring`, `make`, `count`, `end`) are not checked.

use std::collections::{BTreeSet, HashMap, HashSet};

use crate::{
    finding::Finding,
    source::{Source, is_test_path},
    workspace::Workspace,
};

const PRODUCT_FOLDERS: &[&str] = &["node/", "raft/", "storage/", "proto/", "ops/cli/"];
const CLI_TESTS: &str = "ops/cli/e2e/";

/// Retired words and pairs of words, and the terms to use instead. Regular plurals and verb forms are implied.
const RETIRED: &[(&[&str], &str)] = &[
    (&["ambient"], "platform"),
    (&["asker", "asking"], "requester, request or access context"),
    (&["believe"], "trust"),
    (&["brought"], "imported"),
    (&["conduit"], "forwarder"),
    (&["courier"], "sender or transport"),
    (&["crowd"], "batching or concurrency"),
    (&["deed"], "operation"),
    (&["desk"], "context or manager"),
    (&["door", "doorway"], "API, listener or services"),
    (&["draw", "drawn", "drew"], "generate, sample or render"),
    (&["elsewhere"], "external or remote"),
    (&["flaw", "trouble"], "error, failure or invalid"),
    (&["hands", "maker"], "controlling principals or creator"),
    (&["he", "him", "his", "somebody", "whoever"], "user, caller or principal"),
    (&["hold against", "held against"], "compare"),
    (&["judge", "judgement", "judgment"], "evaluate, verdict or checker"),
    (&["keeping"], "storage or retention"),
    (&["letting in"], "authentication"),
    (&["making"], "create or creation"),
    (&["mend"], "repair or fix"),
    (&["misfit"], "mismatch or validation error"),
    (&["no business"], "permission denied"),
    (&["outside system"], "rotation target"),
    (&["patience"], "timeout"),
    (&["rights"], "permissions or privileges"),
    (&["room"], "free space or capacity"),
    (&["said", "told"], "message, response or reported"),
    (&["seat"], "slot or placement"),
    (&["shelf", "shelve"], "store"),
    (&["stranger"], "unauthenticated client"),
    (&["taking"], "export or acquire"),
    (&["tend", "upkeep"], "background task, maintenance or system command"),
    (&["twin"], "fake"),
    (&["unhurried"], "background or low priority"),
    (&["vouch"], "verify or attest"),
    (&["wholeness"], "integrity"),
    (&["whose"], "owner or subject"),
    (&["wish"], "request, spec or options"),
];

/// Names that cannot change. Code may use them, but may not give them to a file, module, type, function or import.
const RELEASED: &[&str] = &[
    // Variants and fields that serde names.
    "Brought",
    "Drawn",
    "Elsewhere",
    "Flawed",
    "Making",
    "Misfit",
    "PromotionMakers",
    "PromotionMakersNoted",
    "Wish",
    "brought",
    "deed",
    "makers",
    "seat",
    "whose",
    // Protobuf messages and fields, which the SDKs expose. `rights_of` is also a CLI flag.
    "CertificateWish",
    "Judgement",
    "judgements",
    "rights_of",
    "trouble",
    "wish",
    // A log field.
    "misfit",
    // A method of the Prometheus exporter's crate.
    "run_upkeep",
];

/// The keywords that introduce a name.
const DECLARATIONS: &[&str] = &["mod", "struct", "enum", "union", "trait", "type", "fn", "as"];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let mut vocabulary = Vocabulary::new();
    let mut findings = check_paths(workspace, &mut vocabulary);
    for source in &workspace.sources {
        findings.extend(check_source(source, &mut vocabulary));
    }
    findings
}

fn is_product_file(path: &str) -> bool {
    PRODUCT_FOLDERS.iter().any(|folder| path.starts_with(folder)) && !path.starts_with(CLI_TESTS) && !is_test_path(path)
}

/// Reports a folder once, however many files it has.
fn check_paths<'a>(workspace: &'a Workspace, vocabulary: &mut Vocabulary<'a>) -> Vec<Finding> {
    let mut paths = BTreeSet::new();
    for file in workspace.files.iter().filter(|file| file.ends_with(".rs") || is_product_file(file)) {
        paths.insert(file.as_str());
        paths.extend(file.match_indices('/').map(|(end, _)| &file[..end]));
    }
    let mut findings = Vec::new();
    for path in paths {
        let name = path.rsplit('/').next().unwrap_or(path);
        findings.extend(vocabulary.advice(name).map(|advice| Finding::new("vocabulary", path, 0, advice)));
    }
    findings
}

/// Reports a name once per file.
fn check_source<'a>(source: &'a Source, vocabulary: &mut Vocabulary<'a>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut reported = HashSet::new();
    for (index, token) in source.tokens.iter().enumerate() {
        let name = token.text.as_str();
        if !is_identifier(name) {
            continue;
        }
        let Some(advice) = vocabulary.advice(name) else { continue };
        let is_declared = source.tokens[..index].last().is_some_and(|previous| DECLARATIONS.contains(&previous.text.as_str()));
        let is_allowed = RELEASED.contains(&name) && !is_declared;
        if !is_allowed && reported.insert(name) {
            findings.push(Finding::new("vocabulary", &source.path, token.line, advice));
        }
    }
    findings
}

/// Whether a token is an identifier of at least two characters. Literals such as `b"…"` and `r#"…"#` also begin with a letter.
fn is_identifier(token: &str) -> bool {
    matches!(token.as_bytes(), [b'a'..=b'z' | b'A'..=b'Z' | b'_', .., last] if !matches!(*last, b'"' | b'\'' | b'#'))
}

/// Finds retired words in names.
struct Vocabulary<'a> {
    /// The standard terms for every form of a retired word.
    terms: HashMap<String, &'static str>,
    /// Each distinct name is split only once: there are a million tokens, and this program is not optimized.
    cache: HashMap<&'a str, Option<String>>,
}

impl<'a> Vocabulary<'a> {
    fn new() -> Self {
        let mut terms = HashMap::new();
        for &(retired, standard) in RETIRED {
            terms.extend(retired.iter().copied().flat_map(inflections).map(|form| (form, standard)));
        }
        Vocabulary { terms, cache: HashMap::new() }
    }

    /// What to write instead, if the name contains a retired word.
    fn advice(&mut self, name: &'a str) -> Option<&str> {
        let terms = &self.terms;
        let advice = self.cache.entry(name).or_insert_with(|| {
            let words = split_words(name);
            let pairs: Vec<String> = words.windows(2).map(|pair| pair.join(" ")).collect();
            let (word, standard) = words.iter().chain(&pairs).find_map(|word| terms.get_key_value(word))?;
            Some(format!("`{name}`: \"{word}\" is retired; use a standard term, such as {standard}"))
        });
        advice.as_deref()
    }
}

fn inflections(word: &str) -> [String; 6] {
    let stem = word.strip_suffix('e').unwrap_or(word);
    [word.to_owned(), format!("{word}s"), format!("{stem}es"), format!("{stem}ed"), format!("{stem}ing"), format!("{stem}ings")]
}

/// The words of a name in lower case: `HTTPServer_v2` has `http`, `server` and `v`.
fn split_words(name: &str) -> Vec<String> {
    let mut words = Vec::new();
    for part in name.split(|character: char| !character.is_ascii_alphabetic()).filter(|part| !part.is_empty()) {
        let is_lower = |index: usize| part.as_bytes().get(index).is_some_and(u8::is_ascii_lowercase);
        let mut start = 0;
        for index in 1..part.len() {
            if !is_lower(index) && (is_lower(index - 1) || is_lower(index + 1)) {
                words.push(part[start..index].to_ascii_lowercase());
                start = index;
            }
        }
        words.push(part[start..].to_ascii_lowercase());
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    fn findings_in(text: &str) -> Vec<Finding> {
        check(&Workspace::of(vec![source("node/src/a.rs", text)]))
    }

    #[test]
    fn a_retired_word_is_refused_in_any_case_and_form() {
        for name in "desk _desk2 r#desk HTTPDoor WISHES_MAX isMended judging shelves OutsideSystems".split(' ') {
            assert_eq!(findings_in(&format!("fn a() {{ let {name} = 1; }}")).len(), 1, "{name}");
        }
        assert_eq!(findings_in("macro_rules! a { ($desk:ident) => {}; }").len(), 1);
    }

    #[test]
    fn a_finding_names_the_first_use_and_the_standard_term() {
        let advice = "`patience_ms`: \"patience\" is retired; use a standard term, such as timeout";
        let findings = findings_in("\nfn a(patience_ms: u64) -> u64 {\n    patience_ms\n}");
        assert_eq!(findings, [Finding::new("vocabulary", "node/src/a.rs", 2, advice)]);
    }

    #[test]
    fn ordinary_names_pass() {
        for name in "withdraw Withdrawn amendment extend handshake headroom desktop masking rotate_right RingBuffer".split(' ') {
            assert!(findings_in(&format!("fn {name}() {{}}")).is_empty(), "{name}");
        }
    }

    #[test]
    fn a_file_or_folder_is_reported_once() {
        let mut workspace = Workspace::of(Vec::new());
        workspace.files = ["node/doors/a.rs", "node/doors/b.rs", "proto/wish.proto"].map(String::from).to_vec();
        let paths: Vec<String> = check(&workspace).into_iter().map(|finding| finding.path).collect();
        assert_eq!(paths, ["node/doors", "proto/wish.proto"]);
    }

    #[test]
    fn a_released_name_may_be_used_but_not_declared() {
        assert!(findings_in("struct A { wish: v1::CertificateWish } enum Row { Wish(A) }").is_empty());
        for text in ["mod wish {}", "struct Wish;", "type Wish = A;", "fn wish() {}", "use a::B as Wish;", "fn a(wish_id: A) {}"]
        {
            assert_eq!(findings_in(text).len(), 1, "{text}");
        }
    }

    #[test]
    fn comments_and_literals_are_not_names() {
        assert!(findings_in("/// desk\nfn a() { b(\"desk\", b\"desk\", r#\"desk\"#) }").is_empty());
    }

    #[test]
    fn tests_and_tools_are_checked_too() {
        for path in ["node/tests/a.rs", "chaos/src/a.rs", "cluster-tests/tests/a.rs", "ops/bench/src/a.rs", "ops/scan/src/a.rs"] {
            assert_eq!(check(&Workspace::of(vec![source(path, "struct Judge;")])).len(), 1, "{path}");
        }
        assert_eq!(findings_in("#[cfg(test)]\nmod tests {\n    #[test]\n    fn a_stranger_is_refused() {}\n}").len(), 1);
    }

    #[test]
    fn in_tests_and_tools_only_the_paths_of_rust_files_are_checked() {
        let rust = ["chaos/src/judge.rs", "node/tests/desk/a.rs"];
        let others = ["chaos/plans/trouble.toml", "node/tests/golden/wish.json", "ops/cli/e2e/door.py", "ops/shelf/mend.sh"];
        let mut workspace = Workspace::of(Vec::new());
        workspace.files = rust.into_iter().chain(others).map(String::from).collect();
        let paths: Vec<String> = check(&workspace).into_iter().map(|finding| finding.path).collect();
        assert_eq!(paths, ["chaos/src/judge.rs", "node/tests/desk"]);
    }
}
