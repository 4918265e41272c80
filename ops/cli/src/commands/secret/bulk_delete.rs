//! Soft-deletes and undeletes several secrets, or whole folders.

use futures::{StreamExt, stream};
use proto_client::{
    Client,
    v1::{self, proposed_item::Change},
};
use serde_json::json;

use super::{batch_result, delete::PathSelection};
use crate::{
    commands::{
        all_below,
        bulk::CALLS_IN_FLIGHT,
        change::{Proposal, item},
        count_secrets, expectation, folder, resolve_existing,
    },
    exit::{ErrorContext, Exit, Failure},
    output::{self, mask::sanitize, table},
    resolver::{Write, Writes, as_argument},
    risk::{self, Risk},
    settings::Session,
};

/// The maximum number of changes in one transaction.
const BATCH_SIZE_MAX: usize = 128;
/// The maximum number of paths in the confirmation prompt and in the undelete hint.
const LISTED_PATHS_MAX: usize = 20;

/// How secrets are deleted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DeleteMode {
    /// Only list what would be deleted.
    DryRun,
    /// Delete after the user confirms.
    Confirm,
    Force,
}

/// A selected secret and its newest version.
struct Target {
    path: String,
    version: u64,
}

/// Returns the environment and the selected secrets, sorted by path and deduplicated. `deleted` selects soft-deleted secrets
/// instead of live ones.
async fn find_targets(
    session: &Session,
    client: &Client,
    selection: &PathSelection,
    deleted: bool,
) -> Result<(String, Vec<Target>), Failure> {
    let mut environment = None;
    let mut targets = std::collections::BTreeMap::new();
    for argument in &selection.paths {
        let (path_env, path) = resolve_existing(session, client, argument).await?;
        if path.is_empty() {
            let why = "an empty path would select the whole environment, and may come from an unset variable";
            return Err(Failure::usage("an empty path was given", why, "name the folders: `holdfast ls` shows them"));
        }
        if environment.get_or_insert_with(|| path_env.clone()) != &path_env {
            return Err(Failure::usage(
                "cannot change them together",
                "they are in several environments",
                "name one environment at a time",
            ));
        }
        let below = if selection.recursive { all_below(client, &path_env, &path, true).await? } else { Vec::new() };
        let is_folder = !below.is_empty();
        let mut found: Vec<_> = below.into_iter().filter(|secret| secret.deleted == deleted).collect();
        if found.is_empty() {
            // A folder without matches must not fall back to a secret of the same name.
            let path = if is_folder { folder(&path) } else { path };
            found.push(find_exact(client, &path_env, &path, deleted).await?);
        }
        targets.extend(found.into_iter().map(|secret| (secret.path, secret.newest_version)));
    }
    let targets = targets.into_iter().map(|(path, version)| Target { path, version }).collect();
    Ok((environment.unwrap_or_default(), targets))
}

/// Looks up the secret at exactly this path.
async fn find_exact(client: &Client, environment: &str, path: &str, deleted: bool) -> Result<v1::SecretSummary, Failure> {
    let not_found = |why: &str| Failure::new(Exit::NotFound, format!("nothing matches {path}"), why);
    if path.is_empty() || path.ends_with('/') {
        return Err(not_found(&format!("no {}secret is below it in {environment}", if deleted { "deleted " } else { "" })));
    }
    let request = v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
    let found = client.secrets().history(request).await.context(|| format!("find {path} in {environment}"))?.secret;
    found
        .filter(|secret| secret.deleted == deleted)
        .ok_or_else(|| not_found(if deleted { "it is not deleted" } else { "it is deleted already" }))
}

pub(super) async fn delete(
    session: &Session,
    client: &Client,
    selection: &PathSelection,
    mode: DeleteMode,
    proposal: &Proposal,
) -> Result<(), Failure> {
    let (environment, targets) = find_targets(session, client, selection, false).await?;
    if mode == DeleteMode::DryRun {
        let planned: Vec<_> = targets.iter().map(|target| json!({ "path": target.path, "version": target.version })).collect();
        return session.out.show(&json!({ "environment": environment, "would_delete": planned }), |out| {
            let row = |target: &Target| [target.path.clone(), format!("v{}", target.version)];
            table::rows(out, &["WOULD DELETE", "VERSION"], targets.iter().map(row))
        });
    }
    if proposal.propose {
        return proposal.submit_items(session, client, &environment, proposed_items(&targets, Change::Delete)).await;
    }
    if mode == DeleteMode::Confirm {
        preview(&targets);
        risk::confirm(session, &Risk::Loss(format!("Delete {} of {environment}?", count_secrets(targets.len()))))?;
    }
    let mut index = 0;
    for (batch_index, batch) in targets.chunks(BATCH_SIZE_MAX).enumerate() {
        let items = batch.iter().map(delete_item).collect();
        let request = v1::TransactRequest { environment: environment.clone(), items };
        let done = batch_index * BATCH_SIZE_MAX;
        let response = client
            .secrets()
            .transact(request)
            .await
            .context(|| format!("delete them ({done} of {} were deleted)", targets.len()));
        match response {
            Ok(response) => {
                response.warnings.iter().for_each(|warning| session.out.warn(warning));
                index = response.index;
            }
            Err(failure) => return batch_result("deleted", done, targets.len(), vec![failure]),
        }
    }
    let paths: Vec<_> = targets.iter().map(|target| target.path.as_str()).collect();
    Writes::new(&environment, paths.iter().copied().map(Write::at)).report_deletion(session, client).await;
    let document = json!({ "environment": environment, "deleted": paths, "index": index });
    let undo_hint = if paths.len() <= LISTED_PATHS_MAX {
        let arguments = Vec::from_iter(paths.iter().map(|path| as_argument(session, path))).join(" ");
        format!("`holdfast secret undelete -e {environment} {arguments}` restores them")
    } else {
        let prefix = format!("{environment}:");
        let arguments = Vec::from_iter(selection.paths.iter().map(|path| path.strip_prefix(&prefix).unwrap_or(path))).join(" ");
        format!(
            "`holdfast secret undelete -r -e {environment} {arguments}` restores them, along with anything deleted there earlier"
        )
    };
    session.out.done(&document, &format!("deleted {} of {environment} (record {index}); {undo_hint}", count_secrets(paths.len())))
}

/// Soft-deletes the listed version. Check-and-set rejects it if a newer one was written meanwhile.
fn delete_item(target: &Target) -> v1::TransactItem {
    let expect = v1::Expectation { kind: Some(v1::expectation::Kind::Version(target.version)) };
    v1::TransactItem { path: target.path.clone(), expect: Some(expect), change: Some(v1::transact_item::Change::Delete(true)) }
}

fn proposed_items(targets: &[Target], change: fn(v1::ProposedVersions) -> Change) -> Vec<v1::ProposedItem> {
    let newest = |target: &Target| item(&target.path, expectation(Some(target.version)), change(v1::ProposedVersions::default()));
    targets.iter().map(newest).collect()
}

fn preview(targets: &[Target]) {
    for target in targets.iter().take(LISTED_PATHS_MAX) {
        output::to_stderr(&format!("  {}", sanitize(&target.path)));
    }
    if targets.len() > LISTED_PATHS_MAX {
        output::to_stderr(&format!("  and {} more: --dry-run shows all", targets.len() - LISTED_PATHS_MAX));
    }
}

pub(super) async fn undelete(
    session: &Session,
    client: &Client,
    selection: &PathSelection,
    proposal: &Proposal,
) -> Result<(), Failure> {
    let (environment, targets) = find_targets(session, client, selection, true).await?;
    Writes::new(&environment, targets.iter().map(|target| Write::at(&target.path))).check_restore(session, client).await?;
    if proposal.propose {
        return proposal.submit_items(session, client, &environment, proposed_items(&targets, Change::Undelete)).await;
    }
    let calls = targets.iter().map(|target| {
        let environment = environment.clone();
        let path = target.path.clone();
        let request = v1::VersionsRequest { environment, path: path.clone(), ..Default::default() };
        async move { client.secrets().undelete(request).await.context(|| format!("undelete {path}")) }
    });
    // Collect the futures first: otherwise the closure over borrowed targets would have to be valid for every lifetime.
    let calls: Vec<_> = calls.collect();
    let results: Vec<_> = stream::iter(calls).buffered(CALLS_IN_FLIGHT).collect().await;
    let restored = targets
        .iter()
        .zip(&results)
        .filter(|(_, result)| result.is_ok())
        .map(|(target, _)| Write::restored(&environment, &target.path));
    Writes::new(&environment, restored).warn(session, client).await;
    let failed: Vec<_> = results.into_iter().filter_map(Result::err).collect();
    let done = targets.len() - failed.len();
    let document = json!({ "environment": environment, "undeleted": done });
    session.out.done(&document, &format!("undeleted {} of {environment}", count_secrets(done)))?;
    batch_result("undeleted", done, targets.len(), failed)
}
