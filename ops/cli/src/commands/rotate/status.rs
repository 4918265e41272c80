//! `holdfast rotate status`, `resume` and `cancel`.

use clap::Args;
use proto_client::v1;
use serde_json::{Value, json};

use super::{calendar, emergency};
use crate::{
    commands::{PAGE_ENTRIES_MAX, folder, resolve_existing},
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

const EXAMPLES: &str = "Examples:
  holdfast rotate status -e production
  holdfast rotate status db -e production --state failed,grace
  holdfast rotate status -e production --next 30d -o json
  holdfast rotate status -e production --ics > due.ics

States:
  waiting   not due yet, or rotated only on request
  due       starts when there is capacity, or when its window opens
  running   the new value is being set and tested
  failed    it will be retried automatically; readers have the old value
  undoing   the rotation target is being rolled back to the current value
  grace     readers have the new value, and the old one is still valid
  ending    the old value is being revoked
  paused    its environment is sealed, or its connection waits for `connection check`";

/// The arguments of `holdfast rotate status`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Status {
    /// A folder such as db, or one secret (default: the whole environment).
    #[arg(default_value = "", hide_default_value = true)]
    folder: String,
    /// Show only secrets in these states.
    #[arg(long = "state", value_name = "STATE", value_delimiter = ',')]
    states: Vec<String>,
    /// Show only secrets that are overdue or due within this time.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    next: Option<u64>,
    /// Print what is due as an iCalendar file, for calendar programs.
    #[arg(long)]
    ics: bool,
}

impl Status {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.ics && !session.out.is_default_format() {
            let why = "--ics always prints an iCalendar file";
            return Err(Failure::usage("cannot print --ics in another format", why, "omit either --output or --ics"));
        }
        let client = session.client().await?;
        let (environment, prefix) = resolve_existing(session, &client, &self.folder).await?;
        let mut request = v1::RotationStatusRequest {
            environment: environment.clone(),
            folder: folder(&prefix),
            states: self.states,
            within_ms: self.next.unwrap_or(0),
            limit: PAGE_ENTRIES_MAX,
            cursor: String::new(),
        };
        let mut rotations = Vec::new();
        let mut emergencies = Vec::new();
        let index = loop {
            let page = client.rotations().status(request.clone()).await;
            let page = page.context(|| format!("get the rotation status of {environment}"))?;
            rotations.extend(page.rotations);
            emergencies.extend(page.emergencies);
            if page.next_cursor.is_empty() {
                break page.index;
            }
            request.cursor = page.next_cursor;
        };
        if self.ics {
            return session.out.text(&calendar::render(&rotations, time::now_ms()));
        }
        let documents: Vec<_> = rotations.iter().map(to_json).collect();
        let waiting: Vec<_> = emergencies.iter().map(emergency::to_json).collect();
        session.out.show(&json!({ "rotations": documents, "emergencies": waiting, "index": index }), |out| {
            let row = |rotation: &v1::Rotation| {
                let version = format!("v{}", rotation.version);
                let due = time::local(rotation.due_at_ms);
                [rotation.path.clone(), rotation.state.clone(), due, version, rotation.schedule.clone(), remarks(rotation)]
            };
            table::rows(out, &["PATH", "STATE", "DUE", "VERSION", "SCHEDULE", "REMARKS"], rotations.iter().map(row))
        })?;
        emergencies.iter().for_each(|waiting| session.out.note(&emergency::describe(waiting)));
        if rotations.is_empty() {
            session.out.note("no matching secret has a rotation schedule; `holdfast rotate schedule list` lists the schedules");
        }
        Ok(())
    }
}

/// Formats the REMARKS column: details of a rotation, and hints on what to do.
fn remarks(rotation: &v1::Rotation) -> String {
    let mut remarks = Vec::new();
    let mut add = |applies: bool, text: String| remarks.extend(applies.then_some(text));
    add(rotation.is_late, "late".to_owned());
    add(!rotation.skipped.is_empty(), format!("skipped: {}", rotation.skipped));
    let is_due_by_type =
        rotation.schedule.is_empty() && rotation.state() == Some(v1::RotationState::Waiting) && rotation.due_at_ms > 0;
    add(is_due_by_type, "generated, and due by its type".to_owned());
    add(rotation.is_emergency, "emergency".to_owned());
    add(!rotation.asked_by.is_empty(), format!("requested by {}", rotation.asked_by));
    add(!rotation.reason.is_empty(), rotation.reason.clone());
    let is_queued =
        rotation.state() == Some(v1::RotationState::Due) && !rotation.asked_by.is_empty() && !rotation.connection.is_empty();
    add(is_queued, "queued; after a start or a leader change, the leader waits 19 s before it changes a database".to_owned());
    let needs_check = rotation.state() == Some(v1::RotationState::Paused) && !rotation.connection.is_empty();
    add(needs_check, format!("see `holdfast connection check {}`", rotation.connection));
    let next = time::local(rotation.next_try_at_ms);
    add(rotation.failures > 0, format!("failed {}×, next try {next}: {}", rotation.failures, rotation.last_failure));
    let ends = time::local(rotation.grace_ends_at_ms);
    add(rotation.grace_ends_at_ms > 0, format!("v{} stays valid until {ends} at the latest", rotation.old_version));
    add(!rotation.waits_for.is_empty(), format!("not read yet by {}", rotation.waits_for.join(", ")));
    remarks.join("; ")
}

pub(super) async fn resume(session: &Session, path_arg: &str) -> Result<(), Failure> {
    let client = session.client().await?;
    let (environment, path) = resolve_existing(session, &client, path_arg).await?;
    let request = v1::RotationRequest { environment, path: path.clone() };
    let rotation = client.rotations().resume(request).await.context(|| format!("retry the rotation of {path}"))?;
    session.out.done(&json_with_index(&rotation), &format!("the rotation of {path} is being retried now"))
}

pub(super) async fn cancel(session: &Session, path_arg: &str) -> Result<(), Failure> {
    let client = session.client().await?;
    let (environment, path) = resolve_existing(session, &client, path_arg).await?;
    let request = v1::RotationRequest { environment, path: path.clone() };
    let rotation = client.rotations().cancel(request).await.context(|| format!("cancel the rotation of {path}"))?;
    session.out.done(&json_with_index(&rotation), &format!("the rotation of {path} is cancelled: v{} stays", rotation.version))
}

/// Returns the JSON of a rotation, with the index of the audit record of the change.
fn json_with_index(rotation: &v1::Rotation) -> Value {
    let mut body = to_json(rotation);
    body["index"] = json!(rotation.index);
    body
}

fn to_json(rotation: &v1::Rotation) -> Value {
    json!({
        "environment": rotation.environment,
        "path": rotation.path,
        "state": rotation.state,
        "is_late": rotation.is_late,
        "schedule": rotation.schedule,
        "skipped": rotation.skipped,
        "due": time::utc(rotation.due_at_ms),
        "version": rotation.version,
        "version_created": time::utc(rotation.version_at_ms),
        "connection": rotation.connection,
        "user": rotation.user,
        "begun": time::utc(rotation.begun_at_ms),
        "asked_by": rotation.asked_by,
        "reason": rotation.reason,
        "is_emergency": rotation.is_emergency,
        "failures": rotation.failures,
        "last_failure": rotation.last_failure,
        "next_try": time::utc(rotation.next_try_at_ms),
        "old_value_revoked": rotation.old_value_revoked,
        "old_version": rotation.old_version,
        "grace_ends": time::utc(rotation.grace_ends_at_ms),
        "waits_for": rotation.waits_for,
    })
}
