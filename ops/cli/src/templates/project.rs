//! `variable("NAME")`: a project's variables in a template.

use std::collections::BTreeMap;

use crate::{
    delivery::{Reader, Source},
    exit::{Exit, Failure},
    project_view::{LocalFiles, ProjectView},
    settings::{OVERRIDE_FILE, PROJECT_FILE},
    value::Plain,
};

/// The project, which is opened at the first use, and the variables that one rendering has read. `None` is a null field.
#[derive(Default)]
pub(super) struct ProjectVariables {
    view: Option<ProjectView>,
    values: BTreeMap<String, Option<Plain>>,
}

impl ProjectVariables {
    /// Reads these variables together. One that does not exist fails only in [`ProjectVariables::value`].
    pub(super) async fn load(&mut self, reader: &mut Reader, names: &[String]) -> Result<(), Failure> {
        if names.is_empty() {
            return Ok(());
        }
        if self.view.is_none() {
            self.view = ProjectView::open(reader.settings(), LocalFiles::All)?.filter(ProjectView::has_variables);
        }
        let view = self.view.as_ref().ok_or_else(|| {
            let why = format!("it needs a {PROJECT_FILE} with a folder in the working directory or above it");
            Failure::usage("cannot use variable()", why, "run `holdfast init FOLDER` in the project, or use secret(\"PATH\")")
        })?;
        for (name, found) in view.read_named(reader, names).await? {
            if matches!(found.source, Source::Override { .. }) {
                reader.settings().out.note_always(&format!("{OVERRIDE_FILE} sets {name}"));
            }
            self.values.insert(name, found.value);
        }
        Ok(())
    }

    pub(super) async fn value(&mut self, reader: &mut Reader, name: &str) -> Result<Option<&Plain>, Failure> {
        if !self.values.contains_key(name) {
            self.load(reader, &[name.to_owned()]).await?;
        }
        self.values.get(name).map(Option::as_ref).ok_or_else(|| {
            Failure::new(Exit::NotFound, format!("there is no variable {name}"), "no source of the project has it")
                .hint("`holdfast ls` shows the project's variables")
        })
    }
}
