//! Loads a repository's project file, with the env files and templates that it references.
//!
//! The file comes with a repository, so it is not trusted: it names no cluster, runs no command, and writes nothing outside its folder.

use std::path::{Component, Path, PathBuf};

use crate::{
    delivery::Selection,
    exit::Failure,
    output::time,
    project_view::project_selection,
    settings::{PROJECT_FILE, ProjectFile, resolve_path},
    templates::Template,
};

const HOUR_MS: u64 = 60 * 60 * 1000;
const TTL_MS_DEFAULT: u64 = 8 * HOUR_MS;
const TTL_MS_MAX: u64 = 7 * 24 * HOUR_MS;

/// A repository with a `.holdfast.toml`.
pub(crate) struct Project {
    pub(crate) root: PathBuf,
    pub(crate) environment: String,
    pub(crate) ttl_ms: u64,
    /// How long a cached value is used after it was read; 0 turns the cache off.
    pub(crate) cache_ttl_ms: u64,
    /// Empty means those of the user's own token.
    pub(crate) policies: Vec<String>,
    pub(crate) proxies: Vec<String>,
    pub(crate) selection: Selection,
    pub(crate) templates: Vec<Template>,
}

impl Project {
    /// The selection is for `used`, or else for the file's own environment.
    pub(crate) fn load(root: &Path, used: Option<&str>) -> Result<Project, Failure> {
        let file = ProjectFile::read(root)?;
        let path = root.join(PROJECT_FILE);
        let invalid = |why: String| ProjectFile::invalid(root, why);
        let ttl_ms = file.ttl.as_deref().map_or(Ok(TTL_MS_DEFAULT), parse_ttl).map_err(|why| invalid(format!("ttl: {why}")))?;
        let cache_ttl_ms = file.cache_ttl.as_deref().map_or(Ok(TTL_MS_MAX), time::parse_duration_ms);
        let cache_ttl_ms = cache_ttl_ms.map_err(|why| invalid(format!("cache_ttl: {why}")))?;
        let selection = project_selection(root, &file, used.unwrap_or(&file.environment))?;
        for table in &file.template {
            if table.command.is_some() || table.owner.is_some() || table.group.is_some() {
                return Err(invalid("command, owner and group are settings of `holdfast agent`, not of a session".to_owned()));
            }
            if !is_inside(root, &resolve_path(&path, &table.destination)) {
                return Err(invalid(format!("the destination {} is outside the working tree", table.destination.display())));
            }
        }
        let environment = file.environment;
        let policies = file.policies;
        let proxies = file.proxies;
        let templates = Template::load_all(file.template, &path)?;
        Ok(Project { root: root.to_owned(), environment, ttl_ms, cache_ttl_ms, policies, proxies, selection, templates })
    }
}

/// Parses a session TTL into milliseconds.
pub(crate) fn parse_ttl(text: &str) -> Result<u64, String> {
    let ttl_ms = time::parse_duration_ms(text)?;
    if (1000..=TTL_MS_MAX).contains(&ttl_ms) { Ok(ttl_ms) } else { Err("a session lasts between 1s and 7d".to_owned()) }
}

/// Whether `path` is below `root` and not in `.git`, also through symbolic links.
fn is_inside(root: &Path, path: &Path) -> bool {
    let is_plain = |part: Component<'_>| matches!(part, Component::Normal(name) if !name.eq_ignore_ascii_case(".git"));
    let is_below = |path: &Path| path.strip_prefix(root).is_ok_and(|rest| rest.components().all(is_plain));
    let existing = path.ancestors().skip(1).find(|folder| folder.symlink_metadata().is_ok());
    is_below(path) && existing.and_then(|folder| folder.canonicalize().ok()).is_some_and(|folder| is_below(&folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repository_cannot_have_files_written_outside_its_working_tree() {
        let folder = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        std::os::unix::fs::symlink(outside.path(), root.join("link")).unwrap();
        for path in ["a", "./a", "new/folder/a"] {
            assert!(is_inside(&root, &root.join(path)), "{path}");
        }
        for path in ["../a", "new/../../a", "/a", "link/a", "link/new/a", ".git/hooks/pre-commit"] {
            assert!(!is_inside(&root, &root.join(path)), "{path}");
        }
    }
}
