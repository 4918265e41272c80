//! Writes to a folder that the project does not read, and that may belong to another project.

use std::collections::HashSet;

use proto_client::{Client, v1};

use super::permissions::may_list_below;
use crate::{
    project_view::{Problem, Source, VariableList},
    settings::Session,
    transfer::join_truncated,
};

/// Warns if one of the new secrets has the same variable as another secret of its folder. It lists only the first such folder.
pub(super) async fn warn_of_collisions(session: &Session, client: &Client, environment: &str, created: &[&str]) {
    let prefixes = session.project_prefixes();
    let outside = created.iter().find(|path| !prefixes.iter().any(|prefix| path.starts_with(prefix)));
    let Some((parent, _)) = outside.and_then(|path| path.rsplit_once('/')) else { return };
    let folder = format!("{parent}/");
    if !may_list_below(client, environment, &folder).await.unwrap_or(false) {
        return;
    }
    let request =
        v1::ListRequest { environment: environment.to_owned(), prefix: folder.clone(), recursive: true, ..Default::default() };
    let Ok(listed) = client.secrets().list_all(request).await else { return };
    let list = VariableList::of_folder(&folder, listed.entries.into_iter().map(|entry| entry.path));
    let created: HashSet<&str> = created.iter().copied().collect();
    let mut collisions = Vec::new();
    for (name, variable) in &list.variables {
        let paths: Vec<String> = variable.sources().filter_map(Source::folder_path).map(str::to_owned).collect();
        if paths.len() > 1 && paths.iter().any(|path| created.contains(path.as_str())) {
            collisions.push(Problem::Collision { name: name.clone(), paths });
        }
    }
    if !collisions.is_empty() {
        session.out.warn(&format!("{}, so `holdfast run` fails in a project that reads {folder}", join_truncated(&collisions)));
    }
}
