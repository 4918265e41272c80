//! `holdfast alert`: lists, acknowledges and tests alerts.

mod sink;

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    numbers,
    output::{
        coverage::{self, Limit},
        display_names, table, time,
    },
    settings::Session,
};

/// Alerts.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// List alerts, the newest last.
    #[command(after_help = "Examples:\n  holdfast alert list\n  holdfast alert list --open -o json")]
    List {
        /// Show only unacknowledged alerts.
        #[arg(long)]
        open: bool,
        /// Maximum number of alerts to show (default: 100 on a terminal, otherwise all).
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
        limit: Option<u32>,
    },
    /// Show one alert.
    #[command(after_help = "Examples:\n  holdfast alert get 4711")]
    Get {
        /// The id of the alert.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
    /// Acknowledge an alert.
    #[command(after_help = "Examples:\n  holdfast alert ack 4711")]
    Ack {
        /// The id of the alert.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
    /// Raise a test alert to check its delivery.
    #[command(after_help = "Examples:\n  holdfast alert test\n  holdfast alert test --severity critical")]
    Test {
        /// Severity: note, warning or critical.
        #[arg(long, default_value = "warning")]
        severity: String,
        /// The text of the alert.
        #[arg(long, default_value = "")]
        text: String,
    },
    /// Add or change an alert sink (a destination for alerts).
    #[command(subcommand)]
    Sink(sink::Command),
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::List { open, limit } => list(session, open, limit).await,
            Command::Get { id } => show(session, id).await,
            Command::Ack { id } => acknowledge(session, id).await,
            Command::Test { severity, text } => test(session, severity, text).await,
            Command::Sink(command) => command.run(session).await,
        }
    }
}

async fn list(session: &Session, open_only: bool, limit: Option<u32>) -> Result<(), Failure> {
    let limit = Limit::new(&session.out, limit, 100);
    // One more shows whether the limit cuts the list.
    let request = v1::ListAlertsRequest { open_only, limit: limit.count.saturating_add(1), id: 0 };
    let mut response = session.client().await?.alerts().list(request).await.context(|| "list the alerts".to_owned())?;
    let is_cut = response.alerts.len() > limit.count as usize;
    response.alerts.drain(..usize::from(is_cut));
    let alerts: Vec<_> = response.alerts.iter().map(to_json).collect();
    let body = json!({ "alerts": alerts, "dropped": response.dropped, "lost": response.lost, "index": response.index });
    if response.lost > 0 {
        session.out.warn(&format!(
            "{} alerts were dropped to make room for newer ones before they were delivered or acknowledged",
            response.lost
        ));
    }
    session.out.show(&body, |out| {
        let row = |alert: &v1::Alert| {
            let state = match (alert.owed.is_empty(), alert.acknowledged_by.is_empty()) {
                (_, false) => {
                    format!("acknowledged by {}", display_names::label(&alert.acknowledged_by, &alert.acknowledged_by_name))
                }
                (false, true) => format!("pending for {}", alert.owed.join(", ")),
                (true, true) if alert.no_sink => "no sink".to_owned(),
                (true, true) => "delivered".to_owned(),
            };
            let last = time::local(alert.last_at_ms);
            let count = format!("×{}", alert.count);
            let subject = display_names::label(&alert.subject, &alert.subject_name);
            [alert.id.to_string(), last, alert.severity.clone(), alert.kind.clone(), count, subject, state]
        };
        table::rows(out, &["ID", "LAST", "SEVERITY", "KIND", "COUNT", "SUBJECT", "STATE"], response.alerts.iter().map(row))
    })?;
    coverage::require_complete(limit.gap(&session.out, is_cut, "alerts"))
}

async fn show(session: &Session, id: u64) -> Result<(), Failure> {
    let request = v1::ListAlertsRequest { open_only: false, limit: 1, id };
    let response = session.client().await?.alerts().list(request).await.context(|| format!("show the alert {id}"))?;
    let alert = response.alerts.first().cloned().unwrap_or_default();
    session.out.show(&to_json(&alert), |out| {
        let acknowledged = match alert.acknowledged_by.as_str() {
            "" => String::new(),
            by => format!("{}, {}", display_names::label(by, &alert.acknowledged_by_name), time::local(alert.acknowledged_at_ms)),
        };
        table::key_values(
            out,
            [
                ("alert", alert.id.to_string()),
                ("kind", alert.kind.clone()),
                ("severity", alert.severity.clone()),
                ("subject", display_names::label(&alert.subject, &alert.subject_name)),
                ("text", alert.text.clone()),
                ("first", time::local(alert.first_at_ms)),
                ("last", time::local(alert.last_at_ms)),
                ("count", alert.count.to_string()),
                ("pending for", alert.owed.join(", ")),
                ("failed deliveries", if alert.attempts > 0 { alert.attempts.to_string() } else { String::new() }),
                ("acknowledged by", acknowledged),
            ],
        )
    })
}

async fn acknowledge(session: &Session, id: u64) -> Result<(), Failure> {
    let response = session.client().await?.alerts().acknowledge(v1::AcknowledgeAlertRequest { id }).await;
    let response = response.context(|| format!("acknowledge the alert {id}"))?;
    session.out.done(&json!({ "id": id, "index": response.index }), &format!("acknowledged the alert {id}"))
}

async fn test(session: &Session, severity: String, text: String) -> Result<(), Failure> {
    let response = session.client().await?.alerts().test(v1::TestAlertRequest { severity, text }).await;
    let response = response.context(|| "raise a test alert".to_owned())?;
    let message = format!("raised the alert {}; `holdfast alert sink list` shows whether it is delivered", response.index);
    session.out.done(&json!({ "id": response.index }), &message)
}

fn to_json(alert: &v1::Alert) -> Value {
    let document = json!({
        "id": alert.id,
        "kind": alert.kind,
        "severity": alert.severity,
        "subject": alert.subject,
        "text": alert.text,
        "first": time::utc(alert.first_at_ms),
        "last": time::utc(alert.last_at_ms),
        "count": alert.count,
        "owed": alert.owed,
        "attempts": alert.attempts,
        "acknowledged_by": alert.acknowledged_by,
        "acknowledged": time::utc(alert.acknowledged_at_ms),
    });
    let labels = [(&alert.subject, &alert.subject_name), (&alert.acknowledged_by, &alert.acknowledged_by_name)];
    let names = labels.into_iter().filter(|(_, name)| !name.is_empty()).map(|(text, name)| (text.clone(), name.clone()));
    display_names::with_names(document, &names.collect())
}
