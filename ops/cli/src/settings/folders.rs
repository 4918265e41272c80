//! The folders of secrets that the project file names.

use super::{ProjectFile, Session};
use crate::exit::Failure;

impl Session {
    /// The folder of `holdfast init FOLDER`, with its trailing slash. It applies in every environment.
    pub(crate) fn project_folder(&self) -> Result<Option<String>, Failure> {
        let Some(root) = self.project_root() else { return Ok(None) };
        if let Some(cached) = self.project_folder.get() {
            return Ok(cached.clone());
        }
        let read = ProjectFile::read(root)?.folder;
        Ok(self.project_folder.get_or_init(|| read).clone())
    }

    /// Returns the folders whose secrets `run` gives to its program, for use in hints. Empty if the project file is missing or
    /// invalid.
    pub(crate) fn project_prefixes(&self) -> Vec<String> {
        let file = self.project_root().and_then(|root| ProjectFile::read(root).ok());
        file.iter().flat_map(ProjectFile::folders).collect()
    }
}
