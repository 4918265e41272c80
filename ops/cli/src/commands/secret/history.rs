//! `holdfast secret history`: the versions of a secret, or who changed what in a folder. It shows no values.

mod activity;

use clap::Args;
use proto_client::{Client, v1};
use serde_json::json;
use tonic::Code;

use self::activity::Activity;
use super::{state, summary_to_json, version_to_json};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    numbers::split_version,
    output::{coverage::Limit, table, time},
    resolver::{as_argument, default_folder, resolve_prefix, resolve_readable},
    secret_path::folder,
    settings::Session,
};

/// Changes that are shown on a terminal without `--limit`, and that are searched to explain a deleted or missing secret.
const CHANGES_DEFAULT: usize = 1000;

/// Shows versions or changes.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast history db/password               its versions, and who deleted any
  holdfast history db/password --since 30d   who wrote, moved, deleted or restored it
  holdfast history shop/ --since 1d          who changed what in a folder
  holdfast history --since 1d                the same for the project's folders")]
pub(crate) struct History {
    /// A secret, a variable of the project, or a folder with its final slash (default: the project's folders, or the environment).
    path: Option<String>,
    /// Show the changes since this time, such as 1d or 2026-11-22, instead of versions.
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    since: Option<u64>,
    /// Show at most this many changes, newest first, instead of versions (default: 1000 on a terminal, otherwise all).
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
}

impl History {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let Some(text) = &self.path else {
            let requests = project_requests(session, &client).await?;
            return self.show_changes(session, &client, requests).await;
        };
        let (environment, path) = resolve_readable(session, &client, text).await?;
        if path.ends_with('/') || (path.is_empty() && text.ends_with(':')) {
            return self.show_changes(session, &client, vec![folder_request(environment, path)]).await;
        }
        let response = match fetch_versions(&client, &environment, &path).await.context(|| format!("read the history of {text}"))
        {
            Err(failure) if failure.exit == Exit::NotFound => {
                let hint = missing_hint(session, &client, &environment, &path).await;
                return Err(failure.or_hint(hint));
            }
            response => response?,
        };
        let path = response.secret.as_ref().map_or(path, |secret| secret.path.clone());
        let request = v1::ActivityRequest { environment, path, ..Default::default() };
        if self.since.is_some() || self.limit.is_some() {
            return self.show_changes(session, &client, vec![request]).await;
        }
        show_versions(session, &client, &response, request).await
    }

    async fn show_changes(
        &self,
        session: &Session,
        client: &Client,
        mut requests: Vec<v1::ActivityRequest>,
    ) -> Result<(), Failure> {
        for request in &mut requests {
            request.from_ms = self.since.unwrap_or(0);
        }
        let environment = requests.last().map(|request| request.environment.clone()).unwrap_or_default();
        let places: Vec<_> = requests.iter().map(|at| format!("{}:{}{}", at.environment, at.prefix, at.path)).collect();
        let limit = Limit::new(&session.out, self.limit, CHANGES_DEFAULT as u32);
        let activity = Activity::fetch(client, requests, limit.count as usize).await?;
        activity.show(session, &environment, limit)?;
        if activity.changes.is_empty() {
            let since = self.since.map(|since| format!(" since {}", time::local(since))).unwrap_or_default();
            session.out.note(&format!("no changes were found in {}{since}", places.join(", ")));
        }
        Ok(())
    }
}

fn folder_request(environment: String, prefix: String) -> v1::ActivityRequest {
    v1::ActivityRequest { environment, prefix, ..Default::default() }
}

/// One request for each folder of the project. Without any, one for the whole environment.
async fn project_requests(session: &Session, client: &Client) -> Result<Vec<v1::ActivityRequest>, Failure> {
    let mut requests = Vec::new();
    for prefix in session.project_prefixes() {
        let (environment, prefix) = resolve_prefix(session, client, Some(&prefix)).await?;
        requests.push(folder_request(environment, prefix));
    }
    if requests.is_empty() {
        let (environment, prefix) = default_folder(session)?;
        requests.push(folder_request(environment, prefix));
    }
    Ok(requests)
}

async fn fetch_versions(
    client: &Client,
    environment: &str,
    path: &str,
) -> Result<v1::HistoryResponse, proto_client::ClientError> {
    let request = |path: &str| v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
    let response = client.secrets().history(request(path)).await;
    let is_missing = response.as_ref().is_err_and(|error| error.code == Code::NotFound);
    // The audit log writes versions as `PATH@vN`. A secret with that literal path takes precedence.
    match split_version(path).filter(|_| is_missing) {
        Some((path, _)) => client.secrets().history(request(path)).await,
        None => response,
    }
}

/// Prints the versions. The table shows their authors, so a note says who deleted or destroyed one.
async fn show_versions(
    session: &Session,
    client: &Client,
    response: &v1::HistoryResponse,
    request: v1::ActivityRequest,
) -> Result<(), Failure> {
    let versions: Vec<_> = response.versions.iter().map(version_to_json).collect();
    let secret = response.secret.as_ref().map(summary_to_json);
    let mut document = json!({ "secret": secret, "versions": versions, "index": response.index });
    let has_removed = response.versions.iter().any(|version| version.state() != v1::VersionState::Live);
    let activity = if has_removed { Some(Activity::fetch(client, vec![request], CHANGES_DEFAULT).await) } else { None };
    if let Some(Ok(activity)) = &activity {
        document["changes"] = json!(activity.to_json());
    }
    session.out.show(&document, |out| {
        let row = |version: &v1::Version| {
            [
                format!("v{}", version.version),
                state(version).to_owned(),
                time::local(version.created_at_ms),
                version.created_by.clone(),
                time::local(version.expires_at_ms),
                version.size_bytes.to_string(),
                version.index.to_string(),
            ]
        };
        let titles = ["VERSION", "STATE", "CREATED", "BY", "EXPIRES", "BYTES", "RECORD"];
        table::rows(out, &titles, response.versions.iter().map(row))
    })?;
    match activity {
        Some(Ok(found)) => {
            let records = found.changes.iter().rev().map(|change| &change.record);
            for record in records.filter(|record| record.change() != Some(v1::WatchChange::Put)) {
                session.out.note(&activity::sentence(&found.names, record));
            }
            found.warn_if_incomplete(session);
        }
        Some(Err(failure)) => {
            session.out.note(&format!("BY is the author of a version. Who deleted it is unknown: {}", failure.why()));
        }
        None => {}
    }
    Ok(())
}

/// Advice for a path without a secret: it was moved, or it is a folder.
async fn missing_hint(session: &Session, client: &Client, environment: &str, path: &str) -> Option<String> {
    let command = |path: &str| match session.environment() {
        Ok(own) if own == environment => format!("`holdfast history {}`", as_argument(session, path)),
        _ => format!("`holdfast history {environment}:{path}`"),
    };
    let parent = path.rfind('/').map_or("", |end| &path[..=end]);
    let request = folder_request(environment.to_owned(), parent.to_owned());
    // One page is enough for a hint, however large the folder is.
    let nearby = client.secrets().activity(request).await.unwrap_or_default();
    if let Some(moved) =
        nearby.changes.iter().find(|record| record.path == path && record.change() == Some(v1::WatchChange::Move))
    {
        let sentence = activity::sentence(&nearby.display_names, moved);
        return Some(if moved.moved_to.is_empty() { sentence } else { format!("{sentence}; see {}", command(&moved.moved_to)) });
    }
    let below = folder(path);
    let is_folder = nearby.changes.iter().any(|record| record.path.starts_with(&below) || record.moved_to.starts_with(&below));
    is_folder.then(|| format!("for the changes in the folder, add a slash: {}", command(&below)))
}
