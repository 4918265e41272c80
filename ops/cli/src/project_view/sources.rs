//! Builds the selection that a project file describes.

use std::path::Path;

use super::personal_override;
use crate::{
    delivery::{Assignment, PlainValues, Selection, is_client_setting, is_protected},
    exit::Failure,
    secret_path::may_be_environment,
    settings::{ENVIRONMENT_DEFAULT, OVERRIDE_FILE, PROJECT_FILE, ProjectFile, resolve_path},
};

/// The sources of the project's variables in `environment`. Reads the local files.
pub(crate) fn project_selection(root: &Path, file: &ProjectFile, environment: &str) -> Result<Selection, Failure> {
    let mut selection = team_selection(root, file, environment)?;
    personal_override::add(&mut selection, root, file, environment)?;
    Ok(selection)
}

/// Like [`project_selection`], without the personal override.
pub(crate) fn team_selection(root: &Path, file: &ProjectFile, environment: &str) -> Result<Selection, Failure> {
    if let Some(name) = file.names_with_references().next() {
        let why = format!("{name} in [variables] has a holdfast:// reference, which is not resolved there");
        return Err(
            ProjectFile::invalid(root, why).hint("write ${NAME} for another variable, or put the reference in one of env_files")
        );
    }
    team_selection_with(root, file, environment, &mut Err)
}

/// Like [`project_selection`], without the local files that are missing or invalid. Adds a warning for each to `ignored`.
pub(super) fn usable_selection(
    root: &Path,
    file: &ProjectFile,
    environment: &str,
    ignored: &mut Vec<String>,
) -> Result<Selection, Failure> {
    let mut selection = team_selection_with(root, file, environment, &mut |failure| {
        ignored.push(format!("ignoring one of env_files in {PROJECT_FILE}: {failure:#}"));
        Ok(())
    })?;
    if let Err(failure) = personal_override::add(&mut selection, root, file, environment) {
        ignored.push(format!("ignoring the personal override: {failure:#}"));
    }
    Ok(selection)
}

/// Like [`team_selection`]. `on_unusable` decides whether an env file's failure is an error.
fn team_selection_with(
    root: &Path,
    file: &ProjectFile,
    environment: &str,
    on_unusable: &mut impl FnMut(Failure) -> Result<(), Failure>,
) -> Result<Selection, Failure> {
    let mut selection = folder_selection(file, environment);
    if environment == file.environment {
        for name in &file.env_files {
            let path = resolve_path(&root.join(PROJECT_FILE), name);
            if let Err(failure) = selection.add_named_env_file(&path, name, PlainValues::Used) {
                on_unusable(if path.exists() { failure } else { failure.hint(missing_file_hint()) })?;
            }
        }
    } else {
        add_references(&mut selection, root, file, environment, on_unusable)?;
        let is_foreign =
            |text: &&String| text.split_once(':').is_some_and(|(name, _)| may_be_environment(name) && name != environment);
        selection.foreign_folders = file.shared.iter().filter(is_foreign).cloned().collect();
    }
    selection.assignments.extend(file.composed.iter().map(|(name, expression)| Assignment::composed(name, expression)));
    Ok(selection)
}

/// Fails if the project's files set a variable that needs the user's consent, and `allowed` does not name it.
///
/// By starting a session, the user trusts the repository to set protected variables. The settings of a Holdfast client
/// always need explicit consent, because they could redirect a token, or choose another token or environment.
pub(crate) fn check_consent(root: &Path, selection: &Selection, allowed: &[String], has_session: bool) -> Result<(), Failure> {
    let refused = refused_lines(selection, allowed, has_session);
    if refused.is_empty() {
        return Ok(());
    }
    let described: Vec<_> = refused.iter().map(|line| format!("{} (from {})", line.name, line.source)).collect();
    let names: Vec<_> = refused.iter().map(|line| line.name.as_str()).collect();
    let why = format!("the project sets variables that control how programs run or connect: {}", described.join(", "));
    Err(ProjectFile::invalid(root, why).hint(format!("if you trust this repository, give --allow {}", names.join(","))))
}

/// The lines that [`check_consent`] refuses.
pub(super) fn refused_lines<'a>(selection: &'a Selection, allowed: &[String], has_session: bool) -> Vec<&'a Assignment> {
    let is_unsafe =
        |name: &str| selection.also_protected.is_some_and(|applies| applies(name)) || (!has_session && is_protected(name));
    selection.final_assignments().into_values().filter(|line| is_unsafe(&line.name) && !allowed.contains(&line.name)).collect()
}

fn missing_file_hint() -> String {
    format!("create it, or remove it from env_files in {PROJECT_FILE}. Your own values belong in the optional {OVERRIDE_FILE}")
}

fn folder_selection(file: &ProjectFile, environment: &str) -> Selection {
    let is_development = environment == ENVIRONMENT_DEFAULT && file.environment == ENVIRONMENT_DEFAULT;
    Selection {
        prefixes: file.folders().into_iter().map(Some).collect(),
        is_all_shared: file.folder.is_none(),
        new_folder: file.folder.clone().filter(|_| is_development),
        required: file.required.clone(),
        keep_case: file.keep_case,
        skips_hidden: true,
        also_protected: Some(is_client_setting),
        ..Selection::default()
    }
}

/// Adds only those lines of the env files that refer to `environment`, so that values do not cross environments.
fn add_references(
    selection: &mut Selection,
    root: &Path,
    file: &ProjectFile,
    environment: &str,
    on_unusable: &mut impl FnMut(Failure) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut missing = Vec::new();
    for name in &file.env_files {
        let path = resolve_path(&root.join(PROJECT_FILE), name);
        // Developers often do not commit their env files.
        if path.exists() {
            selection.add_named_env_file(&path, name, PlainValues::Skipped).or_else(&mut *on_unusable)?;
        } else {
            missing.push(path.display().to_string());
        }
    }
    if file.lost_meaning.env_files_everywhere {
        let lines = selection.final_assignments().into_values();
        let names = lines.filter(|line| !line.refers_to(environment)).map(|line| line.name.clone()).collect();
        selection.foreign_names = names;
    }
    let foreign = selection.assignments.extract_if(.., |line| !line.refers_to(environment));
    let skipped = foreign.map(|line| line.name).chain(missing).collect::<Vec<_>>().join(", ");
    if !skipped.is_empty() {
        selection.notes.push(format!(
            "not used in {environment}, because {PROJECT_FILE} is for {}: {skipped}. There, env_files supply only references to \
             {environment}",
            file.environment
        ));
    }
    Ok(())
}
