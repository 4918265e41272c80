//! The resolved view of a project: its variables, each with its source. Every command that shows or uses them goes through it.
//!
//! Precedence, lowest first: `shared` in order, `folder`, `env_files`, `[variables]`, the personal override.
//!
//! A secret is hidden if a higher source has a variable of its name. A hidden secret is not read, so its fields set no variables.
//! The one exception is a field that `required` or a `${…}` names, if no source has exactly that name.
//!
//! ```text
//! let Some(view) = ProjectView::open(session, LocalFiles::All)? else { return without_project() };
//! let mut reader = Reader::online(session, &client);
//! let list = view.list(&mut reader).await?;
//! ```
//!
//! For another environment, give `session.clone().with_environment(name)` to both the view and the reader.

mod listing;
mod personal_override;
mod sources;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::{Arc, PoisonError},
};

pub(crate) use self::{
    listing::{Variable, VariableList},
    sources::{check_consent, project_selection, team_selection},
};
pub(crate) use crate::delivery::{Problem, Source, VariableValue};
use crate::{
    delivery::{Reader, SelectedVariables, Selection},
    exit::Failure,
    output::Output,
    settings::{ProjectFile, Session},
};

/// A project's sources of variables in one environment. Opening it reads only local files.
pub(crate) struct ProjectView {
    pub(crate) file: ProjectFile,
    pub(crate) environment: String,
    root: PathBuf,
    selection: Selection,
    /// Why [`LocalFiles::Usable`] left out a file, for each such file.
    ignored: Vec<String>,
}

/// Which of a project's local files a view includes.
#[derive(Clone, Copy)]
pub(crate) enum LocalFiles {
    All,
    /// All but the personal override: the project as colleagues and deployments have it.
    Team,
    /// All but those that are missing or invalid. [`Session::project_view`] opens this view.
    Usable,
}

impl Session {
    /// The project's view for commands on stored secrets, opened once for each environment. `None` outside a project.
    ///
    /// It leaves out a local file that is missing or invalid, and warns about that once.
    pub(crate) fn project_view(&self) -> Result<Option<Arc<ProjectView>>, Failure> {
        if self.project_root().is_none() {
            return Ok(None);
        }
        let mut opened = self.project_views.lock().unwrap_or_else(PoisonError::into_inner);
        let views: Vec<_> = opened.iter().filter_map(|view| Arc::clone(view).downcast::<ProjectView>().ok()).collect();
        if let Some(view) = views.iter().find(|view| self.environment().is_ok_and(|name| name == view.environment)) {
            return Ok(Some(view.clone()));
        }
        let Some(view) = ProjectView::open(self, LocalFiles::Usable)?.map(Arc::new) else { return Ok(None) };
        if views.iter().all(|other| other.ignored.is_empty()) {
            view.ignored.iter().for_each(|warning| self.out.warn(warning));
        }
        opened.push(view.clone());
        Ok(Some(view))
    }
}

impl ProjectView {
    /// Opens the project in the session's environment. `None` outside a project.
    pub(crate) fn open(session: &Session, files: LocalFiles) -> Result<Option<ProjectView>, Failure> {
        let Some(root) = session.project_root() else { return Ok(None) };
        let file = ProjectFile::read(root)?;
        let environment = session.environment()?;
        let mut ignored = Vec::new();
        let selection = match files {
            LocalFiles::All => project_selection(root, &file, &environment)?,
            LocalFiles::Team => team_selection(root, &file, &environment)?,
            LocalFiles::Usable => sources::usable_selection(root, &file, &environment, &mut ignored)?,
        };
        Ok(Some(ProjectView { file, environment, root: root.to_owned(), selection, ignored }))
    }

    /// Whether the project file names a source of variables.
    pub(crate) fn has_variables(&self) -> bool {
        self.file.has_variables()
    }

    /// Accepts that these folders have no secrets.
    pub(crate) fn allow_empty(&mut self, folders: &[String]) -> Result<(), Failure> {
        self.selection.allow_empty(folders)
    }

    /// Fails if the project's files do not fit this environment.
    pub(crate) fn check_environment(&self) -> Result<(), Failure> {
        self.selection.check_environment()
    }

    /// Returns a failure for each folder that keeps `run` from starting, because it has no secrets.
    pub(crate) async fn empty_folders(&self, reader: &mut Reader) -> Result<Vec<Failure>, Failure> {
        let folders = self.selection.list_folders(reader).await?;
        self.selection.empty_folders(&folders, reader).await
    }

    /// Whether the last line that sets this variable is empty text.
    pub(crate) fn is_set_empty(&self, name: &str) -> bool {
        self.selection.final_assignments().get(name).is_some_and(|line| line.is_empty())
    }

    /// The variables that the project's files set, and for which `run` outside a session demands `--allow`.
    pub(crate) fn refused_names(&self, allow: &[String]) -> Vec<(&str, &Source)> {
        sources::refused_lines(&self.selection, allow, false).into_iter().map(|line| (line.name.as_str(), &line.source)).collect()
    }

    /// The variables that are required or part of a composed value, and that `run` takes from a folder only with `--allow`.
    pub(crate) fn withheld_names(&self, allow: &[String]) -> BTreeSet<&str> {
        let lines = self.selection.final_assignments();
        let needed = self.selection.needed_names(&lines).into_iter().map(|(name, _)| name);
        let is_allowed = |name: &str| allow.iter().any(|allowed| allowed == name);
        needed.filter(|name| self.selection.needs_consent(name) && !lines.contains_key(name) && !is_allowed(name)).collect()
    }

    /// Prints the warnings and notes about the local files, such as which of their lines do not apply in this environment.
    pub(crate) fn report(&self, out: &Output) {
        self.selection.warnings.iter().for_each(|warning| out.warn(warning));
        self.selection.notes.iter().for_each(|note| out.note(note));
    }

    /// Lists the variables, with one call for each folder. Reads no value.
    pub(crate) async fn list(&self, reader: &mut Reader) -> Result<VariableList, Failure> {
        Ok(VariableList::new(&self.selection, &self.selection.list_folders(reader).await?))
    }

    /// Reads one variable, and only the secrets that it needs. `None` if the project has no such variable.
    pub(crate) async fn read_one(&self, reader: &mut Reader, name: &str) -> Result<Option<VariableValue>, Failure> {
        Ok(self.read_named(reader, &[name.to_owned()]).await?.remove(name))
    }

    /// Like [`ProjectView::read_one`], for several variables in as few calls.
    pub(crate) async fn read_named(
        &self,
        reader: &mut Reader,
        names: &[String],
    ) -> Result<BTreeMap<String, VariableValue>, Failure> {
        self.selection.read_named(reader, names).await
    }

    /// Reads what `run` gives to a program outside a session. `allow` names the protected variables that the project may set.
    pub(crate) async fn read(self, reader: &mut Reader, allow: &[String]) -> Result<SelectedVariables, Failure> {
        check_consent(&self.root, &self.selection, allow, false)?;
        Selection { allow: allow.to_vec(), ..self.selection }.read(reader).await
    }

    /// Reads the variables that exist, for comparing environments. It does not enforce `required`, and leaves out a variable
    /// that refers to something missing. The result's warnings include those of [`ProjectView::report`].
    pub(crate) async fn read_available(&self, reader: &mut Reader) -> Result<SelectedVariables, Failure> {
        self.selection.read_available(reader).await
    }
}
