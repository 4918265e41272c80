//! Checks the manual: generated pages are up to date, and every page, test and message that is referred to exists.

use std::collections::HashSet;

use crate::{finding::Finding, manual, source::Token, workspace::Workspace};

/// The extensions of the files that are searched for references to pages.
const EXTENSIONS: &[&str] = &[".rs", ".md", ".toml", ".sh", ".py", ".proto"];
const PAGES: &str = "ops/docs/";
/// The incident guide, which maps error messages to remedies.
const INCIDENTS: &str = "ops/docs/operate/emergency.md";
/// Quoted messages that are not literals in our sources: they come from the operating system, or are assembled at run time.
const NOT_IN_SOURCES: &[&str] = &["No space left on device", "Permission denied", "clock of node"];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let mut findings = stale_pages(workspace);
    findings.extend(undocumented_metrics(workspace));
    findings.extend(missing_tests(workspace));
    findings.extend(missing_messages(workspace));
    let pages: HashSet<&str> = workspace.files.iter().map(String::as_str).collect();
    let texts = workspace.files.iter().filter(|path| EXTENSIONS.iter().any(|suffix| path.ends_with(suffix)));
    for path in texts.filter(|path| !path.starts_with("ops/xtask/")) {
        let text = workspace.text_of(path).unwrap_or_default();
        for (index, line) in text.lines().enumerate() {
            let mut missing: Vec<String> = page_paths(line).into_iter().filter(|page| !pages.contains(page.as_str())).collect();
            if path.ends_with(".md") {
                let targets = links(line).into_iter().filter(|target| !link_exists(workspace, path, target));
                missing.extend(targets.map(str::to_owned));
            }
            let advice = |page: String| format!("{page} does not exist: refer to the page that has this content now");
            findings.extend(missing.into_iter().map(|page| Finding::new("manual", path, index + 1, advice(page))));
        }
    }
    findings
}

/// Reports generated pages that differ from what the sources produce.
fn stale_pages(workspace: &Workspace) -> Vec<Finding> {
    let pages = match manual::pages(workspace) {
        Ok(pages) => pages,
        Err(finding) => return vec![finding],
    };
    let stale = pages.into_iter().filter(|page| workspace.text_of(page.path).as_deref() != Some(&page.text));
    stale.map(|page| Finding::new("manual", page.path, 0, "is out of date: run `cargo xtask bless`")).collect()
}

/// Reports metrics that the code records but that are missing from the tables behind the metrics reference.
fn undocumented_metrics(workspace: &Workspace) -> Vec<Finding> {
    let known = manual::metric_names(workspace).unwrap_or_default();
    let is_call = |words: &&[Token]| words[0].text == "metrics" && words[4].text == "!" && words[6].text.starts_with('"');
    let mut findings = Vec::new();
    for source in workspace.product_sources() {
        for words in source.tokens.windows(7).filter(is_call).filter(|words| !source.is_test_line(words[0].line)) {
            let name = words[6].text.trim_matches('"');
            if !known.iter().any(|known| known == name) {
                findings.push(Finding::new(
                    "manual",
                    &source.path,
                    words[6].line,
                    format!("{name} is not in any table of metrics: add it to its feature's metrics.rs or to prometheus.rs"),
                ));
            }
        }
    }
    findings
}

/// Reports tests that the manual refers to but that do not exist.
fn missing_tests(workspace: &Workspace) -> Vec<Finding> {
    let python: Vec<_> =
        workspace.files.iter().filter(|path| path.ends_with(".py")).filter_map(|path| workspace.text_of(path)).collect();
    let in_rust = workspace.sources.iter().flat_map(|source| functions(&source.text, "fn "));
    let functions: HashSet<&str> = in_rust.chain(python.iter().flat_map(|text| functions(text, "def "))).collect();
    // Some parameters of the Vault API have five words too.
    let is_parameter = |name: &str| {
        let quoted = format!("\"{name}\"");
        workspace.product_sources().any(|source| source.path.starts_with("node/http/") && source.text.contains(&quoted))
    };
    let mut findings = Vec::new();
    for path in workspace.files.iter().filter(|path| path.starts_with(PAGES) && path.ends_with(".md")) {
        let text = workspace.text_of(path).unwrap_or_default();
        for (index, line) in text.lines().enumerate() {
            let missing = tests_in(line).filter(|test| !functions.contains(test) && !is_parameter(test));
            let advice = |test| format!("there is no test {test}: refer to the test that covers this now");
            findings.extend(missing.map(|test| Finding::new("manual", path, index + 1, advice(test))));
        }
    }
    findings
}

/// Reports messages that the incident guide quotes but that no program prints. An operator could not find the guide's entry by them.
fn missing_messages(workspace: &Workspace) -> Vec<Finding> {
    let programs = workspace.product_sources().filter(|source| !source.path.starts_with("ops/xtask/"));
    let program_texts: Vec<String> = programs.map(|source| join_continued_lines(&source.text)).collect();
    let page = workspace.text_of(INCIDENTS).unwrap_or_default();
    let mut findings = Vec::new();
    for (index, line) in page.lines().enumerate().filter(|(_, line)| line.starts_with('|')) {
        let missing = quoted_messages(line)
            .filter(|words| !NOT_IN_SOURCES.contains(words) && !program_texts.iter().any(|text| text.contains(*words)));
        let advice = |words| format!("no program prints `{words}`: quote the current message");
        findings.extend(missing.map(|words| Finding::new("manual", INCIDENTS, index + 1, advice(words))));
    }
    findings
}

/// The fixed parts of the messages that a table row quotes, without numbers and placeholders.
fn quoted_messages(row: &str) -> impl Iterator<Item = &str> {
    const BYTES_MIN: usize = 8;
    let quoted = row.split('`').skip(1).step_by(2);
    let pieces = quoted.flat_map(|text| text.split(|character: char| "…:".contains(character) || character.is_ascii_digit()));
    pieces.map(str::trim).filter(|words| words.len() >= BYTES_MIN)
}

/// Joins the lines of string literals that are continued with a backslash.
fn join_continued_lines(source: &str) -> String {
    let mut parts = source.split("\\\n");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| text + part.trim_start())
}

fn functions<'a>(text: &'a str, keyword: &'static str) -> impl Iterator<Item = &'a str> {
    text.split(keyword).skip(1).filter_map(|rest| rest.split(['(', '<']).next())
}

/// The test names in a line: snake_case names of five or more words in backticks. Names that begin with `holdfast_` are metrics.
fn tests_in(line: &str) -> impl Iterator<Item = &str> {
    let is_name_character = |character: char| character.is_ascii_lowercase() || character.is_ascii_digit() || character == '_';
    let quoted = line.split('`').skip(1).step_by(2);
    quoted.filter(move |text| {
        text.matches('_').count() > 3 && !text.starts_with("holdfast_") && text.chars().all(is_name_character)
    })
}

/// The pages that a line refers to by their path from the repository root.
fn page_paths(line: &str) -> Vec<String> {
    let starts = line.match_indices(PAGES).map(|(at, _)| &line[at..]);
    let is_path_character = |character: char| character.is_ascii_alphanumeric() || "/._-".contains(character);
    let paths = starts.map(|rest| rest.split(|character| !is_path_character(character)).next().unwrap_or_default());
    paths.filter_map(|path| path.find(".md").map(|end| path[..end + 3].to_owned())).collect()
}

/// Targets of the links in a line: `[text](target)`.
fn links(line: &str) -> Vec<&str> {
    let targets = line.match_indices("](").filter_map(|(at, _)| line[at + 2..].split(')').next());
    targets.filter(|target| !target.contains("://")).collect()
}

/// Whether the target of a link exists: the file, and the heading if the link has an anchor.
pub(super) fn link_exists(workspace: &Workspace, from: &str, target: &str) -> bool {
    let (file, heading) = target.split_once('#').unwrap_or((target, ""));
    let path = if file.is_empty() { from.to_owned() } else { join(from, file) };
    if heading.is_empty() {
        return workspace.root.join(path).exists();
    }
    let text = workspace.text_of(&path).unwrap_or_default();
    text.lines().filter(|line| line.starts_with('#')).any(|line| anchor(line) == heading)
}

/// Resolves a relative link in the file `from`.
fn join(from: &str, target: &str) -> String {
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in target.split('/').filter(|part| *part != ".") {
        if part == ".." {
            parts.pop();
        } else {
            parts.push(part);
        }
    }
    parts.join("/")
}

/// The anchor by which links refer to a heading.
fn anchor(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase();
    let kept = text.chars().filter(|character| character.is_alphanumeric() || " -_".contains(*character));
    kept.map(|character| if character == ' ' { '-' } else { character }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_are_found_by_their_path_and_by_links() {
        assert_eq!(page_paths("see `ops/docs/use/idea.md`, and ops/docs/a.md."), ["ops/docs/use/idea.md", "ops/docs/a.md"]);
        assert_eq!(links("[a](b.md#c) and [d](https://e.f) (g)"), ["b.md#c"]);
        assert_eq!(join("ops/docs/use/idea.md", "../audit/journal.md"), "ops/docs/audit/journal.md");
        assert_eq!(anchor("## What `[node]` holds, exactly"), "what-node-holds-exactly");
    }

    #[test]
    fn tests_are_found_by_their_names() {
        let line = "| a read | `a_read_leaves_a_record`, `cargo xtask test`, `holdfast_reads_by_one_total`, `to_str` |";
        assert_eq!(tests_in(line).collect::<Vec<_>>(), ["a_read_leaves_a_record"]);
        assert_eq!(functions("async fn one() {} fn two<T>(", "fn ").collect::<Vec<_>>(), ["one", "two"]);
    }

    #[test]
    fn quoted_messages_are_extracted_without_their_variable_parts() {
        let row = "| 3 | two are down | `nothing heard yet of node 2`, `… is damaged at offset …`, `storage: …` | [a](b.md) |";
        assert_eq!(quoted_messages(row).collect::<Vec<_>>(), ["nothing heard yet of node", "is damaged at offset"]);
        assert_eq!(join_continued_lines("\"one \\\n    text\""), "\"one text\"");
    }

    #[test]
    fn a_broken_link_is_found() {
        let folder = std::path::PathBuf::from(env!("CARGO_MANIFEST_DIR"));
        let mut workspace = Workspace::of(Vec::new());
        workspace.root = folder;
        assert!(link_exists(&workspace, "src/main.rs", "rules.rs"));
        assert!(!link_exists(&workspace, "src/main.rs", "rule.rs"));
    }
}
