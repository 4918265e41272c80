//! `holdfast secret list`: lists secrets, without values.

use std::io::{self, Write};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::json;

use super::{summary_to_json, variable_list};
use crate::{
    commands::{PAGE_ENTRIES_MAX, folder},
    exit::{ErrorContext, Failure},
    output::{table, time},
    resolver::{self, Purpose},
    settings::Session,
};

/// Lists secrets.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast ls
  holdfast ls db -r
  holdfast ls production:db
  holdfast ls -r --deleted -o json

In a project, `holdfast ls` shows each variable, where it comes from, and what it hides. `holdfast ls .` shows the secrets
of the project's own folder.")]
pub(crate) struct List {
    /// A folder such as db, one secret or one variable (default: the project or environment).
    prefix: Option<String>,
    /// List all levels, instead of one level with its folders.
    #[arg(short, long, short_alias = 'R')]
    recursive: bool,
    /// Include soft-deleted secrets.
    #[arg(long)]
    deleted: bool,
    /// Maximum number of records to show.
    #[arg(long, value_name = "COUNT")]
    limit: Option<usize>,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = if let Some(text) = &self.prefix {
            let typed = resolver::parse(session, &client, text, Purpose::Lookup).await?;
            if let Some(names) =
                typed.project(session, &client).await?.filter(|names| !self.deleted && !names.has_folder(&typed.path))
                && let Some(variable) = typed.name.as_ref().and_then(|name| names.variable(name))
            {
                variable_list::note_fields(session, &client, &names.view, &names.list, variable.0).await;
                return variable_list::show(session, &typed.environment, &[variable]);
            }
            (typed.environment, typed.path)
        } else {
            // A deleted secret is no variable.
            if !self.deleted
                && let Some(view) = session.project_view()?.filter(|view| view.has_variables())
            {
                return variable_list::show_all(session, &client, &view, self.limit).await;
            }
            (session.environment()?, session.project_folder()?.unwrap_or_default())
        };
        let path = if path == "/" { String::new() } else { path };
        let mut request = v1::ListRequest {
            environment,
            prefix: folder(&path),
            recursive: self.recursive,
            limit: page_size(self.limit),
            include_deleted: self.deleted,
            ..Default::default()
        };
        let mut found = Pages::new(self.limit);
        loop {
            let response = client
                .secrets()
                .list(request.clone())
                .await
                .context(|| format!("list the secrets of {}", request.environment))?;
            let Some(cursor) = found.push(response) else { break };
            request.cursor = cursor;
        }
        if found.entries.is_empty() && !path.is_empty() {
            found.entries.extend(find_exact(&client, &request.environment, &path).await);
        }
        let is_empty = found.entries.is_empty();
        found.show(session)?;
        if is_empty {
            let below = if path.is_empty() { String::new() } else { format!(" below {}", request.prefix) };
            session.out.note(&format!("there are no secrets{below} in {}", request.environment));
        }
        Ok(())
    }
}

/// Looks up the secret at exactly `path`, for an argument that matched no folder.
async fn find_exact(client: &Client, environment: &str, path: &str) -> Option<v1::ListEntry> {
    let request = v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
    // Any error is treated as "not found".
    let secret = client.secrets().history(request).await.ok()?.secret.filter(|secret| !secret.deleted)?;
    Some(v1::ListEntry { path: secret.path.clone(), secret: Some(secret) })
}

pub(super) fn page_size(limit: Option<usize>) -> u32 {
    limit.and_then(|limit| u32::try_from(limit).ok()).map_or(PAGE_ENTRIES_MAX, |limit| limit.clamp(1, PAGE_ENTRIES_MAX))
}

/// Entries of all pages so far.
struct Pages {
    entries: Vec<v1::ListEntry>,
    limit: usize,
    index: u64,
}

impl Pages {
    fn new(limit: Option<usize>) -> Pages {
        Pages { entries: Vec::new(), limit: limit.unwrap_or(usize::MAX), index: 0 }
    }

    /// Appends a page, and returns the next cursor if more entries are needed.
    fn push(&mut self, page: v1::ListResponse) -> Option<String> {
        self.entries.extend(page.entries);
        self.index = page.index;
        let needs_more = self.entries.len() < self.limit && !page.next_cursor.is_empty();
        self.entries.truncate(self.limit);
        needs_more.then_some(page.next_cursor)
    }

    fn show(self, session: &Session) -> Result<(), Failure> {
        let document = |entry: &v1::ListEntry| match &entry.secret {
            Some(secret) => summary_to_json(secret),
            None => json!({ "folder": entry.path }),
        };
        let documents: Vec<_> = self.entries.iter().map(document).collect();
        session.out.show(&json!({ "entries": documents, "index": self.index }), |out| write_entries(out, &self.entries))
    }
}

pub(super) fn write_entries(out: &mut dyn Write, entries: &[v1::ListEntry]) -> io::Result<()> {
    let titles = ["PATH", "VERSION", "TYPE", "OWNER", "TAGS", "UPDATED", "EXPIRES"];
    let has_expiry = entries.iter().any(|entry| entry.secret.as_ref().is_some_and(|secret| secret.expires_at_ms > 0));
    let columns = if has_expiry { &titles[..] } else { &titles[..titles.len() - 1] };
    table::rows(out, columns, entries.iter().map(|entry| row(entry).into_iter().take(columns.len())))
}

pub(super) fn row(entry: &v1::ListEntry) -> Vec<String> {
    let Some(secret) = &entry.secret else { return vec![entry.path.clone()] };
    let version = if secret.deleted { "deleted".to_owned() } else { format!("v{}", secret.newest_version) };
    let tags = secret.tags.join(",");
    let updated = time::local(secret.updated_at_ms);
    let expires = time::expiry(secret.expires_at_ms);
    vec![entry.path.clone(), version, secret.r#type.clone(), secret.owner.clone(), tags, updated, expires]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page_of(count: usize, cursor: &str) -> v1::ListResponse {
        v1::ListResponse { entries: vec![v1::ListEntry::default(); count], next_cursor: cursor.into(), index: 1 }
    }

    #[test]
    fn pages_are_asked_for_until_there_is_enough() {
        let mut all = Pages::new(None);
        assert_eq!(all.push(page_of(2, "c")).as_deref(), Some("c"));
        assert_eq!(all.push(page_of(2, "")), None);
        assert_eq!(all.entries.len(), 4);
        let mut some = Pages::new(Some(3));
        assert_eq!(some.push(page_of(2, "c")).as_deref(), Some("c"));
        assert_eq!(some.push(page_of(2, "d")), None);
        assert_eq!(some.entries.len(), 3);
    }
}
