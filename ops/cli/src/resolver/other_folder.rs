//! Writes to a folder that no project file here reads. Another project, or `run --prefix`, may read it.

use std::collections::{BTreeMap, HashSet};

use proto_client::{Client, v1};

use super::{Write, Writes};
use crate::{
    exit::Failure,
    permissions::may_list_below,
    risk::{self, Risk},
    settings::Session,
    transfer::join_truncated,
    variables::variable_name,
};

/// The server's limit for `FindNames`.
const NAMES_MAX: usize = 1024;

/// Whether the project's own rules for variables apply to this path.
pub(crate) fn is_in_project(session: &Session, path: &str) -> bool {
    is_below(&session.project_prefixes(), path)
}

/// Each of `pairs` names two secrets with one variable. Only `run --keep-case` may tell them apart.
pub(crate) fn confirm_collisions(session: &Session, pairs: &[String]) -> Result<(), Failure> {
    if pairs.is_empty() {
        return Ok(());
    }
    let text = format!(
        "The secrets {} would have the same variable name, so `holdfast run` would fail for their whole folder. Write to the \
         existing secret, or choose another name.",
        join_truncated(pairs)
    );
    risk::confirm(session, &Risk::Disruption(text))
}

impl Writes<'_> {
    /// Stops new secrets outside the project's folders that have the variable of another secret.
    pub(crate) async fn check_outside_project(&self, session: &Session, client: &Client) -> Result<(), Failure> {
        let prefixes = session.project_prefixes();
        let written: Vec<&Write<'_>> = self.written.iter().filter(|write| !is_below(&prefixes, write.path)).collect();
        let Some(folder) = written.iter().map(|write| parent(write.path)).reduce(common_folder) else { return Ok(()) };
        let names = written.iter().map(|write| write.path[folder.len()..].to_owned()).collect();
        let listed = find_similar(client, self.environment, folder, names).await.unwrap_or_default();
        let existing: HashSet<&str> = listed.iter().map(String::as_str).filter(|path| !self.removed.contains(path)).collect();
        let mut by_variable: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for &path in &existing {
            by_variable.entry(variable_name(path)).or_default().push(path);
        }
        let mut pairs = Vec::new();
        for write in written.into_iter().filter(|write| !existing.contains(write.path)) {
            let others = by_variable.entry(variable_name(write.path)).or_default();
            let is_near = |other: &&&str| write.path.starts_with(parent(other)) || other.starts_with(parent(write.path));
            pairs.extend(others.iter().find(is_near).map(|other| format!("{} and {other}", write.path)));
            // Secrets that are copied together have shared their variable before.
            if write.stored.is_none() {
                others.push(write.path);
            }
        }
        confirm_collisions(session, &pairs)
    }
}

/// The live secrets of a folder that may have the variables of `names`. `None` if it cannot be listed, which a write does not need.
async fn find_similar(client: &Client, environment: &str, folder: &str, names: Vec<String>) -> Option<Vec<String>> {
    // Test the permission first, because a denied listing may raise an alert.
    if !may_list_below(client, environment, folder).await.ok()? {
        return None;
    }
    let environment = environment.to_owned();
    let prefix = folder.to_owned();
    let entries = if names.len() <= NAMES_MAX {
        client.secrets().find_names(v1::FindNamesRequest { environment, prefix, names, ..Default::default() }).await.ok()?.entries
    } else {
        let request = v1::ListRequest { environment, prefix, recursive: true, names_only: true, ..Default::default() };
        client.secrets().list_all(request).await.ok()?.entries
    };
    Some(entries.into_iter().map(|entry| entry.path).collect())
}

fn is_below(prefixes: &[String], path: &str) -> bool {
    prefixes.iter().any(|prefix| path.starts_with(prefix))
}

/// The folder of a path, which is empty or ends in `/`.
fn parent(path: &str) -> &str {
    path.rfind('/').map_or("", |end| &path[..=end])
}

fn common_folder<'a>(mut folder: &'a str, other: &'a str) -> &'a str {
    while !other.starts_with(folder) {
        folder = parent(&folder[..folder.len() - 1]);
    }
    folder
}
