//! Deleting several secrets, or a folder, as one operation; and bringing them back.

use futures::{StreamExt, stream};
use proto_client::{
    Client,
    v1::{self, proposed_item::Change},
};
use serde_json::json;

use super::{delete::Chosen, partial};
use crate::{
    commands::{
        all_below,
        bulk::CALLS_IN_FLIGHT,
        change::{Proposal, item},
        confirm, expectation, folder, located, secrets,
    },
    exit::{Doing, Exit, Failure},
    output::{self, mask::harmless, table},
    resolver::as_argument,
    settings::Session,
};

/// Most changes that one transaction takes.
const TOGETHER_MAX: usize = 128;
/// Most paths that are shown before somebody is asked.
const SHOWN_MAX: usize = 20;

/// How secrets are deleted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Manner {
    /// Not at all: only what would be deleted is shown.
    OnlyShown,
    /// When somebody has said yes.
    Asked,
    AtOnce,
}

/// One secret that is meant, and its newest version.
struct Target {
    path: String,
    version: u64,
}

/// The environment, and each secret that is meant once, by path. `deleted` chooses between those that are there and those that are not.
async fn targets(session: &Session, client: &Client, chosen: &Chosen, deleted: bool) -> Result<(String, Vec<Target>), Failure> {
    let mut environment = None;
    let mut targets = std::collections::BTreeMap::new();
    for named in &chosen.paths {
        let (place, path) = located(session, client, named).await?;
        if path.is_empty() {
            let why = "an empty path would select the whole environment, and may come from an unset variable";
            return Err(Failure::usage("an empty path was given", why, "name the folders: `holdfast ls` shows them"));
        }
        if environment.get_or_insert_with(|| place.clone()) != &place {
            return Err(Failure::usage(
                "cannot change them together",
                "they are in several environments",
                "name one environment at a time",
            ));
        }
        let below = if chosen.recursive { all_below(client, &place, &path, true).await? } else { Vec::new() };
        let is_folder = !below.is_empty();
        let mut found: Vec<_> = below.into_iter().filter(|secret| secret.deleted == deleted).collect();
        if found.is_empty() {
            // What was a folder a moment ago is none of a secret's name now.
            let path = if is_folder { folder(&path) } else { path };
            found.push(alone(client, &place, &path, deleted).await?);
        }
        targets.extend(found.into_iter().map(|secret| (secret.path, secret.newest_version)));
    }
    let targets = targets.into_iter().map(|(path, version)| Target { path, version }).collect();
    Ok((environment.unwrap_or_default(), targets))
}

/// The secret at this very path.
async fn alone(client: &Client, environment: &str, path: &str, deleted: bool) -> Result<v1::SecretSummary, Failure> {
    let nothing = |why: &str| Failure::new(Exit::NotFound, format!("nothing matches {path}"), why);
    if path.is_empty() || path.ends_with('/') {
        return Err(nothing(&format!("no {}secret is below it in {environment}", if deleted { "deleted " } else { "" })));
    }
    let request = v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
    let found = client.secrets().history(request).await.doing(|| format!("find {path} in {environment}"))?.secret;
    found
        .filter(|secret| secret.deleted == deleted)
        .ok_or_else(|| nothing(if deleted { "it is not deleted" } else { "it is deleted already" }))
}

pub(super) async fn delete(
    session: &Session,
    client: &Client,
    chosen: &Chosen,
    manner: Manner,
    proposal: &Proposal,
) -> Result<(), Failure> {
    let (environment, targets) = targets(session, client, chosen, false).await?;
    if manner == Manner::OnlyShown {
        let would: Vec<_> = targets.iter().map(|target| json!({ "path": target.path, "version": target.version })).collect();
        return session.out.show(&json!({ "environment": environment, "would_delete": would }), |out| {
            let row = |target: &Target| [target.path.clone(), format!("v{}", target.version)];
            table::rows(out, &["WOULD DELETE", "VERSION"], targets.iter().map(row))
        });
    }
    if proposal.propose {
        return proposal.submit_items(session, client, &environment, proposed(&targets, Change::Delete)).await;
    }
    if manner == Manner::Asked {
        preview(&targets);
        confirm(session, &format!("Delete {} of {environment}?", secrets(targets.len())))?;
    }
    let mut index = 0;
    for (at, together) in targets.chunks(TOGETHER_MAX).enumerate() {
        let items = together.iter().map(deletion).collect();
        let request = v1::TransactRequest { environment: environment.clone(), items };
        let done = at * TOGETHER_MAX;
        let answer =
            client.secrets().transact(request).await.doing(|| format!("delete them ({done} of {} were deleted)", targets.len()));
        match answer {
            Ok(answer) => {
                answer.warnings.iter().for_each(|warning| session.out.warn(warning));
                index = answer.index;
            }
            Err(failure) => return partial("deleted", done, targets.len(), vec![failure]),
        }
    }
    let paths: Vec<_> = targets.iter().map(|target| target.path.as_str()).collect();
    let document = json!({ "environment": environment, "deleted": paths, "index": index });
    let back = if paths.len() <= SHOWN_MAX {
        let named = Vec::from_iter(paths.iter().map(|path| as_argument(session, path))).join(" ");
        format!("`holdfast secret undelete -e {environment} {named}` restores them")
    } else {
        let prefix = format!("{environment}:");
        let named = Vec::from_iter(chosen.paths.iter().map(|path| path.strip_prefix(&prefix).unwrap_or(path))).join(" ");
        format!("`holdfast secret undelete -r -e {environment} {named}` restores them, along with anything deleted there earlier")
    };
    session.out.done(&document, &format!("deleted {} of {environment} (record {index}); {back}", secrets(paths.len())))
}

/// Hides the version that was shown, and no other that came meanwhile.
fn deletion(target: &Target) -> v1::TransactItem {
    let expect = v1::Expectation { kind: Some(v1::expectation::Kind::Version(target.version)) };
    v1::TransactItem { path: target.path.clone(), expect: Some(expect), change: Some(v1::transact_item::Change::Delete(true)) }
}

fn proposed(targets: &[Target], change: fn(v1::ProposedVersions) -> Change) -> Vec<v1::ProposedItem> {
    let newest = |target: &Target| item(&target.path, expectation(Some(target.version)), change(v1::ProposedVersions::default()));
    targets.iter().map(newest).collect()
}

fn preview(targets: &[Target]) {
    for target in targets.iter().take(SHOWN_MAX) {
        output::to_stderr(&format!("  {}", harmless(&target.path)));
    }
    if targets.len() > SHOWN_MAX {
        output::to_stderr(&format!("  and {} more: --dry-run shows all", targets.len() - SHOWN_MAX));
    }
}

pub(super) async fn undelete(session: &Session, client: &Client, chosen: &Chosen, proposal: &Proposal) -> Result<(), Failure> {
    let (environment, targets) = targets(session, client, chosen, true).await?;
    if proposal.propose {
        return proposal.submit_items(session, client, &environment, proposed(&targets, Change::Undelete)).await;
    }
    let calls = targets.iter().map(|target| {
        let (environment, path) = (environment.clone(), target.path.clone());
        let request = v1::VersionsRequest { environment, path: path.clone(), ..Default::default() };
        async move { client.secrets().undelete(request).await.doing(|| format!("undelete {path}")) }
    });
    // Futures are made first: a closure over borrowed targets would have to hold for every lifetime.
    let calls: Vec<_> = calls.collect();
    let answers: Vec<_> = stream::iter(calls).buffered(CALLS_IN_FLIGHT).collect().await;
    let failed: Vec<_> = answers.into_iter().filter_map(Result::err).collect();
    let done = targets.len() - failed.len();
    let document = json!({ "environment": environment, "undeleted": done });
    session.out.done(&document, &format!("undeleted {} of {environment}", secrets(done)))?;
    partial("undeleted", done, targets.len(), failed)
}
