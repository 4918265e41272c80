//! `holdfast secret`.

mod aliases;
mod browse;
mod bulk_delete;
mod checked_write;
mod compare;
mod copy;
mod delete;
pub(super) mod destroy;
mod diff;
mod edit;
mod get;
mod history;
mod metadata;
mod put;
mod rollback;
mod search;
mod variable_list;

pub(crate) use browse::List;
pub(crate) use checked_write::AllowEmpty;
pub(crate) use compare::Compare;
pub(crate) use copy::{Copy, copy_environment};
pub(crate) use delete::Delete;
pub(crate) use edit::Edit;
pub(crate) use get::{Get, batch_result};
pub(crate) use put::{Put, note_references};

pub(crate) use crate::variables::variable_name;

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use super::audit::Readers;
use crate::{exit::Failure, numbers, output::time, settings::Session};

/// Secrets.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Write a secret, or a new version of an existing one.
    Put(put::Put),
    /// Read one secret, or several.
    #[command(visible_alias = "read")]
    Get(get::Get),
    /// Edit a secret or a folder in your editor.
    Edit(edit::Edit),
    /// List secrets below a folder.
    List(browse::List),
    /// Find secrets by path, tag, owner, type and custom metadata.
    Search(search::Search),
    /// Show the versions of a secret, or who changed what in a folder; never values.
    History(history::History),
    /// Show who has read a secret, who used it through a proxy, and who was refused.
    Readers(Readers),
    /// Compare two versions; values stay masked.
    Diff(diff::Diff),
    /// Show or change the metadata of a secret.
    Metadata(metadata::Metadata),
    /// Write the value of an older version as a new version.
    Rollback(rollback::Rollback),
    /// Soft-delete versions; `undelete` restores them.
    Delete(delete::Delete),
    /// Restore soft-deleted versions.
    Undelete(delete::Undelete),
    /// Permanently delete values and their keys; the record that they existed remains.
    Destroy(delete::Destroy),
    /// Copy a secret or a folder, also to another environment.
    #[command(visible_alias = "cp")]
    Copy(copy::Copy),
    /// Move a secret or a folder within its environment, with all versions.
    #[command(visible_alias = "mv")]
    Move(copy::Move),
    /// Create a secret that does not exist yet.
    Create(aliases::Create),
    /// Rotate one secret now.
    Rotate(aliases::Rotate),
    /// Show the audit log's records for a period.
    Audit(aliases::Audit),
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(command) => command.run(session).await,
            Command::Get(command) => command.run(session).await,
            Command::Edit(command) => command.run(session).await,
            Command::List(command) => command.run(session).await,
            Command::Search(command) => command.run(session).await,
            Command::History(command) => command.run(session).await,
            Command::Readers(command) => command.run(session).await,
            Command::Diff(command) => command.run(session).await,
            Command::Metadata(command) => command.run(session).await,
            Command::Rollback(command) => command.run(session).await,
            Command::Delete(command) => command.run(session).await,
            Command::Undelete(command) => command.run(session).await,
            Command::Destroy(command) => command.run(session).await,
            Command::Copy(command) => command.run(session).await,
            Command::Move(command) => command.run(session).await,
            Command::Create(command) => command.run(session).await,
            Command::Rotate(command) => command.run(session).await,
            Command::Audit(command) => command.run(session).await,
        }
    }
}

/// Check-and-set preconditions of a write.
#[derive(Args, Clone, Copy, Default)]
pub(crate) struct Expect {
    /// Write only if no secret exists at the path.
    #[arg(long, conflicts_with = "if_version")]
    if_absent: bool,
    /// Write only if this is the newest version (check-and-set).
    #[arg(long, value_name = "VERSION", value_parser = numbers::parse_version)]
    if_version: Option<u64>,
}

impl Expect {
    fn to_proto(self) -> Option<v1::Expectation> {
        let version = self.if_version.map(v1::expectation::Kind::Version);
        let kind = if self.if_absent { Some(v1::expectation::Kind::Absent(true)) } else { version };
        kind.map(|kind| v1::Expectation { kind: Some(kind) })
    }
}

/// Reports a written version, with its expiry and rotation due date.
fn report_write(session: &Session, path: &str, environment: &str, response: &v1::PutResponse) -> Result<(), Failure> {
    response.warning_text(path).iter().for_each(|warning| session.out.warn(warning));
    let mut document = json!({
        "environment": environment,
        "path": path,
        "version": response.version,
        "index": response.index,
        "expires": time::utc(response.expires_at_ms),
    });
    let mut message = format!("{path} is at v{} in {environment} (record {})", response.version, response.index);
    if response.unchanged {
        document["unchanged"] = json!(true);
        message.push_str("\nthe value is the same as before");
    }
    if response.expires_at_ms > 0 {
        message.push_str(&format!("\nit expires at {}: it cannot be read after that", time::local(response.expires_at_ms)));
    }
    if response.rotation_due_at_ms > 0 {
        document["rotation_due"] = json!(time::utc(response.rotation_due_at_ms));
        message.push_str(&format!(
            "\nits type makes it due for rotation by {}; it stays readable",
            time::local(response.rotation_due_at_ms)
        ));
    }
    session.out.done(&document, &message)
}

pub(super) fn state(version: &v1::Version) -> &'static str {
    state_name(version.state())
}

/// Parses the result of [`state`].
pub(super) fn parse_state(name: &str) -> Option<v1::VersionState> {
    let states = [v1::VersionState::Live, v1::VersionState::Deleted, v1::VersionState::Destroyed];
    states.into_iter().find(|state| state_name(*state) == name)
}

fn state_name(state: v1::VersionState) -> &'static str {
    match state {
        v1::VersionState::Live => "live",
        v1::VersionState::Deleted => "deleted",
        v1::VersionState::Destroyed => "destroyed",
        v1::VersionState::Unspecified => "unknown",
    }
}

fn version_to_json(version: &v1::Version) -> Value {
    let document = json!({
        "version": version.version,
        "state": state(version),
        "created": time::utc(version.created_at_ms),
        "created_by": version.created_by,
        "expires": time::utc(version.expires_at_ms),
        "size_bytes": version.size_bytes,
        "structured": version.structured,
        "index": version.index,
    });
    with_rotation_due(document, version.rotation_due_at_ms)
}

/// Adds `rotation_due` only if there is a due date, so that the JSON of other secrets is unchanged.
fn with_rotation_due(mut document: Value, due_at_ms: u64) -> Value {
    if due_at_ms > 0 {
        document["rotation_due"] = json!(time::utc(due_at_ms));
    }
    document
}

fn summary_to_json(secret: &v1::SecretSummary) -> Value {
    let document = json!({
        "id": secret.id,
        "path": secret.path,
        "newest_version": secret.newest_version,
        "description": secret.description,
        "owner": secret.owner,
        "type": secret.r#type,
        "tags": secret.tags,
        "custom": secret.custom,
        "max_versions": secret.max_versions,
        "created": time::utc(secret.created_at_ms),
        "updated": time::utc(secret.updated_at_ms),
        "expires": time::utc(secret.expires_at_ms),
        "deleted": secret.deleted,
    });
    with_rotation_due(document, secret.rotation_due_at_ms)
}
