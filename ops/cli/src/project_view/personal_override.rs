//! The personal override: an optional dotenv file beside the project file, which Git ignores.

use std::path::Path;

use crate::{
    delivery::{Assignment, PlainValues, Selection, Source},
    exit::Failure,
    settings::{OVERRIDE_FILE, ProjectFile, has_trusted_owner},
};

/// Adds the override's lines if it exists and applies in `environment`, and otherwise says why it does not.
pub(super) fn add(selection: &mut Selection, root: &Path, file: &ProjectFile, environment: &str) -> Result<(), Failure> {
    let path = root.join(OVERRIDE_FILE);
    if path.symlink_metadata().is_err() {
        return Ok(());
    }
    if environment != file.environment {
        selection.notes.push(format!("{OVERRIDE_FILE} is skipped in {environment}: it applies only in {}", file.environment));
        return Ok(());
    }
    if !has_trusted_owner(&path) {
        let hint = "remove it, or change its owner if you trust it";
        return Err(Failure::usage(format!("cannot use {}", path.display()), "it belongs to another user", hint));
    }
    if proto_file::could_be_committed(&path) {
        // It often has personal keys, and once committed it would apply to every colleague.
        proto_file::exclude_from_git(&path).map_err(|error| {
            let hint = format!("add it to .gitignore, and run `git rm --cached {OVERRIDE_FILE}` if it is tracked");
            Failure::io(format!("cannot use {}", path.display()), &error).hint(hint)
        })?;
    }
    let lines = Assignment::read_file(&path, |reference| Source::Override { reference }, PlainValues::Used)?;
    selection.assignments.extend(lines);
    Ok(())
}
