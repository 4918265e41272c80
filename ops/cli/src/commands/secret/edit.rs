//! `holdfast edit`. The text is in a file only while the editor runs, and in memory until it is saved or discarded.

mod draft;
mod editor;

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal},
};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::json;
use tonic::Code;

use self::{draft::Draft, editor::Editor};
use crate::{
    commands::{
        bulk,
        change::{self, Proposal},
        location::Location,
    },
    exit::{Cause, Doing, Exit, Failure},
    input::terminal,
    output::{self, mask::harmless_lines},
    settings::Session,
    transfer::several,
    value::Plain,
};

/// Without a terminal the editor may be a script, which would repeat its mistake for ever.
const UNATTENDED_EDITS_MAX: usize = 3;

/// Edits secrets.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast edit tls/key
  holdfast edit staging:api/

It starts $VISUAL, $EDITOR or vi. A folder opens as YAML: change, add or remove entries.
Your changes are saved together, unless someone else has changed the same secrets.
After an error you can edit again. An empty file cancels.")]
pub(crate) struct Edit {
    /// A secret, a folder or an environment (default: the project or environment).
    path: Option<String>,
    #[command(flatten)]
    proposal: Proposal,
}

/// By name: the version that a write expects. Other names must not exist.
type Versions = BTreeMap<String, u64>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Choice {
    Edit,
    Retry,
    Overwrite,
    Propose,
    Discard,
}

enum Saved {
    /// Each path, what was done to it, and its version.
    Written(Vec<(String, &'static str, u64)>),
    Proposed,
}

impl Edit {
    pub(crate) async fn run(mut self, session: &Session) -> Result<(), Failure> {
        let mut client = session.client().await?;
        let location = Location::for_editor(session, &client, self.path.as_deref()).await?;
        let location = if location.means_folder(&client).await? { location.to_folder() } else { location };
        let (mut versions, values) = load(session, &client, &location).await?;
        let mut draft = Draft::new(&location, values)?;
        let mut editor = Editor::new()?;
        let (mut choice, mut edits) = (Choice::Edit, 0);
        loop {
            let before = draft.text.clone();
            if choice == Choice::Edit {
                draft.text = editor.edit(draft.file_name(), &draft.text).await?;
                edits += 1;
            }
            self.proposal.propose |= choice == Choice::Propose;
            let saved = editor.unless_signalled(save(session, &client, &location, &draft, &versions, &self.proposal)).await;
            let failure = match saved {
                Ok(Saved::Written(written)) => return report(session, &location, &written),
                Ok(Saved::Proposed) => return Ok(()),
                Err(failure) => failure,
            };
            let is_attended = io::stdin().is_terminal();
            if !is_attended && (failure.exit != Exit::Usage || draft.text == before || edits == UNATTENDED_EDITS_MAX) {
                return Err(failure);
            }
            output::to_stderr(&harmless_lines(&format!("error: {failure:#}")));
            if !is_attended {
                continue;
            }
            let current = match failure.exit {
                Exit::Conflict => editor.unless_signalled(load(session, &client, &location)).await.ok().map(|loaded| loaded.0),
                _ => None,
            };
            let needs_login = failure.exit == Exit::NotAuthenticated;
            if needs_login {
                output::to_stderr("Run `holdfast login` in another terminal, then retry.");
            }
            let needs_approval = *failure.cause() == Cause::ApprovalRequired;
            choice = editor.unless_signalled(ask(&location, &draft, &mut versions, current, needs_approval)).await;
            if needs_login && let Ok((_, token)) = session.kept_login() {
                client = client.with_token(&token)?;
            }
            if choice == Choice::Discard {
                return Err(Failure::told(failure.exit));
            }
        }
    }
}

async fn load(session: &Session, client: &Client, location: &Location) -> Result<(Versions, BTreeMap<String, Plain>), Failure> {
    let (mut versions, mut values) = (Versions::new(), BTreeMap::new());
    if !location.is_folder() {
        let request = v1::GetRequest { environment: location.environment.clone(), path: location.path.clone(), version: 0 };
        let answer = client.secrets().get(request).await;
        if !answer.as_ref().is_err_and(|error| error.code == Code::NotFound) {
            let answer = answer.doing(|| format!("read {location}"))?;
            versions.insert(String::new(), answer.version.unwrap_or_default().version);
            values.insert(String::new(), Plain::from(answer.value));
        }
        return Ok((versions, values));
    }
    let listing = location.list(client, false).await?;
    let items = listing.values().map(bulk::listed_version).collect();
    let mut failed = Vec::new();
    for ((name, secret), value) in
        listing.into_iter().zip(bulk::read_permitted(session, client, &location.environment, items).await?)
    {
        match value {
            Ok(value) => {
                versions.insert(name.clone(), secret.newest_version);
                values.insert(name, value);
            }
            Err(failure) => failed.push(failure),
        }
    }
    if values.is_empty() && !failed.is_empty() {
        return Err(failed.swap_remove(0));
    }
    failed.iter().for_each(|failure| session.out.note(&format!("{failure:#}; it is left as it is")));
    Ok((versions, values))
}

/// Writes the changes in one transaction, or proposes them in one request.
async fn save(
    session: &Session,
    client: &Client,
    location: &Location,
    draft: &Draft,
    versions: &Versions,
    proposal: &Proposal,
) -> Result<Saved, Failure> {
    use v1::{expectation::Kind, transact_item::Change};
    let (mut items, mut actions) = (Vec::new(), Vec::new());
    for (name, value) in draft.changes()? {
        let version = versions.get(&name).copied();
        let action = match (&value, version) {
            (None, None) => continue,
            (None, Some(_)) => "deleted",
            (Some(_), None) => "created",
            (Some(_), Some(_)) => "changed",
        };
        let put = |value| Change::Put(v1::TransactPut { value: Some(v1::Value::from(&value)), metadata: None });
        let expect = Some(v1::Expectation { kind: Some(version.map_or(Kind::Absent(true), Kind::Version)) });
        items.push(v1::TransactItem {
            path: location.join(&name),
            expect,
            change: Some(value.map_or(Change::Delete(true), put)),
        });
        actions.push((location.join(&name), action));
    }
    if items.is_empty() {
        return Ok(Saved::Written(Vec::new()));
    }
    if proposal.propose {
        let items = items.into_iter().map(proposed).collect();
        return proposal.submit_items(session, client, &location.environment, items).await.map(|()| Saved::Proposed);
    }
    let request = v1::TransactRequest { environment: location.environment.clone(), items };
    let answer = client.secrets().transact(request).await.doing(|| format!("save {location}"))?;
    answer.warnings.iter().for_each(|warning| session.out.warn(warning));
    Ok(Saved::Written(
        actions.into_iter().zip(answer.versions).map(|((path, action), version)| (path, action, version)).collect(),
    ))
}

/// An edit only writes and deletes.
fn proposed(item: v1::TransactItem) -> v1::ProposedItem {
    let action = match item.change {
        Some(v1::transact_item::Change::Put(put)) => v1::proposed_item::Change::Put(put),
        _ => v1::proposed_item::Change::Delete(v1::ProposedVersions::default()),
    };
    change::item(&item.path, item.expect, action)
}

/// Asks what to do with an edit that was not saved. Overwriting covers only the secrets and versions that the question is about.
async fn ask(
    location: &Location,
    draft: &Draft,
    versions: &mut Versions,
    current: Option<Versions>,
    needs_approval: bool,
) -> Choice {
    let mut conflicts: Vec<String> = draft.changes().unwrap_or_default().into_keys().collect();
    conflicts.retain(|name| current.as_ref().is_some_and(|current| current.get(name) != versions.get(name)));
    let paths = several(&Vec::from_iter(conflicts.iter().map(|name| location.join(name))));
    let other = if needs_approval {
        "(p)ropose it".to_owned()
    } else if conflicts.is_empty() {
        "(r)etry".to_owned()
    } else {
        format!("(o)verwrite the other change to {paths}")
    };
    loop {
        output::to_stderr(&format!("Your edit is kept. (e)dit again, {other}, or (d)iscard it? [e]"));
        let Ok(Ok(Some(answer))) = tokio::task::spawn_blocking(terminal::read_visible).await else { return Choice::Discard };
        match answer.to_lowercase().as_str() {
            "" | "e" | "edit" => return Choice::Edit,
            "r" | "retry" => return Choice::Retry,
            "p" | "propose" if needs_approval => return Choice::Propose,
            "d" | "discard" => return Choice::Discard,
            "o" | "overwrite" if !conflicts.is_empty() => break,
            _ => {}
        }
    }
    versions.retain(|name, _| !conflicts.contains(name));
    versions.extend(current.into_iter().flatten().filter(|(name, _)| conflicts.contains(name)));
    Choice::Overwrite
}

fn report(session: &Session, location: &Location, saved: &[(String, &str, u64)]) -> Result<(), Failure> {
    let environment = &location.environment;
    let changes = saved.iter().map(|(path, action, version)| json!({ "path": path, "change": action, "version": version }));
    let lines = saved.iter().map(|(path, action, version)| match *action {
        "deleted" => format!("deleted {path}; `holdfast secret undelete {environment}:{path}` restores it"),
        _ => format!("{action} {path} in {environment} (v{version})"),
    });
    let sentence = if saved.is_empty() { "nothing was changed".to_owned() } else { Vec::from_iter(lines).join("\n") };
    session.out.done(&json!({ "environment": environment, "changes": Vec::from_iter(changes) }), &sentence)
}
