//! Finds out which variables come from the fields of secrets, which a listing does not show.

use proto_client::{Client, v1};

use super::has_fields;
use crate::{
    permissions::has_permission,
    project_view::{ProjectView, VariableList},
    value::Plain,
};

/// One version of a secret.
#[derive(Clone, Copy)]
pub(crate) struct StoredValue<'a> {
    pub(crate) environment: &'a str,
    pub(crate) path: &'a str,
    /// 0 is the newest.
    pub(crate) version: u64,
}

impl StoredValue<'_> {
    /// The names of its fields; `None` if they are unknown. Only a value with fields is read.
    pub(super) async fn field_names(self, client: &Client) -> Option<Vec<String>> {
        let StoredValue { environment, path, version } = self;
        // Test the permissions first, because a denied call may raise an alert.
        if !has_permission(client, environment, path, "list").await.ok()? {
            return None;
        }
        let request = v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
        let versions = client.secrets().history(request).await.ok()?.versions;
        let found = versions.iter().filter(|at| [0, at.version].contains(&version)).max_by_key(|at| at.version)?;
        if !found.structured {
            return Some(Vec::new());
        }
        if !has_permission(client, environment, path, "read").await.ok()? {
            return None;
        }
        let request = v1::GetRequest { environment: environment.to_owned(), path: path.to_owned(), version };
        let value = Plain::from(client.secrets().get(request).await.ok()?.value);
        Some(value.field_names().into_iter().map(str::to_owned).collect())
    }
}

/// A secret with fields of which one may hide the shared secret that the list gives as the source of `name`. Reads no value.
pub(crate) async fn find_hiding_fields(client: &Client, view: &ProjectView, list: &VariableList, name: &str) -> Option<String> {
    let source = list.variables.get(name)?.source.folder_path()?;
    let folders = view.file.folders();
    let rank = |path: &str| folders.iter().rposition(|folder| path.starts_with(folder));
    for path in list.field_candidates(name) {
        if rank(path) > rank(source) && has_fields(client, &view.environment, path).await.unwrap_or(true) {
            return Some(path.to_owned());
        }
    }
    None
}
