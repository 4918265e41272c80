//! Requires tests to use each dependency with the same Cargo features as the binaries. One extra feature makes `cargo test` recompile
//! that package and everything that depends on it.

use std::{collections::BTreeMap, process::Command};

use crate::{finding::Finding, workspace::Workspace};

/// For each package, every distinct set of features with which it is compiled.
type Features = BTreeMap<String, Vec<String>>;

/// How `cargo tree` marks a package that it has already listed with the same features.
const ALREADY_LISTED_MARK: &str = " (*)";

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    match (features(workspace, "normal,build"), features(workspace, "normal,build,dev")) {
        (Ok(programs), Ok(tests)) => compare(&programs, &tests),
        (Err(error), _) | (_, Err(error)) => vec![Finding::new("features", "Cargo.toml", 0, error)],
    }
}

fn compare(programs: &Features, tests: &Features) -> Vec<Finding> {
    let findings = programs.iter().filter_map(|(package, known)| {
        let new = tests.get(package)?.iter().find(|features| !known.contains(features))?;
        let advice = format!(
            "tests need {package} with other features than the programs ({new}): enable the same for both, or it is compiled twice"
        );
        Some(Finding::new("features", "Cargo.toml", 0, advice))
    });
    findings.collect()
}

fn features(workspace: &Workspace, edges: &str) -> Result<Features, String> {
    let mut command = Command::new("cargo");
    command.args(["tree", "--workspace", "--locked", "--prefix", "none", "--edges", edges, "--format", "{p}\t{f}"]);
    let output = command.current_dir(&workspace.root).output().map_err(|error| format!("`cargo tree` did not start: {error}"))?;
    if !output.status.success() {
        return Err(format!("`cargo tree` failed: {}", String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok(parse(&String::from_utf8_lossy(&output.stdout)))
}

fn parse(tree: &str) -> Features {
    let mut found = Features::new();
    for (package, features) in tree.lines().filter_map(|line| line.trim_end_matches(ALREADY_LISTED_MARK).split_once('\t')) {
        let known = found.entry(package.to_owned()).or_default();
        if !known.iter().any(|known| known == features) {
            known.push(features.to_owned());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_only_feature_is_found_and_a_test_only_package_is_allowed() {
        let programs = parse("regex v1\tstd\nsyn v2\tfull\nsyn v2\tfull,visit\n");
        assert!(compare(&programs, &parse("regex v1\tstd\nsyn v2\tfull (*)\nproptest v1\tstd\n")).is_empty());
        let found = compare(&programs, &parse("regex v1\tstd,unicode\nsyn v2\tfull\n"));
        assert_eq!(found.len(), 1);
        assert!(found[0].to_string().contains("regex v1 with other features than the programs (std,unicode)"), "{}", found[0]);
    }
}
