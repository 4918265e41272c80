//! `holdfast maintenance`: announces, lists and cancels maintenance windows.

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    numbers,
    output::{table, time},
    settings::Session,
};

const ANNOUNCE_EXAMPLES: &str = "\
Examples:
  holdfast maintenance announce 'upgrade, one node at a time' --in 2h --duration 30m
  holdfast maintenance announce 'new disks' --at 2027-03-06T22:00

An announcement changes nothing by itself. Drain each node with `holdfast cluster drain` when the time has come.";

/// Planned maintenance.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Announce maintenance to alert sinks and to all watchers.
    #[command(after_help = ANNOUNCE_EXAMPLES)]
    Announce {
        /// What will happen, in one line.
        text: String,
        /// When it starts: a local date and time, or RFC 3339 (default: now).
        #[arg(long, value_name = "TIME", value_parser = parse_start, conflicts_with = "delay")]
        at: Option<u64>,
        /// How long from now it starts.
        #[arg(long = "in", value_name = "DURATION", value_parser = time::parse_duration_ms)]
        delay: Option<u64>,
        /// How long it lasts, at most 7 days.
        #[arg(long = "duration", value_name = "DURATION", default_value = "1h", value_parser = time::parse_nonzero_ms)]
        duration: u64,
    },
    /// List planned maintenance.
    #[command(after_help = "Examples:\n  holdfast maintenance list")]
    List,
    /// Cancel planned maintenance, or end it early.
    #[command(after_help = "Examples:\n  holdfast maintenance cancel 57")]
    Cancel {
        /// The id of the announcement.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let window = match self {
            Command::Announce { text, at, delay, duration } => {
                let starts_at_ms = at.or(delay.map(|ms| time::now_ms().saturating_add(ms))).unwrap_or(0);
                let request = v1::AnnounceMaintenanceRequest { text, starts_at_ms, duration_ms: duration };
                client.maintenance().announce(request).await.context(|| "announce the maintenance".to_owned())?
            }
            Command::Cancel { id } => client
                .maintenance()
                .cancel(v1::CancelMaintenanceRequest { id })
                .await
                .context(|| format!("cancel maintenance {id}"))?,
            Command::List => {
                let listed = client.maintenance().list(v1::ListMaintenanceRequest {}).await;
                let windows = listed.context(|| "list planned maintenance".to_owned())?.windows;
                let row = |window: &v1::PlannedMaintenance| {
                    [window.id.to_string(), time::local(window.starts_at_ms), time::local(window.ends_at_ms), window.text.clone()]
                };
                let body = json!({ "windows": windows.iter().map(to_json).collect::<Vec<_>>() });
                return session
                    .out
                    .show(&body, |out| table::rows(out, &["ID", "STARTS", "ENDS", "TEXT"], windows.iter().map(row)));
            }
        };
        session.out.done(&to_json(&window), &describe(&window))
    }
}

/// Rejects durations: other commands read them as a time in the past, which is never meant here.
fn parse_start(text: &str) -> Result<u64, String> {
    if !text.contains(':') && time::parse_duration(text).is_ok() {
        return Err(format!("`{text}` is a duration: write --in {text}"));
    }
    time::parse_time(text)
}

pub(super) fn describe(window: &v1::PlannedMaintenance) -> String {
    let starts = time::local(window.starts_at_ms);
    let ends = time::local(window.ends_at_ms);
    let verb = if window.cancelled { "cancelled" } else { "planned" };
    format!("maintenance {} from {starts} to {ends} is {verb}: {}", window.id, window.text)
}

fn to_json(window: &v1::PlannedMaintenance) -> Value {
    json!({
        "id": window.id,
        "text": window.text,
        "starts_at": time::utc(window.starts_at_ms),
        "ends_at": time::utc(window.ends_at_ms),
        "cancelled": window.cancelled,
    })
}
