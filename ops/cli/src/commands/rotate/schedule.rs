//! `holdfast rotate schedule`: creates, updates, lists and deletes rotation schedules.

use clap::Args;
use proto_client::{Client, v1};
use serde_json::{Value, json};

use super::{
    generator::{self, GeneratorFlags},
    timing::{self, TriggerFlags},
    update::{self, Setting},
};
use crate::{
    commands::{offboard, resolve_in, route},
    exit::{ErrorContext, Failure},
    output::{table, time},
    resolver::{Purpose, resolve},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast rotate schedule create db/orders -e production --every daily --connection orders-db --user app --strategy immediate
  holdfast rotate schedule create db/orders -e production --every weekly --strategy two-users --connection orders-db
  holdfast rotate schedule create api/ -e production --cron '0 3 * * 1' --time-zone Europe/Berlin --generate token --value-prefix sk_live_
  holdfast rotate schedule create --type password -e production --every monthly --window 'sat,sun 22:00-04:00'
  holdfast rotate schedule create web/tls -e production --before-expiry 30d --generate tls --ca web/ca --name www.example.com
  holdfast rotate schedule create ci/once -e production --after-read 5m --strategy immediate --generate
  holdfast rotate schedule create rds/main -e production --every monthly --by-store
  holdfast rotate schedule create db/orders -e production --every weekly --unset window

If several schedules match, the secret's own applies, then that of its longest folder, then that of its type.
An existing schedule keeps the options that you omit. --unset removes them.

Without --connection, a schedule rotates only values that Holdfast generated. Add --generate to have it replace entered ones
with random values too.

Strategies:
  immediate   the old value is revoked at once
  graceful    the old value stays valid until its readers have the new one. A database keeps one password per user, so there
              the old one stops working at once, and only the old version stays readable
  two-users   two users of the rotation target alternate, so that the old one works until its grace period ends";

/// Flags that conflict with `--by-store`, where the store generates the value and handles the old one.
#[rustfmt::skip]
const BY_STORE_CONFLICTS: [&str; 21] = [
    "kind", "cron", "before_expiry", "after_read", "time_zone", "window", "strategy", "grace_min", "grace_max", "connection", "user",
    "second_user", "generate", "length", "classes", "start", "alphabet", "ca", "names", "days", "unset",
];

/// Selects the secrets that a schedule applies to.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Selector {
    /// A secret such as db/orders, or a folder with a trailing /: db/ means everything below it.
    #[arg(value_name = "PATH")]
    target: Option<String>,
    /// All secrets of this type: password, api-key, token, ssh-key, tls, database.
    #[arg(long = "type", value_name = "TYPE")]
    kind: Option<String>,
}

impl Selector {
    /// Resolves the selector to the fields that identify a schedule in the API.
    async fn resolve(self, session: &Session, client: &Client) -> Result<v1::DeleteScheduleRequest, Failure> {
        let Some(target) = self.target else {
            let environment = session.environment()?;
            let kind = self.kind.unwrap_or_default();
            return Ok(v1::DeleteScheduleRequest { environment, r#type: kind, ..Default::default() });
        };
        let (environment, resolved) = resolve(session, client, &target, Purpose::Target).await?;
        let (path, folder) = if resolved.ends_with('/') { (String::new(), resolved) } else { (resolved, String::new()) };
        Ok(v1::DeleteScheduleRequest { environment, path, folder, r#type: String::new() })
    }
}

/// The arguments that create or update a schedule: `about` selects the secrets, `when` is the trigger, and `generator` configures
/// new values.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Put {
    #[command(flatten)]
    about: Selector,
    #[command(flatten)]
    when: TriggerFlags,
    /// Time zone for --cron, monthly and the window, such as Europe/Berlin (default: UTC).
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Start rotations only in this window: days, hours or both.
    #[arg(long, value_name = "DAYS HOURS", value_parser = timing::parse_window)]
    window: Option<v1::MaintenanceWindow>,
    /// What happens to the old value: immediate, graceful or two-users (default: graceful; required for a database).
    #[arg(long)]
    strategy: Option<String>,
    /// Minimum grace period, during which the old value stays valid (default: an hour).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    grace_min: Option<u64>,
    /// Maximum grace period (default: a day).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    grace_max: Option<u64>,
    /// The connection to the rotation target that must accept new values; `holdfast connection list` shows them.
    #[arg(long, value_name = "NAME")]
    connection: Option<String>,
    /// The user in the rotation target, for a single secret only. By default it is the value's field username, and the value must log in as
    /// that user.
    #[arg(long, value_name = "NAME", requires = "connection")]
    user: Option<String>,
    /// The second user for two-users (default: the first user's name followed by `_next`).
    #[arg(long, value_name = "NAME", requires = "connection")]
    second_user: Option<String>,
    /// Remove these options from an existing schedule. Without its connection, a secret that was rotated through it is not rotated.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "OPTION")]
    unset: Vec<Setting>,
    /// Have the store that the secret is pulled from rotate it. For one secret, with --every (monthly is 30 days) or --never.
    #[arg(long, conflicts_with_all = BY_STORE_CONFLICTS)]
    by_store: bool,
    #[command(flatten)]
    generator: GeneratorFlags,
}

impl Put {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.by_store {
            return route::schedule_rotation(session, &self.about.target.unwrap_or_default(), self.when.into_proto()).await;
        }
        let client = session.client().await?;
        let selector = self.about.resolve(session, &client).await?;
        let ca = match &self.generator.ca {
            Some(path) => resolve_in(session, &client, &selector.environment, path, Purpose::Lookup).await?,
            None => String::new(),
        };
        let given = v1::Schedule {
            environment: selector.environment,
            path: selector.path,
            folder: selector.folder,
            r#type: selector.r#type,
            when: self.when.into_proto(),
            time_zone: self.time_zone.unwrap_or_default(),
            window: self.window,
            strategy: self.strategy.unwrap_or_default(),
            grace_ms_min: self.grace_min.unwrap_or(0),
            grace_ms_max: self.grace_max.unwrap_or(0),
            connection: self.connection.unwrap_or_default(),
            user: self.user.unwrap_or_default(),
            second_user: self.second_user.unwrap_or_default(),
            generator: self.generator.into_proto(ca),
            ..Default::default()
        };
        let name = format_scope(&given.path, &given.folder, &given.r#type);
        let action = || format!("write the schedule for {name}");
        let request = v1::ListSchedulesRequest { environment: given.environment.clone() };
        let existing = client.schedules().list(request).await.context(action)?.schedules;
        let old =
            existing.iter().find(|old| (&old.path, &old.folder, &old.r#type) == (&given.path, &given.folder, &given.r#type));
        let schedule = update::merge(given, old.cloned().unwrap_or_default(), &self.unset);
        if schedule.when.is_none() {
            let next = "give --every, --cron, --before-expiry, --after-read or --never";
            return Err(Failure::usage(format!("cannot {}", action()), "a new schedule must say when to rotate", next));
        }
        if !self.unset.contains(&Setting::Connection) && old.is_none_or(|old| is_manual(old) && old.connection.is_empty()) {
            check_folder_connection(&schedule, &existing)?;
        }
        let schedule = client.schedules().put(schedule).await.context(action)?;
        schedule.warning.iter().for_each(|warning| session.out.warn(warning));
        session.out.done(&to_json(&schedule), &format!("the schedule for {name} is at {}", summary(&schedule)))
    }
}

fn is_manual(schedule: &v1::Schedule) -> bool {
    matches!(&schedule.when, Some(v1::schedule::When::Every(word)) if word == "never")
}

/// Rejects a schedule that would silently detach secrets from the connection of their folder's schedule.
fn check_folder_connection(schedule: &v1::Schedule, existing: &[v1::Schedule]) -> Result<(), Failure> {
    let scope = format!("{}{}", schedule.path, schedule.folder);
    let ancestors =
        existing.iter().filter(|other| !other.folder.is_empty() && other.folder != scope && scope.starts_with(&other.folder));
    match ancestors.max_by_key(|other| other.folder.len()) {
        Some(v1::Schedule { folder, connection, .. })
            if !connection.is_empty() && schedule.connection.is_empty() && !is_manual(schedule) =>
        {
            Err(Failure::usage(
                format!("cannot write the schedule for {scope}"),
                format!(
                    "it would override the schedule for {folder}, and new values would not reach its connection {connection}"
                ),
                format!("add `--connection {connection}`, or `--unset connection` if the rotation target does not use {scope}"),
            ))
        }
        _ => Ok(()),
    }
}

/// The version and main options of a schedule.
fn summary(schedule: &v1::Schedule) -> String {
    let mut text = format!("v{}: {}, {}", schedule.version, timing::describe(schedule.when.as_ref()), schedule.strategy);
    if !schedule.connection.is_empty() {
        text += &format!(", through connection {}", schedule.connection);
    }
    text
}

pub(super) async fn list(session: &Session) -> Result<(), Failure> {
    let environment = session.environment()?;
    let request = v1::ListSchedulesRequest { environment: environment.clone() };
    let response = session.client().await?.schedules().list(request).await;
    let response = response.context(|| format!("list the schedules of {environment}"))?;
    let schedules: Vec<_> = response.schedules.iter().map(to_json).collect();
    session.out.show(&json!({ "schedules": schedules, "index": response.index }), |out| {
        let row = |schedule: &v1::Schedule| {
            [
                format_scope(&schedule.path, &schedule.folder, &schedule.r#type),
                timing::describe(schedule.when.as_ref()),
                schedule.window.as_ref().map(timing::format_window).unwrap_or_default(),
                schedule.time_zone.clone(),
                schedule.strategy.clone(),
                schedule.connection.clone(),
                format!("v{}", schedule.version),
                offboard::format_owner(&schedule.owner, &schedule.owner_state),
            ]
        };
        let titles = ["PATH", "WHEN", "WINDOW", "TIME ZONE", "STRATEGY", "CONNECTION", "VERSION", "OWNER"];
        table::rows(out, &titles, response.schedules.iter().map(row))
    })
}

pub(super) async fn delete(session: &Session, selector: Selector) -> Result<(), Failure> {
    let client = session.client().await?;
    let request = selector.resolve(session, &client).await?;
    let name = format_scope(&request.path, &request.folder, &request.r#type);
    let response = client.schedules().delete(request).await.context(|| format!("delete the schedule for {name}"))?;
    session.out.done(&json!({ "schedule": name, "index": response.index }), &format!("deleted the schedule for {name}"))
}

/// Formats the path, folder or type that a schedule applies to, as `rotate status` does.
fn format_scope(path: &str, folder: &str, kind: &str) -> String {
    if kind.is_empty() { format!("{path}{folder}") } else { format!("type {kind}") }
}

fn to_json(schedule: &v1::Schedule) -> Value {
    let window = |window: &v1::MaintenanceWindow| json!({ "days": window.days, "from": window.from, "to": window.to });
    json!({
        "environment": schedule.environment,
        "path": schedule.path,
        "folder": schedule.folder,
        "type": schedule.r#type,
        "when": timing::to_json(schedule.when.as_ref()),
        "time_zone": schedule.time_zone,
        "window": schedule.window.as_ref().map(window),
        "strategy": schedule.strategy,
        "grace_ms_min": schedule.grace_ms_min,
        "grace_ms_max": schedule.grace_ms_max,
        "connection": schedule.connection,
        "user": schedule.user,
        "second_user": schedule.second_user,
        "generator": schedule.generator.as_ref().map(generator::to_json),
        "version": schedule.version,
        "updated": time::utc(schedule.updated_at_ms),
        "owner": schedule.owner,
        "owner_state": schedule.owner_state,
        "updated_by": schedule.updated_by,
    })
}
