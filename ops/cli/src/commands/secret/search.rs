//! `holdfast secret search`.

use clap::Args;
use futures::{StreamExt, stream};
use proto_client::{Client, v1};
use serde_json::{Value, json};

use super::{browse, metadata, summary_to_json};
use crate::{
    commands::{PAGE_ENTRIES_MAX, bulk, folder, permissions::listable_environments, split_environment},
    exit::{ErrorContext, Exit, Failure},
    output::table,
    secret_path::relative,
    settings::Session,
    transfer::join_truncated,
};

const SEARCHES_IN_FLIGHT: usize = 4;

/// Finds secrets that match every filter.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret search stripe --all
  holdfast secret search --tag billing --owner team-a
  holdfast secret search db/ --type password --custom ticket=OPS-7")]
pub(crate) struct Search {
    /// Text to find anywhere in the path, in upper or lower case. With a trailing slash, the folder to search.
    #[arg(default_value = "", hide_default_value = true)]
    text: String,
    /// Search all environments that you may list (the default if no environment is set).
    #[arg(long, alias = "all-envs", alias = "all-environments")]
    all: bool,
    /// Only secrets with all of these tags.
    #[arg(long = "tag", value_name = "TAG", value_delimiter = ',')]
    tags: Vec<String>,
    /// Only secrets with all of these custom entries.
    #[arg(long = "custom", value_name = "NAME=TEXT", value_parser = metadata::parse_pair)]
    custom: Vec<(String, String)>,
    /// Only secrets with this owner.
    #[arg(long, default_value = "", hide_default_value = true)]
    owner: String,
    /// Only secrets of this type.
    #[arg(long = "type", value_name = "TYPE", default_value = "", hide_default_value = true)]
    kind: String,
    /// Maximum number of records to show.
    #[arg(long, value_name = "COUNT")]
    limit: Option<usize>,
}

/// Search results. If the search text names a folder, `entries` holds only that folder's secrets, which scripts rely on. Other
/// paths that contain the text go in `others`.
#[derive(Default)]
struct Matches {
    entries: Vec<v1::ListEntry>,
    others: Vec<v1::ListEntry>,
    index: u64,
}

impl Search {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, text) = match split_environment(&client, &self.text).await? {
            Some((environment, _)) if self.all => {
                let why = format!("{} names the environment {environment}", self.text);
                return Err(Failure::usage("cannot search all environments", why, "omit the environment or --all"));
            }
            Some(named) => named,
            None if self.all || has_no_environment(session) => return self.search_all(session, &client).await,
            None => (session.environment()?, relative(&self.text).to_owned()),
        };
        let Matches { entries, others, index } = self.find(&client, &environment, &text).await?;
        let documents = |entries: &[v1::ListEntry]| Vec::from_iter(entries.iter().map(to_json));
        let document = json!({ "entries": documents(&entries), "other_matches": documents(&others), "index": index });
        let all = [entries, others].concat();
        session.out.show(&document, |out| browse::write_entries(out, &all))?;
        if all.is_empty() {
            session.out.note(&format!("no secret of {environment} matches all filters; --all searches every environment"));
        }
        let names_environment = session.explicit_environment().is_some() || self.text.contains(':');
        if session.out.is_terminal && session.out.is_default_format() && !names_environment {
            self.note_other_environments(session, &client, &environment, &text).await;
        }
        Ok(())
    }

    /// Prints a note about matches in other environments, for a user who did not name one. The main search has already succeeded,
    /// so failures are only warnings.
    async fn note_other_environments(&self, session: &Session, client: &Client, searched: &str, text: &str) {
        let environments = listable_environments(client).await.unwrap_or_default();
        let others = environments.iter().filter(|(other, is_listable)| *is_listable && other.name != searched);
        let searches = others.map(|(other, _)| async move { (&other.name, self.find(client, &other.name, text).await) });
        let results: Vec<_> = stream::iter(searches).buffered(SEARCHES_IN_FLIGHT).collect().await;
        let mut paths = Vec::new();
        for (name, result) in results {
            match result {
                Ok(found) => {
                    paths.extend(found.entries.iter().chain(&found.others).map(|entry| format!("{name}:{}", entry.path)))
                }
                Err(failure) => session.out.warn(&format!("{failure:#}")),
            }
        }
        if !paths.is_empty() {
            session.out.note(&format!("in other environments, which --all lists: {}", join_truncated(&paths)));
        }
    }

    async fn search_all(&self, session: &Session, client: &Client) -> Result<(), Failure> {
        let mut found = Vec::new();
        let mut denied = Vec::new();
        let mut failed = Vec::new();
        for (v1::Environment { name, secrets, .. }, is_listable) in listable_environments(client).await? {
            if !is_listable {
                denied.extend((secrets > 0).then_some(name));
                continue;
            }
            match self.find(client, &name, relative(&self.text)).await {
                Ok(matches) => found.extend(matches.entries.into_iter().chain(matches.others).map(|entry| (name.clone(), entry))),
                Err(failure) if failure.exit == Exit::Denied => denied.push(name),
                Err(failure) if failure.exit == Exit::Usage || bulk::is_fatal(&failure) => return Err(failure),
                Err(failure) => {
                    session.out.warn(&format!("{failure:#}"));
                    failed.push(name);
                }
            }
        }
        found.truncate(self.limit.unwrap_or(usize::MAX));
        let entries = found.iter().map(|(environment, entry)| {
            let mut document = to_json(entry);
            document["environment"] = json!(environment);
            document
        });
        let not_searched: Vec<_> = denied.iter().chain(&failed).collect();
        session.out.show(&json!({ "entries": Vec::from_iter(entries), "not_searched": not_searched }), |out| {
            let rows = found.iter().map(|(name, entry)| [name.clone()].into_iter().chain(browse::row(entry)).take(7));
            table::rows(out, &["ENVIRONMENT", "PATH", "VERSION", "TYPE", "OWNER", "TAGS", "UPDATED"], rows)
        })?;
        if found.is_empty() {
            session.out.note("no secret that you may list matches all filters");
        }
        if !denied.is_empty() {
            session.out.note(&format!("not searched, because you have no list permission: {}", join_truncated(&denied)));
        }
        if failed.is_empty() { Ok(()) } else { Err(Failure::silent(Exit::Partial)) }
    }

    async fn find(&self, client: &Client, environment: &str, text: &str) -> Result<Matches, Failure> {
        let has_filter = !(self.tags.is_empty() && self.custom.is_empty() && self.owner.is_empty() && self.kind.is_empty());
        if text.ends_with('/') {
            let below = self.scan(client, environment, text, text).await?;
            if has_filter || !below.entries.is_empty() {
                return Ok(below);
            }
        }
        let mut matches = self.scan(client, environment, "", text).await?;
        if matches.entries.is_empty() && !has_filter {
            matches.entries = std::mem::take(&mut matches.others);
        }
        Ok(matches)
    }

    async fn scan(&self, client: &Client, environment: &str, prefix: &str, text: &str) -> Result<Matches, Failure> {
        let mut request = v1::SearchRequest {
            environment: environment.to_owned(),
            prefix: prefix.to_owned(),
            tags: self.tags.clone(),
            custom: self.custom.iter().cloned().collect(),
            owner: self.owner.clone(),
            r#type: self.kind.clone(),
            limit: if prefix == text { browse::page_size(self.limit) } else { PAGE_ENTRIES_MAX },
            cursor: String::new(),
        };
        let mut matches = Matches::default();
        let limit = self.limit.unwrap_or(usize::MAX);
        loop {
            let page = client.secrets().search(request.clone()).await.context(|| format!("search {environment}"))?;
            matches.add_page(page.entries, text, limit);
            if page.next_cursor.is_empty() || matches.entries.len() == limit {
                return Ok(Matches { index: page.index, ..matches });
            }
            request.cursor = page.next_cursor;
        }
    }
}

impl Matches {
    fn add_page(&mut self, page: Vec<v1::ListEntry>, text: &str, limit: usize) {
        let folder = folder(text);
        let text = text.to_lowercase();
        for entry in page {
            if entry.path.starts_with(&folder) {
                self.entries.push(entry);
            } else if entry.path.to_lowercase().contains(&text) {
                self.others.push(entry);
            }
        }
        self.entries.truncate(limit);
        self.others.truncate(limit - self.entries.len());
    }
}

/// Whether no environment is configured at all. False for an empty name or a broken project file, so that those are reported as
/// errors.
fn has_no_environment(session: &Session) -> bool {
    session.explicit_environment().is_none() && session.project_root().is_none() && session.environment().is_err()
}

fn to_json(entry: &v1::ListEntry) -> Value {
    entry.secret.as_ref().map_or_else(|| json!({ "path": entry.path }), summary_to_json)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_comes_first_and_hides_no_other_match() {
        let found = |text, limit| {
            let entry = |path: &str| v1::ListEntry { path: path.into(), ..Default::default() };
            let mut matches = Matches::default();
            matches.add_page(["app/Stripe-key", "db/a", "stripe", "stripe/hook"].map(entry).into(), text, limit);
            Vec::from_iter(matches.entries.into_iter().chain(matches.others).map(|entry| entry.path))
        };
        assert_eq!(found("stripe", 9), ["stripe/hook", "app/Stripe-key", "stripe"]);
        assert_eq!(found("STRIPE", 1), ["app/Stripe-key"]);
    }
}
