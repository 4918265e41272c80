//! Writes `.env.example`: the names of a project's variables, without values.

use std::{collections::BTreeSet, path::Path};

use crate::{
    commands::init::replace,
    documents::dotenv,
    exit::{Exit, Failure},
    input,
    project_view::{Problem, ProjectView, Source, VariableList},
};

pub(super) const FILE_DEFAULT: &str = ".env.example";
const HEADER: &str = "# The variables of this project. `holdfast check --write-example` writes this file.\n";

pub(super) fn write(path: &Path, view: &ProjectView, list: &VariableList, overwrite: bool) -> Result<(), Failure> {
    let what = format!("cannot write {}", path.display());
    // This also protects a device such as /dev/stdout, which the new file would replace.
    if path == Path::new("-") || path.symlink_metadata().is_ok_and(|found| !found.is_file()) {
        return Err(Failure::usage(what, "it is not a regular file", "name another file; `holdfast ls` prints the names"));
    }
    if !overwrite && path.exists() && !has_only_names(path) {
        let hint = "name another file, or replace it with --overwrite";
        return Err(Failure::new(Exit::Conflict, what, "it exists, and contains more than names").hint(hint));
    }
    replace(&std::path::absolute(path)?, &render(view, list)).map_err(|error| Failure::io(what, &error))
}

fn has_only_names(path: &Path) -> bool {
    let parsed = input::read_text_file(path).ok().and_then(|text| dotenv::parse(&text).ok());
    parsed.is_some_and(|(entries, _)| entries.iter().all(|entry| entry.value.is_empty()))
}

/// The file is for the whole team, so it has the names that are still missing, and none that only the personal override sets.
fn render(view: &ProjectView, list: &VariableList) -> String {
    let is_personal = |source: &Source| matches!(source, Source::Override { .. });
    let present = list.variables.iter().filter(|(_, variable)| !variable.sources().all(is_personal)).map(|(name, _)| name);
    let missing = list.problems.iter().filter_map(|problem| match problem {
        Problem::Missing { name, .. } | Problem::Unverified { name, .. } => Some(name),
        _ => None,
    });
    let names: BTreeSet<&String> = present.chain(missing).chain(&view.file.required).collect();
    names.into_iter().fold(HEADER.to_owned(), |text, name| text + name + "=\n")
}
