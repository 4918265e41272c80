//! Finds the secrets that variable names came from: `export --variables` writes `db/api-key` as `DB_API_KEY`.

use std::collections::{BTreeSet, HashMap, HashSet};

use proto_client::{Client, v1};

use super::Entry;
use crate::{
    commands::{list_below, location::Location, permissions::listable_environments},
    exit::{Exit, Failure},
    settings::Session,
    transfer::several,
    variables::variable,
};

/// Renames such entries. A second secret with the same variable name would make `run` and `export` refuse the folder.
pub(super) async fn match_existing(
    session: &Session,
    client: &Client,
    folder: &Location,
    entries: &mut [Entry],
) -> Result<(), Failure> {
    if !entries.iter().any(|(name, _)| variable(name) == *name) {
        return Ok(());
    }
    // An import needs no list permission.
    if !listable_environments(client).await?.iter().any(|(known, is_listable)| *is_listable && known.name == folder.environment) {
        return Ok(());
    }
    let in_file: HashSet<&str> = entries.iter().map(|(name, _)| name.as_str()).collect();
    let relevant = |entry: v1::ListEntry| {
        let name = entry.path.strip_prefix(folder.path.as_str())?;
        (in_file.contains(name) || in_file.contains(variable(name).as_str())).then(|| name.to_owned())
    };
    let options = v1::ListRequest { names_only: true, ..Default::default() };
    let existing: BTreeSet<String> = match list_below(client, &folder.environment, &folder.path, options, relevant).await {
        Err(failure) if failure.exit == Exit::Denied => return Ok(()),
        listing => listing?.into_iter().collect(),
    };
    let mut by_variable: HashMap<String, Vec<&String>> = HashMap::new();
    for name in existing.iter().filter(|name| !in_file.contains(name.as_str())) {
        by_variable.entry(variable(name)).or_default().push(name);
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
                let why = format!("{name} is the variable of {}", several(candidates));
                return Err(Failure::usage("nothing was imported", why, "write the name of the secret that you mean"));
            }
        }
    }
    if !renamed.is_empty() {
        session.out.note(&format!("variables of existing secrets: {}", several(&renamed)));
    }
    Ok(())
}
