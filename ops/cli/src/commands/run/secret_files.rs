//! `run --file`: variables whose values are in private files for as long as the program runs.

use std::{
    fs::Permissions,
    os::unix::{ffi::OsStrExt, fs::PermissionsExt},
    path::{Path, PathBuf},
};

use tempfile::TempDir;
use zeroize::Zeroizing;

use crate::{
    delivery::Selection,
    documents::env_lines::is_variable,
    exit::{Exit, Failure},
    secret_file::write_atomically,
    variables::Variables,
};

/// Linux keeps this folder in memory.
const SHARED_MEMORY: &str = "/dev/shm";

/// A private folder with one file for each name. Dropping it deletes the folder.
pub(super) struct SecretFiles {
    names: Vec<String>,
    /// `None` without `--file`.
    folder: Option<TempDir>,
}

impl SecretFiles {
    /// Creates the folder. Fails if one of `names` is missing and not optional.
    pub(super) fn new(names: &[String], selection: &Selection, variables: &Variables) -> Result<SecretFiles, Failure> {
        let is_inherited = |name: &String| selection.preserve_env && std::env::var_os(name).is_some();
        let is_missing =
            |name: &&String| variables.get(name).is_none() && !selection.optional.contains(name) && !is_inherited(name);
        if let Some(name) = names.iter().find(is_missing) {
            let hint = "name a variable that the program gets; `holdfast ls` shows the secrets that they come from";
            return Err(Failure::new(Exit::NotFound, format!("cannot use --file {name}"), "there is no such variable").hint(hint));
        }
        let folder = if names.is_empty() { None } else { Some(create_folder("--file")?) };
        Ok(SecretFiles { names: names.to_vec(), folder })
    }

    /// Returns `variables` as the program gets them: with the path of its file in place of each such value.
    pub(super) fn with_paths(&self, variables: &Variables) -> Variables {
        let mut replaced = variables.clone();
        for (name, path) in self.paths().filter(|file| variables.get(file.0).is_some()) {
            replaced.set(name, Some(Zeroizing::new(path.as_os_str().as_bytes().to_vec())));
        }
        replaced
    }

    /// Replaces each file atomically, and deletes that of an optional variable that is gone.
    pub(super) fn write(&self, variables: &Variables) -> Result<(), Failure> {
        for (name, path) in self.paths() {
            let written = match variables.get(name) {
                Some(value) => write_atomically(&path, value, true),
                None if path.exists() => std::fs::remove_file(&path),
                None => Ok(()),
            };
            written.map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))?;
        }
        Ok(())
    }

    /// Deletes the folder now, for a process that exits without running destructors.
    pub(super) fn remove(&self) -> Result<(), Failure> {
        let Some(folder) = self.folder.as_ref().map(TempDir::path).filter(|folder| folder.exists()) else { return Ok(()) };
        std::fs::remove_dir_all(folder).map_err(|error| Failure::io(format!("cannot delete {}", folder.display()), &error))
    }

    fn paths(&self) -> impl Iterator<Item = (&str, PathBuf)> {
        self.names.iter().filter_map(|name| Some((name.as_str(), self.folder.as_ref()?.path().join(name))))
    }
}

/// Checks the values of `--file`, which also become file names. An env file can have names with `/` and `.`.
pub(super) fn check_names(names: &[String]) -> Result<(), Failure> {
    if names.iter().all(|name| is_variable(name)) {
        return Ok(());
    }
    Err(Failure::usage("cannot use --file", "it takes a variable's name, not a path", "write it as in --file TLS_KEY"))
}

/// Prefers a location in memory, so that no value reaches a disk. `purpose` is for the error.
pub(super) fn create_folder(purpose: &str) -> Result<TempDir, Failure> {
    let create = |parent: &Path| {
        tempfile::Builder::new().prefix("holdfast-run-").permissions(Permissions::from_mode(0o700)).tempdir_in(parent)
    };
    let runtime = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from).filter(|path| path.is_absolute());
    let in_memory = runtime.into_iter().chain([PathBuf::from(SHARED_MEMORY)]).find_map(|parent| create(&parent).ok());
    let temporary = std::env::temp_dir();
    let failed = |error| Failure::io(format!("cannot create a folder for {purpose} in {}", temporary.display()), &error);
    in_memory.map_or_else(|| create(&temporary).map_err(failed), Ok)
}
