//! Refuses markers of unfinished work, and tests that never run. Open work belongs in the issue tracker.

use crate::{
    finding::Finding,
    source::Source,
    workspace::{Target, Workspace},
};

const MACROS: &[&str] = &["todo", "unimplemented"];
const MARKERS: &[&str] = &["TODO", "FIXME", "XXX", "Under construction"];
/// The extensions of the other files that are searched for markers.
const EXTENSIONS: &[&str] = &[".proto", ".toml", ".sh", ".py", ".yml", ".yaml"];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let mut findings: Vec<Finding> = workspace.sources.iter().flat_map(check_source).collect();
    let targets = workspace.packages.iter().flat_map(|package| &package.targets);
    findings.extend(targets.flat_map(|target| tests_never_run(target, &workspace.sources)));
    for path in workspace.files.iter().filter(|path| EXTENSIONS.iter().any(|extension| path.ends_with(extension))) {
        findings.extend(check_text(path, &workspace.text_of(path).unwrap_or_default()));
    }
    findings
}

fn check_source(source: &Source) -> Vec<Finding> {
    // This rule also applies to test code.
    let mut findings = check_text(&source.path, &source.comments());
    for pair in source.tokens.windows(2).filter(|pair| pair[1].text == "!" && MACROS.contains(&pair[0].text.as_str())) {
        let advice = format!("{}! is left in the code: implement this case or remove it", pair[0].text);
        findings.push(Finding::new("unfinished", &source.path, pair[0].line, advice));
    }
    let ignored = source.tokens.windows(3).filter(|window| window[0].text == "#" && window[1].text == "[");
    for window in ignored.filter(|window| window[2].text == "ignore") {
        findings.push(Finding::new(
            "unfinished",
            &source.path,
            window[2].line,
            "an ignored test checks nothing: fix it or delete it",
        ));
    }
    findings
}

/// Reports tests in a library whose manifest has `test = false`.
fn tests_never_run(target: &Target, sources: &[Source]) -> Vec<Finding> {
    let Some(folder) = target.src_path.strip_suffix("lib.rs").filter(|_| !target.test) else { return Vec::new() };
    let library_sources = sources.iter().filter(|source| source.path.starts_with(folder));
    let tests =
        library_sources.flat_map(|source| source.outline.test_lines.iter().map(move |lines| (&source.path, *lines.start())));
    let advice = "this test is never run, because the manifest has `test = false` for the library: move it to the `tests` folder";
    tests.map(|(path, line)| Finding::new("unfinished", path, line, advice)).collect()
}

fn check_text(path: &str, text: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (index, line) in text.lines().enumerate() {
        if let Some(marker) = MARKERS.iter().find(|marker| line.contains(**marker)) {
            findings.push(Finding::new(
                "unfinished",
                path,
                index + 1,
                format!("`{marker}`: do the work, or open an issue and remove the marker"),
            ));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    #[test]
    fn markers_macros_and_ignored_tests_are_found() {
        let text =
            format!("// {} later\nfn a() {{ {}!() }}\n#[test]\n#[{} = \"slow\"]\nfn b() {{}}\n", MARKERS[0], MACROS[0], "ignore");
        let lines: Vec<_> = check_source(&source("node/src/a.rs", &text)).iter().map(|finding| finding.line).collect();
        assert_eq!(lines, [1, 2, 4]);
    }

    #[test]
    fn a_test_that_never_runs_is_found() {
        let library = |test| Target { src_path: "node/domain/src/lib.rs".to_owned(), test };
        let sources = ["node/domain/src/a.rs", "node/src/a.rs"].map(|path| source(path, "#[test]\nfn a() {}\n"));
        let found = tests_never_run(&library(false), &sources);
        assert_eq!(
            found.iter().map(|finding| (finding.path.as_str(), finding.line)).collect::<Vec<_>>(),
            [("node/domain/src/a.rs", 1)]
        );
        assert!(tests_never_run(&library(true), &sources).is_empty());
    }

    #[test]
    fn a_marker_in_a_string_literal_is_ignored() {
        let text = format!("const A: &str = \"{}\"; fn ignore() {{}}", MARKERS[0]);
        assert!(check_source(&source("node/src/a.rs", &text)).is_empty());
        assert_eq!(check_text("proto/a.proto", &format!("\n// {}", MARKERS[1]))[0].line, 2);
    }
}
