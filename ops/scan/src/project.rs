//! The top of a project, and the settings files that are committed there.

use std::path::{Path, PathBuf};

use crate::{
    error::Error,
    git::{self, ObjectReader},
    glob::Globs,
    report::Report,
    settings_file,
};

/// Patterns of paths that every scan of the project leaves out.
pub(crate) const IGNORE_FILE: &str = ".holdfast-scanignore";

/// The repository that contains `path`. Without one, it is the directory itself, or the working directory for a file.
pub(crate) fn root(path: &Path) -> PathBuf {
    git::repository_root(path).unwrap_or_else(|| if path.is_dir() { path.to_owned() } else { ".".into() })
}

/// Reads a settings file. A bare repository has it in the last commit of `range`, or else in `HEAD`.
pub(crate) fn read(root: &Path, range: Option<&str>, name: &str) -> Result<Option<String>, Error> {
    let file = root.join(name);
    if file.exists() {
        return settings_file::read(&file).map(Some);
    }
    let Some(id) = git::is_git_directory(root).then(|| committed(root, range.unwrap_or("HEAD"), name)).flatten() else {
        return Ok(None);
    };
    let mut text = None;
    ObjectReader::start(root)
        .and_then(|mut objects| objects.read(&id, [].into_iter(), |_, content| text = Some(settings_file::read_from(content))))
        .map_err(|error| Error(error.to_string()))?;
    text.transpose()
}

/// The patterns of the ignore file. A mistake in it makes the scan incomplete.
pub(crate) fn ignored(root: &Path, range: Option<&str>, report: &mut Report) -> Globs {
    let text = read(root, range, IGNORE_FILE).inspect_err(|error| report.fail(IGNORE_FILE, error.to_string()));
    let text = text.ok().flatten().unwrap_or_default();
    let mut globs = Globs::default();
    for (index, line) in text.lines().map(str::trim).enumerate().filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
        if let Err(error) = globs.add(line) {
            report.fail(IGNORE_FILE, format!("line {}: {error}", index + 1));
        }
    }
    globs
}

/// The file's object. If the range is invalid, the scan itself reports that.
fn committed(repository: &Path, range: &str, name: &str) -> Option<String> {
    let tip = git::line(repository, &["rev-list", "--max-count=1", "--end-of-options", range, "--"]).ok()?;
    git::line(repository, &["rev-parse", "--verify", "--quiet", &format!("{tip}:{name}")]).ok()
}
