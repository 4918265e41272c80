//! Loads the files, parsed sources and packages of the workspace for the rules.

use std::{
    collections::HashSet,
    path::{Path, PathBuf},
    process::Command,
};

use serde::Deserialize;

use crate::source::Source;

/// The input of every rule.
pub(crate) struct Workspace {
    pub(crate) root: PathBuf,
    /// Every file that git tracks or would track, relative to the root, sorted.
    pub(crate) files: Vec<String>,
    pub(crate) sources: Vec<Source>,
    pub(crate) packages: Vec<Package>,
}

/// A package of the workspace, as `cargo metadata` reports it.
#[derive(Debug, Deserialize)]
pub(crate) struct Package {
    pub(crate) name: String,
    pub(crate) manifest_path: String,
    pub(crate) dependencies: Vec<Dependency>,
    pub(crate) targets: Vec<Target>,
}

/// A library or binary target of a package.
#[derive(Debug, Deserialize)]
pub(crate) struct Target {
    /// The path of its crate root.
    pub(crate) src_path: String,
    /// Whether the tests in its sources are run.
    pub(crate) test: bool,
}

/// A dependency of a package.
#[derive(Debug, Deserialize)]
pub(crate) struct Dependency {
    pub(crate) name: String,
    /// `dev`, `build`, or `None` for a normal dependency.
    pub(crate) kind: Option<String>,
    /// Present for packages of the workspace.
    pub(crate) path: Option<String>,
}

/// The root of the workspace that this program was built in.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

impl Workspace {
    /// Reads the workspace this program was built in.
    pub(crate) fn load() -> Result<Workspace, String> {
        let root = root().canonicalize().map_err(|error| format!("workspace root: {error}"))?;
        let files = files_known_to_git(&root)?;
        let packages = packages(&root)?;
        let mut sources = Vec::new();
        for path in files.iter().filter(|path| path.ends_with(".rs")) {
            let text = std::fs::read_to_string(root.join(path)).map_err(|error| format!("{path}: {error}"))?;
            sources.push(Source::parse(path, text)?);
        }
        mark_test_files(&mut sources);
        Ok(Workspace { root, files, sources, packages })
    }

    /// The sources other than test files. They may still contain inline test modules.
    pub(crate) fn product_sources(&self) -> impl Iterator<Item = &Source> {
        self.sources.iter().filter(|source| !source.is_test)
    }

    /// The contents of a workspace file, or `None` if it cannot be read as UTF-8.
    pub(crate) fn text_of(&self, path: &str) -> Option<String> {
        std::fs::read_to_string(self.root.join(path)).ok()
    }
}

/// The files that git tracks, and the untracked files that it does not ignore.
fn files_known_to_git(root: &Path) -> Result<Vec<String>, String> {
    let listed = run_for_stdout(root, "git", &["ls-files", "--cached", "--others", "--exclude-standard", "-z"])?;
    let paths = listed.split('\0').filter(|path| !path.is_empty() && root.join(path).is_file());
    let mut files: Vec<String> = paths.map(str::to_owned).collect();
    files.sort();
    files.dedup();
    Ok(files)
}

fn packages(root: &Path) -> Result<Vec<Package>, String> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Package>,
    }
    let text = run_for_stdout(root, "cargo", &["metadata", "--no-deps", "--format-version", "1"])?;
    let mut metadata: Metadata = serde_json::from_str(&text).map_err(|error| format!("cargo metadata: {error}"))?;
    let prefix = format!("{}/", root.display());
    for package in &mut metadata.packages {
        let paths = package.targets.iter_mut().map(|target| &mut target.src_path).chain([&mut package.manifest_path]);
        paths.for_each(|path| *path = path.trim_start_matches(&prefix).to_owned());
    }
    Ok(metadata.packages)
}

fn run_for_stdout(root: &Path, program: &str, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(program).args(arguments).current_dir(root).output();
    let output = output.map_err(|error| format!("{program}: {error}"))?;
    if !output.status.success() {
        return Err(format!("{program} {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim()));
    }
    String::from_utf8(output.stdout).map_err(|error| format!("{program}: {error}"))
}

/// Marks `name.rs` and all files below `name/` as test code for each `#[cfg(test)] mod name;`.
pub(crate) fn mark_test_files(sources: &mut [Source]) {
    let mut roots = HashSet::new();
    for source in sources.iter() {
        for module in source.outline.modules.iter().filter(|module| module.is_test_file) {
            roots.insert(format!("{}/{}", child_module_folder(&source.path), module.name));
        }
    }
    for source in sources {
        let is_in_module = |root: &String| source.path == format!("{root}.rs") || source.path.starts_with(&format!("{root}/"));
        source.is_test |= roots.iter().any(is_in_module);
    }
}

/// The folder that contains the child modules of a file.
fn child_module_folder(path: &str) -> String {
    let (folder, file) = path.rsplit_once('/').unwrap_or((".", path));
    match file.trim_end_matches(".rs") {
        "lib" | "main" | "mod" => folder.to_owned(),
        stem => format!("{folder}/{stem}"),
    }
}

#[cfg(test)]
impl Workspace {
    /// An in-memory workspace for tests.
    pub(crate) fn of(sources: Vec<Source>) -> Workspace {
        let mut sources = sources;
        mark_test_files(&mut sources);
        let files = sources.iter().map(|source| source.path.clone()).collect();
        Workspace { root: PathBuf::new(), files, sources, packages: Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    #[test]
    fn the_file_of_a_cfg_test_module_is_test_code() {
        let files = vec![source("raft/src/lib.rs", "#[cfg(test)]\nmod fake;\nmod log;\n"), source("raft/src/fake.rs", "")];
        let workspace = Workspace::of(files);
        assert!(!workspace.sources[0].is_test);
        assert!(workspace.sources[1].is_test);
    }
}
