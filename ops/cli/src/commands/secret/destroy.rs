//! Destroying all secrets of a folder or an environment.

use futures::{StreamExt, TryStreamExt, stream};
use proto_client::{
    Client,
    v1::{self, proposed_item::Change},
};
use serde_json::json;

use super::batch_result;
use crate::{
    commands::{
        all_below,
        bulk::{self, CALLS_IN_FLIGHT},
        change::{Proposal, item},
        count_secrets, folder,
        permissions::test_permissions,
        resolve_existing,
    },
    exit::{ErrorContext, Exit, Failure},
    risk::{self, Risk},
    settings::Session,
    transfer::join_truncated,
};

/// `holdfast secret destroy -r`.
pub(super) async fn destroy_folder(session: &Session, client: &Client, text: &str, proposal: &Proposal) -> Result<(), Failure> {
    let (environment, path) = resolve_existing(session, client, text).await?;
    if path.trim_matches('/').is_empty() {
        let why = "it would select the whole environment, and may come from an unset variable";
        return Err(Failure::usage("an empty path was given", why, "name a folder, or use `holdfast env delete`"));
    }
    let location = format!("{environment}:{}", folder(&path));
    let listed = all_below(client, &environment, &path, true).await?;
    if listed.is_empty() {
        let failure = Failure::new(Exit::NotFound, "nothing was destroyed", format!("there is no secret below {location}"));
        return Err(failure.hint("for a single secret, use --all instead of -r"));
    }
    let paths = paths_with_values(client, &environment, listed).await?;
    if !paths.is_empty() {
        if proposal.propose {
            let all = || Change::Destroy(v1::ProposedVersions { versions: Vec::new(), all: true });
            let items = paths.iter().map(|path| item(path, None, all())).collect();
            return proposal.submit_items(session, client, &environment, items).await;
        }
        risk::confirm(
            session,
            &Risk::Loss(format!(
                "Permanently destroy all versions of {} in {location} ({})?",
                count_secrets(paths.len()),
                join_truncated(&paths)
            )),
        )?;
        destroy_all(session, client, &environment, &paths, true).await?;
    }
    let document = json!({ "environment": environment, "destroyed": paths });
    session.out.done(&document, &format!("destroyed {} in {location}", count_secrets(paths.len())))
}

/// Returns the listed paths, except secrets that are already destroyed. That needs their history, because a listing shows
/// destroyed and soft-deleted secrets alike.
pub(crate) async fn paths_with_values(
    client: &Client,
    environment: &str,
    listed: Vec<v1::SecretSummary>,
) -> Result<Vec<String>, Failure> {
    let calls: Vec<_> = listed.into_iter().map(|secret| path_with_value(client, environment, secret)).collect();
    let paths: Vec<Option<String>> = stream::iter(calls).buffered(CALLS_IN_FLIGHT).try_collect().await?;
    Ok(paths.into_iter().flatten().collect())
}

async fn path_with_value(client: &Client, environment: &str, secret: v1::SecretSummary) -> Result<Option<String>, Failure> {
    if !secret.deleted {
        return Ok(Some(secret.path));
    }
    let request = v1::HistoryRequest { environment: environment.to_owned(), path: secret.path.clone() };
    let history = client.secrets().history(request).await.context(|| format!("list the versions of {}", secret.path))?;
    Ok(history.versions.iter().any(|version| version.state() != v1::VersionState::Destroyed).then_some(secret.path))
}

/// Destroys all versions of `paths`, or nothing if the caller lacks permission for any of them. Warns about copies that remain
/// outside the environment: individually with `lists_copies`, otherwise as a count.
pub(crate) async fn destroy_all(
    session: &Session,
    client: &Client,
    environment: &str,
    paths: &[String],
    lists_copies: bool,
) -> Result<(), Failure> {
    let checks = paths.iter().map(|path| (path.as_str(), "destroy")).collect();
    let allowed = test_permissions(client, environment, checks).await?;
    let denied: Vec<_> = paths.iter().zip(allowed).filter_map(|(path, is_allowed)| (!is_allowed).then_some(path)).collect();
    if !denied.is_empty() {
        let why = format!("your policies do not allow destroying {} in {environment}", join_truncated(&denied));
        return Err(Failure::new(Exit::Denied, "nothing was destroyed", why).hint("ask an administrator for that permission"));
    }
    let calls: Vec<_> = paths.iter().map(|path| destroy_one(client, environment, path)).collect();
    let mut results = stream::iter(calls).buffered(CALLS_IN_FLIGHT);
    let mut done = 0;
    let mut copied = 0_usize;
    let mut failed = Vec::new();
    while !failed.last().is_some_and(bulk::is_fatal)
        && let Some(response) = results.next().await
    {
        match response {
            Ok(response) => {
                copied += usize::from(!response.copies.is_empty());
                let copies = response.copies.iter().filter(|_| lists_copies);
                response.warning.iter().chain(copies).for_each(|warning| session.out.warn(warning));
                done += 1;
            }
            Err(failure) => failed.push(failure),
        }
    }
    if copied > 0 && !lists_copies {
        session.out.warn(&format!("copies of {} may remain outside {environment}", count_secrets(copied)));
    }
    batch_result("destroyed", done, paths.len(), failed)
        .map_err(|failure| failure.hint("fix that, and run the same command again for the remaining secrets"))
}

async fn destroy_one(client: &Client, environment: &str, path: &str) -> Result<v1::VersionsResponse, Failure> {
    let request =
        v1::VersionsRequest { environment: environment.to_owned(), path: path.to_owned(), versions: Vec::new(), all: true };
    client.secrets().destroy(request).await.context(|| format!("destroy {path}"))
}
