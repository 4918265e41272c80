//! The folders of secrets that the project file names, and the view of their variables.

use std::sync::{Arc, PoisonError};

use super::{ProjectFile, Session};
use crate::{
    exit::Failure,
    project_view::{LocalFiles, ProjectView},
};

impl Session {
    /// The project's view for commands on stored secrets, opened once for each environment. `None` outside a project.
    ///
    /// It leaves out a local file that is missing or invalid, and warns about that once.
    pub(crate) fn project_view(&self) -> Result<Option<Arc<ProjectView>>, Failure> {
        if self.project_root().is_none() {
            return Ok(None);
        }
        let mut views = self.project_views.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(view) = views.iter().find(|view| self.environment().is_ok_and(|name| name == view.environment)) {
            return Ok(Some(view.clone()));
        }
        let Some(view) = ProjectView::open(self, LocalFiles::Usable)?.map(Arc::new) else { return Ok(None) };
        if views.iter().all(|other| other.ignored.is_empty()) {
            view.ignored.iter().for_each(|warning| self.out.warn(warning));
        }
        views.push(view.clone());
        Ok(Some(view))
    }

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
