//! `holdfast edit`. The text is in a file only while the editor runs, and in memory until it is saved or discarded.

mod draft;
mod editor;
mod stored;

use std::{
    io::{self, IsTerminal},
    time::{Duration, Instant},
};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::json;

use self::{draft::Draft, editor::Editor, stored::Versions};
use super::AllowEmpty;
use crate::{
    commands::{
        change::{self, Proposal},
        location::Location,
    },
    exit::{Cause, ErrorContext, Exit, Failure},
    output::{self, mask::sanitize_lines},
    resolver::{Write, Writes},
    risk::{self, Consent, Risk},
    settings::Session,
    terminal,
    transfer::join_truncated,
    value::Plain,
};

/// Without a terminal the editor may be a script, which would repeat its mistake for ever.
const UNATTENDED_EDITS_MAX: usize = 3;
/// An editor that exits sooner, without a change, may have passed the file to a window that is still open.
const DETACHED_EDITOR_TIME: Duration = Duration::from_secs(3);

/// Edits secrets.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast edit tls/key
  holdfast edit staging:api/

It starts $VISUAL, $EDITOR or vi. A folder opens as YAML: change, add or remove entries.
Your changes are saved together, unless someone else has changed the same secrets.
After an error you can edit again. An empty file cancels.")]
pub(crate) struct Edit {
    /// A secret, a variable of the project, a folder or an environment (default: the project's own folder, or the environment).
    path: Option<String>,
    #[command(flatten)]
    empty: AllowEmpty,
    #[command(flatten)]
    proposal: Proposal,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Choice {
    Edit,
    Retry,
    Overwrite,
    Propose,
    Discard,
}

enum SaveOutcome {
    /// Each path, what was done to it, and its version.
    Written(Vec<(String, &'static str, u64)>),
    Proposed,
}

impl Edit {
    pub(crate) async fn run(mut self, session: &Session) -> Result<(), Failure> {
        let mut client = session.client().await?;
        let location = Location::for_editor(session, &client, self.path.as_deref()).await?;
        let location = if location.resolves_to_folder(&client).await? { location.to_folder() } else { location };
        let (mut versions, values) = stored::load(session, &client, &location).await?;
        let mut draft = Draft::new(&location, values)?;
        if !stored::is_writable(&client, &location, &versions, self.proposal.propose).await? {
            confirm_read_only(session, &location)?;
        }
        let mut editor = Editor::new()?;
        let mut choice = Choice::Edit;
        let mut edits = 0;
        loop {
            let before = draft.text.clone();
            if choice == Choice::Edit {
                let started = Instant::now();
                draft.text = editor.edit(draft.file_name(), &draft.text).await?;
                edits += 1;
                if edits == 1 && draft.text == before && started.elapsed() < DETACHED_EDITOR_TIME {
                    session
                        .out
                        .note("the editor exited immediately. If its window is still open, make it wait: VISUAL='code --wait'");
                }
            }
            self.proposal.propose |= choice == Choice::Propose;
            let saved = editor.unless_signalled(save(session, &client, &location, &draft, &versions, &self)).await;
            let failure = match saved {
                Ok(SaveOutcome::Written(written)) => return report(session, &location, &written),
                Ok(SaveOutcome::Proposed) => return Ok(()),
                Err(failure) => failure,
            };
            let is_attended = io::stdin().is_terminal();
            if !is_attended && (failure.exit != Exit::Usage || draft.text == before || edits == UNATTENDED_EDITS_MAX) {
                return Err(failure);
            }
            output::to_stderr(&sanitize_lines(&format!("error: {failure:#}")));
            if !is_attended {
                continue;
            }
            let current = match failure.exit {
                Exit::Conflict => editor.unless_signalled(stored::current_versions(&client, &location)).await.ok(),
                _ => None,
            };
            let needs_login = failure.exit == Exit::NotAuthenticated;
            if needs_login {
                output::to_stderr("Run `holdfast login` in another terminal, then retry.");
            }
            choice = editor.unless_signalled(prompt_choice(&location, &draft, &mut versions, current, &failure)).await;
            if needs_login && let Ok((_, token)) = session.load_login() {
                client = client.with_token(&token)?;
            }
            if choice == Choice::Discard {
                return Err(Failure::silent(failure.exit));
            }
        }
    }
}

/// Warns that changes cannot be saved. On a terminal it also asks whether to continue, because the editor would hide the warning,
/// and the user may only want to view the secrets.
fn confirm_read_only(session: &Session, location: &Location) -> Result<(), Failure> {
    session.out.warn(&format!("{location} is read-only for you: you have no permission to save changes"));
    if Consent::of(session) != Consent::Prompt {
        return Ok(());
    }
    risk::confirm(session, &Risk::Loss("Open it anyway?".to_owned())).map_err(|_| Failure::silent(Exit::Denied))
}

/// Fails if a secret was deleted or moved during the edit. Check-and-set does not detect a soft delete, which keeps the version
/// number.
async fn check_not_deleted(client: &Client, location: &Location, names: Vec<&String>) -> Result<(), Failure> {
    if names.is_empty() {
        return Ok(());
    }
    let current = stored::current_versions(client, location).await?;
    let gone: Vec<String> =
        names.into_iter().filter(|name| !current.contains_key(*name)).map(|name| location.join(name)).collect();
    if gone.is_empty() {
        return Ok(());
    }
    let why = format!("someone deleted or moved {} while you were editing", join_truncated(&gone));
    Err(Failure::new(Exit::Conflict, format!("cannot save {location}"), why))
}

/// Writes the changes in one transaction, or proposes them in one request.
async fn save(
    session: &Session,
    client: &Client,
    location: &Location,
    draft: &Draft,
    versions: &Versions,
    edit: &Edit,
) -> Result<SaveOutcome, Failure> {
    use v1::{expectation::Kind, transact_item::Change};
    let mut items = Vec::new();
    let mut actions = Vec::new();
    let changes = draft.changes()?;
    edit.empty.confirm(session, changes.emptied)?;
    changes.notes.iter().for_each(|note| session.out.note(note));
    check_not_deleted(client, location, changes.values.keys().filter(|name| versions.contains_key(*name)).collect()).await?;
    let paths: Vec<String> = changes.values.keys().map(|name| location.join(name)).collect();
    let mut writes = Writes::new(&location.environment, []);
    for (path, value) in paths.iter().zip(changes.values.values()) {
        match value {
            Some(value) => writes.written.push(Write::new(path, value)),
            None => writes.removed.extend([path.as_str()]),
        }
    }
    writes.check(session, client, None).await?;
    if changes.values.keys().any(|name| !versions.contains_key(name)) {
        writes.check_outside_project(session, client).await?;
    }
    for (name, value) in &changes.values {
        let version = versions.get(name).copied();
        let action = match (value, version) {
            (None, None) => continue,
            (None, Some(_)) => "deleted",
            (Some(_), None) => "created",
            (Some(_), Some(_)) => "changed",
        };
        let put = |value: &Plain| Change::Put(change::confirmed_put(value, None));
        let expect = Some(v1::Expectation { kind: Some(version.map_or(Kind::Absent(true), Kind::Version)) });
        items.push(v1::TransactItem {
            path: location.join(name),
            expect,
            change: Some(value.as_ref().map_or(Change::Delete(true), put)),
        });
        actions.push((location.join(name), action));
    }
    if items.is_empty() {
        return Ok(SaveOutcome::Written(Vec::new()));
    }
    if edit.proposal.propose {
        let items = items.into_iter().map(to_proposed_item).collect();
        return edit.proposal.submit_items(session, client, &location.environment, items).await.map(|()| SaveOutcome::Proposed);
    }
    let request = v1::TransactRequest { environment: location.environment.clone(), items };
    let response = client.secrets().transact(request).await.context(|| format!("save {location}"))?;
    response.warnings.iter().for_each(|warning| session.out.warn(warning));
    let deleted = actions.iter().filter(|(_, action)| *action == "deleted").map(|(path, _)| Write::at(path));
    Writes::new(&location.environment, deleted).report_deletion(session, client).await;
    Ok(SaveOutcome::Written(
        actions.into_iter().zip(response.versions).map(|((path, action), version)| (path, action, version)).collect(),
    ))
}

/// Converts a transaction item to a change request item. Edits produce only puts and deletes.
fn to_proposed_item(item: v1::TransactItem) -> v1::ProposedItem {
    let action = match item.change {
        Some(v1::transact_item::Change::Put(put)) => v1::proposed_item::Change::Put(put),
        _ => v1::proposed_item::Change::Delete(v1::ProposedVersions::default()),
    };
    change::item(&item.path, item.expect, action)
}

/// Asks what to do with an edit that was not saved. Choosing to overwrite updates `versions` only for the conflicts shown in the
/// prompt, so later changes are still detected.
async fn prompt_choice(
    location: &Location,
    draft: &Draft,
    versions: &mut Versions,
    current: Option<Versions>,
    failure: &Failure,
) -> Choice {
    let needs_approval = *failure.cause() == Cause::ApprovalRequired;
    let mut conflicts: Vec<String> = draft.changes().unwrap_or_default().values.into_keys().collect();
    conflicts.retain(|name| current.as_ref().is_some_and(|current| current.get(name) != versions.get(name)));
    let paths = join_truncated(&Vec::from_iter(conflicts.iter().map(|name| location.join(name))));
    let other = if needs_approval {
        ", (p)ropose it,".to_owned()
    } else if failure.exit == Exit::Usage {
        String::new()
    } else if conflicts.is_empty() {
        ", (r)etry,".to_owned()
    } else {
        format!(", (o)verwrite the other change to {paths},")
    };
    loop {
        output::to_stderr(&format!("Your edit is kept. (e)dit again{other} or (d)iscard it? [e]"));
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
    let message = if saved.is_empty() { "nothing was changed".to_owned() } else { Vec::from_iter(lines).join("\n") };
    session.out.done(&json!({ "environment": environment, "changes": Vec::from_iter(changes) }), &message)
}
