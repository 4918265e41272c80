//! Matches imported variable names to existing secrets: `export --variables` writes `db/api-key` as `DB_API_KEY`.

use std::collections::{BTreeSet, HashMap, HashSet};

use proto_client::{Client, v1};
use tonic::Code;

use super::Entry;
use crate::{
    commands::{list_below, location::Location, permissions::may_list_below},
    exit::{ErrorContext, Exit, Failure},
    settings::Session,
    transfer::join_truncated,
    variables::variable_name,
};

/// The server's limit for `FindNames`.
const NAMES_MAX: usize = 1024;

/// Renames each entry that is the variable name of an existing secret to that secret's name. A second secret with the same
/// variable name would make `run` and `export` refuse the folder.
pub(super) async fn match_existing(
    session: &Session,
    client: &Client,
    folder: &Location,
    entries: &mut [Entry],
) -> Result<(), Failure> {
    if !entries.iter().any(|(name, _)| variable_name(name) == *name) {
        return Ok(());
    }
    // Importing does not require the list permission, so skip the matching without it.
    if !may_list_below(client, &folder.environment, &folder.path).await? {
        return Ok(());
    }
    let in_file: HashSet<&str> = entries.iter().map(|(name, _)| name.as_str()).collect();
    let relevant = |entry: v1::ListEntry| {
        let name = entry.path.strip_prefix(folder.path.as_str())?;
        (in_file.contains(name) || in_file.contains(variable_name(name).as_str())).then(|| name.to_owned())
    };
    let options = v1::ListRequest { names_only: true, ..Default::default() };
    let names = entries.iter().map(|(name, _)| name.clone()).collect();
    let existing: BTreeSet<String> = match find(client, &folder.environment, &folder.path, names, options).await {
        Err(failure) if matches!(failure.exit, Exit::Denied | Exit::NotFound) => return Ok(()),
        listing => listing?.into_iter().filter_map(relevant).collect(),
    };
    let mut by_variable: HashMap<String, Vec<&String>> = HashMap::new();
    for name in existing.iter().filter(|name| !in_file.contains(name.as_str())) {
        by_variable.entry(variable_name(name)).or_default().push(name);
    }
    let mut renamed = Vec::new();
    for (name, _) in entries.iter_mut().filter(|(name, _)| !existing.contains(name.as_str())) {
        match by_variable.get(name).map(Vec::as_slice) {
            None => {}
            Some([only]) => {
                renamed.push(format!("{name} is {}", folder.join(only)));
                name.clone_from(only);
            }
            Some(candidates) => {
                let why = format!("{name} is the variable of {}", join_truncated(candidates));
                return Err(Failure::usage("nothing was imported", why, "write the name of the secret that you mean"));
            }
        }
    }
    if !renamed.is_empty() {
        session.out.note(&format!("variables of existing secrets: {}", join_truncated(&renamed)));
    }
    Ok(())
}

/// Returns the secrets in a folder that have these names or variable names, and possibly others. With too many names, or with
/// nodes up to 0.4.0, it lists the whole folder with `options`.
pub(super) async fn find(
    client: &Client,
    environment: &str,
    folder: &str,
    names: Vec<String>,
    options: v1::ListRequest,
) -> Result<Vec<v1::ListEntry>, Failure> {
    if names.len() <= NAMES_MAX {
        let request =
            v1::FindNamesRequest { environment: environment.to_owned(), prefix: folder.to_owned(), names, ..Default::default() };
        match client.secrets().find_names(request).await {
            Err(error) if matches!(error.code, Code::Unimplemented | Code::InvalidArgument) => {}
            Ok(page) if !page.next_cursor.is_empty() => {}
            page => return Ok(page.context(|| format!("list the secrets of {environment}"))?.entries),
        }
    }
    list_below(client, environment, folder, options, Some).await
}
