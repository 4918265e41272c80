//! Fits imported entries to the variables that exist, so that an import neither duplicates nor silently hides a secret.

use std::collections::HashSet;

use proto_client::{Client, v1};

use super::{Entry, FileImport, preflight};
use crate::{
    commands::{location::Location, permissions::may_list_below},
    exit::{Exit, Failure},
    project_view::{Source, VariableList},
    resolver::{ProjectNames, has_variables, match_file_names},
    settings::Session,
    transfer::join_truncated,
    variables::variable_name,
};

/// The project's variables, if `folder` is the own folder of a project.
pub(super) async fn load_project(session: &Session, client: &Client, folder: &Location) -> Result<Option<ProjectNames>, Failure> {
    if !has_variables(session) || session.project_folder()?.as_ref() != Some(&folder.path) {
        return Ok(None);
    }
    ProjectNames::for_lookup(session, client, &folder.environment).await
}

/// Renames each entry that is the variable of an existing secret to that secret's name. A second secret with the same variable
/// would make `run` and `export` refuse the folder.
pub(super) async fn rename_to_existing(
    session: &Session,
    client: &Client,
    folder: &Location,
    project: Option<&ProjectNames>,
    entries: &mut [Entry],
) -> Result<(), Failure> {
    let names = entries.iter().map(|(name, _)| name.as_str());
    let matches = match project {
        Some(project) => match_file_names(&project.list, &folder.path, names, true),
        None => match_file_names(&list_folder(client, folder, entries).await?, &folder.path, names, false),
    };
    let mut renamed = Vec::new();
    let mut targets = HashSet::new();
    for (name, _) in entries {
        let why = match matches.get(name.as_str()).map(Vec::as_slice) {
            None => continue,
            Some([only]) if targets.insert(only) => {
                renamed.push(format!("{name} is {}", folder.join(only)));
                name.clone_from(only);
                continue;
            }
            Some([only]) => format!("{name} and another name in the file both mean {only}"),
            Some(candidates) => format!("{name} is the variable of {}", join_truncated(candidates)),
        };
        return Err(Failure::usage("nothing was imported", why, "write the name of the secret that you mean"));
    }
    if !renamed.is_empty() {
        session.out.note(&format!("variables of existing secrets: {}", join_truncated(&renamed)));
    }
    Ok(())
}

/// Removes the entries whose variables the project gets from outside its own folder, and returns their names.
///
/// # Errors
/// If there is such an entry, unless `--skip-existing` or `--prefix` says what to do with it.
pub(super) fn remove_supplied(
    import: &FileImport,
    session: &Session,
    project: &ProjectNames,
    entries: &mut Vec<Entry>,
) -> Result<Vec<String>, Failure> {
    let supplier = |name: &str| {
        let (_, variable) =
            project.variable(name).filter(|_| import.prefix.is_none() && project.list.own_paths(name).is_empty())?;
        variable.sources().find(|source| !matches!(source, Source::Override { .. }))
    };
    let found: Vec<_> = entries.iter().filter_map(|(name, _)| Some(format!("{name} comes from {}", supplier(name)?))).collect();
    if found.is_empty() {
        return Ok(Vec::new());
    }
    if !import.skip_existing {
        let hint = "--skip-existing leaves those out, and --prefix ./ writes them to the project's own folder too";
        return Err(Failure::new(Exit::Conflict, "nothing was imported", join_truncated(&found)).hint(hint));
    }
    session.out.note(&format!("skipped, because {}", join_truncated(&found)));
    Ok(entries.extract_if(.., |(name, _)| supplier(name).is_some()).map(|(name, _)| name).collect())
}

/// The variables of the folder that the entries may mean. It is empty without the list permission, which importing does not need.
async fn list_folder(client: &Client, folder: &Location, entries: &[Entry]) -> Result<VariableList, Failure> {
    let mut listed = Vec::new();
    if entries.iter().any(|(name, _)| variable_name(name) == *name)
        && may_list_below(client, &folder.environment, &folder.path).await?
    {
        let options = v1::ListRequest { names_only: true, ..Default::default() };
        let names = entries.iter().map(|(name, _)| name.clone()).collect();
        listed = match preflight::find_names(client, &folder.environment, &folder.path, names, options).await {
            Err(failure) if matches!(failure.exit, Exit::Denied | Exit::NotFound) => Vec::new(),
            listing => listing?,
        };
    }
    Ok(VariableList::of_folder(&folder.path, listed.into_iter().map(|entry| entry.path)))
}
