//! Shows and changes the settings of remediation (PDCA) cycles.

use clap::{Args, ValueEnum};
use proto_client::v1;
use serde_json::json;

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast remediation settings update --every 1d
  holdfast remediation settings update --mode apply --allow retry-rotation,save-snapshot
  holdfast remediation settings update --disallow revoke-unused-token
  holdfast remediation settings update --every never

The first scheduled cycle starts at once. Actions: rotate-overdue, rotate-exposed, retry-rotation, revoke-unused-token, save-snapshot.";

/// The remediation settings to change.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Set {
    /// The time between scheduled cycles, or never.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_ms_or_never)]
    every: Option<u64>,
    /// Whether scheduled cycles take actions. At first they are dry runs.
    #[arg(long, value_enum)]
    mode: Option<Mode>,
    /// Allow these actions in every cycle that is no dry run.
    #[arg(long, value_name = "ACTION", value_delimiter = ',')]
    allow: Vec<String>,
    /// Remove these actions from the allowed ones and from the standing rules.
    #[arg(long, value_name = "ACTION", value_delimiter = ',')]
    disallow: Vec<String>,
    /// How long a secret or token may go unused, for cycles and for `holdfast posture`.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    unused_after: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Mode {
    DryRun,
    Apply,
}

impl Set {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Set { every, mode, allow, disallow, unused_after } = self;
        let apply = mode.map(|mode| mode == Mode::Apply);
        let request = v1::SetPdcaSettingsRequest { every_ms: every, apply, allow, disallow, unused_after_ms: unused_after };
        let settings =
            session.client().await?.pdca().set_settings(request).await.context(|| "change the PDCA settings".to_owned())?;
        write(session, &settings)
    }
}

pub(super) async fn show(session: &Session) -> Result<(), Failure> {
    let settings = session.client().await?.pdca().get_settings(v1::GetPdcaSettingsRequest {}).await;
    write(session, &settings.context(|| "get the PDCA settings".to_owned())?)
}

fn write(session: &Session, settings: &v1::PdcaSettings) -> Result<(), Failure> {
    let mode = if settings.apply { "apply" } else { "dry-run" };
    let rules = &settings.standing_rules;
    let body = json!({
        "every_ms": Some(settings.every_ms).filter(|ms| *ms > 0),
        "next_at": time::utc(settings.next_at_ms),
        "mode": mode,
        "allowed": settings.allowed,
        "standing_rules": rules.iter().map(|rule| json!({ "action": rule.action, "cycle": rule.cycle })).collect::<Vec<_>>(),
        "unused_after_ms": settings.unused_after_ms,
    });
    let or_none = |items: Vec<String>| if items.is_empty() { "none".to_owned() } else { items.join(", ") };
    let schedule = match settings.every_ms {
        0 => "none".to_owned(),
        ms => format!("every {}, next at {}", time::span(ms), time::local(settings.next_at_ms)),
    };
    let facts = [
        ("schedule", schedule),
        ("mode", mode.to_owned()),
        ("allowed", or_none(settings.allowed.clone())),
        ("standing rules", or_none(rules.iter().map(|rule| format!("{} (cycle {})", rule.action, rule.cycle)).collect())),
        ("unused after", time::span(settings.unused_after_ms)),
    ];
    session.out.show(&body, |out| table::key_values(out, facts))
}
