//! The resolved view of a project: its variables, each with its source. Every command that shows or uses them goes through it.
//!
//! Precedence, lowest first: `shared` in order, `folder`, `env_files`, `[variables]`, the personal override.
//!
//! A secret is hidden if a higher source has a variable of its name. A hidden secret is not read, so its fields set no variables.
//! The one exception is a field that `required` or a `${…}` names, if no source has exactly that name.
//!
//! ```text
//! let Some(view) = ProjectView::open(session)? else { return without_project() };
//! let mut reader = Reader::online(session, &client);
//! let list = view.list(&mut reader).await?;
//! ```
//!
//! For another environment, give `session.clone().with_environment(name)` to both the view and the reader.

mod listing;
mod personal_override;
mod sources;

pub(crate) use self::{
    listing::{Variable, VariableList},
    personal_override::OVERRIDE_FILE,
    sources::project_selection,
};
pub(crate) use crate::delivery::{Problem, Source};
use crate::{
    delivery::{Reader, SelectedVariables, Selection},
    exit::Failure,
    output::Output,
    settings::{ProjectFile, Session},
    value::Plain,
};

/// A project's sources of variables in one environment. Opening it reads only local files.
pub(crate) struct ProjectView {
    pub(crate) file: ProjectFile,
    pub(crate) environment: String,
    selection: Selection,
}

/// One variable that was read.
pub(crate) struct VariableValue {
    pub(crate) source: Source,
    /// The field that supplies it, if the source is a secret of a folder.
    pub(crate) field: Option<String>,
    /// A whole secret keeps its fields; [`Plain::raw`] is what a program gets. `None` for a field that is null.
    pub(crate) value: Option<Plain>,
}

impl ProjectView {
    /// Opens the project in the session's environment. `None` unless there is a project file of version 3.
    pub(crate) fn open(session: &Session) -> Result<Option<ProjectView>, Failure> {
        if session.project_root().is_some_and(ProjectFile::has_variables_in) { ProjectView::open_any(session) } else { Ok(None) }
    }

    /// Like [`ProjectView::open`], for a project file of any version.
    pub(crate) fn open_any(session: &Session) -> Result<Option<ProjectView>, Failure> {
        let Some(root) = session.project_root() else { return Ok(None) };
        let file = ProjectFile::read(root)?;
        let environment = session.environment()?;
        let selection = project_selection(root, &file, &environment)?;
        Ok(Some(ProjectView { file, environment, selection }))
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
        self.selection.read_one(reader, name).await
    }

    /// Reads the variables that exist, for comparing environments. It does not enforce `required`, and leaves out a variable
    /// that refers to something missing. The result's warnings include those of [`ProjectView::report`].
    pub(crate) async fn read_available(&self, reader: &mut Reader) -> Result<SelectedVariables, Failure> {
        self.selection.read_available(reader).await
    }
}
