//! `holdfast expiry`: shows expiry status, and sets the maximum age for each secret type.

use std::io::{self, Write};

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

const SET_EXAMPLES: &str = "\
Examples:
  holdfast expiry update --type password --period 60d --lead 14d
  holdfast expiry update --type token --period never

A change applies to existing secrets too. A due date replaces no value: only a rotation schedule does.";

/// Expiry by type.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Count secrets and pending rotations, and show the periods of each type.
    #[command(after_help = "Examples:\n  holdfast expiry status\n  holdfast expiry status -e production -o json")]
    Status,
    /// Set the periods of a type.
    #[command(after_help = SET_EXAMPLES)]
    Update {
        /// The type: generic, password, api-key, token, ssh-key, tls or database.
        #[arg(long = "type", value_name = "TYPE")]
        kind: Option<String>,
        /// The age at which a value of the type is due, or never.
        #[arg(long, value_name = "DURATION", value_parser = time::parse_ms_or_never, requires = "kind")]
        period: Option<u64>,
        /// How long before that its owner is notified. At most half of the period takes effect.
        #[arg(long, value_name = "DURATION", value_parser = time::parse_duration_ms, requires = "kind")]
        lead: Option<u64>,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Command::Update { kind, period, lead } = self else { return status(session).await };
        let kind = kind.unwrap_or_default();
        let request = v1::SetExpiryRequest { r#type: kind, period_ms: period, lead_ms: lead };
        let settings = session.client().await?.expiry().set(request).await.context(|| "change the expiry settings".to_owned())?;
        session.out.show(&to_json(&settings), |out| write_settings(out, &settings))
    }
}

async fn status(session: &Session) -> Result<(), Failure> {
    let environment = session.environment_filter()?;
    let request = v1::ExpiryStatusRequest { environment: environment.clone() };
    let status = session.client().await?.expiry().status(request).await.context(|| "get the expiry status".to_owned())?;
    let settings = status.settings.unwrap_or_default();
    let counts = [
        ("secrets", "secrets", status.secrets),
        ("scheduled", "on a schedule", status.scheduled),
        ("expiring", "expiring", status.expiring),
        ("overdue", "overdue", status.overdue),
        ("pending_rotations", "pending rotations", status.pending_rotations),
        ("failing_rotations", "failing rotations", status.failing_rotations),
    ];
    let mut document = to_json(&settings);
    document["environment"] = json!(Some(&environment).filter(|name| !name.is_empty()));
    counts.iter().for_each(|(key, _, count)| document[*key] = json!(count));
    session.out.show(&document, |out| {
        let facts = counts.iter().map(|(_, label, count)| (*label, count.to_string()));
        table::key_values(out, [("environment", environment.clone())].into_iter().chain(facts))?;
        writeln!(out)?;
        write_settings(out, &settings)
    })
}

fn write_settings(out: &mut dyn Write, settings: &v1::ExpirySettings) -> io::Result<()> {
    let row = |periods: &v1::ExpiryPeriods| match periods.period_ms {
        0 => [periods.r#type.clone(), "never".to_owned(), "-".to_owned()],
        ms => [periods.r#type.clone(), time::span(ms), time::span(periods.lead_ms.min(ms / 2))],
    };
    table::rows(out, &["TYPE", "DUE AFTER", "LEAD TIME"], settings.types.iter().map(row))
}

fn to_json(settings: &v1::ExpirySettings) -> Value {
    let periods = |periods: &v1::ExpiryPeriods| json!({ "type": periods.r#type, "period_ms": Some(periods.period_ms).filter(|ms| *ms > 0), "lead_ms": periods.lead_ms });
    json!({ "types": settings.types.iter().map(periods).collect::<Vec<_>>() })
}
