//! `holdfast detect silence`: creates, lists and deletes temporary exemptions from detection rules.

use clap::{Args, builder::NonEmptyStringValueParser};
use proto_client::v1;
use serde_json::{Value, json};

use super::rules::{RULES, fetch};
use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast detect silence create volume --principal machine/importer --duration 4h --reason migration
  holdfast detect silence create secret-reads --secrets 'production:shared/*' --duration 365d --reason 'every pod reads these'
  holdfast detect silence create distinct-secrets --principal machine/backup --duration 90d --reason 'nightly export'";

/// Arguments that create a silence.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Silence {
    /// The rule.
    #[arg(value_parser = RULES)]
    rule: String,
    /// Only this person or principal; * stands for any text [default: all].
    #[arg(long, value_name = "PATTERN", value_parser = NonEmptyStringValueParser::new())]
    principal: Option<String>,
    /// Only these secrets; * stands for any text [default: all].
    #[arg(long, value_name = "ENVIRONMENT:PATH", value_parser = NonEmptyStringValueParser::new())]
    secrets: Option<String>,
    /// How long it lasts, at most 366d [default: 24h].
    #[arg(long = "duration", value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    duration: Option<u64>,
    /// Why, for the audit log and the list of silences.
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

impl Silence {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let rule = self.rule;
        let request = v1::SilenceDetectionRequest {
            rule: rule.clone(),
            principal: self.principal.unwrap_or_default(),
            secrets: self.secrets.unwrap_or_default(),
            duration_ms: self.duration.unwrap_or(0),
            reason: self.reason,
        };
        let silence =
            session.client().await?.detection().silence(request).await.context(|| format!("silence the rule {rule}"))?;
        let id = silence.id;
        let end = time::local(silence.ends_at_ms);
        session.out.done(
            &to_json(&silence),
            &format!("silenced the rule {rule} until {end}; `holdfast detect silence delete {id}` ends that"),
        )
    }
}

pub(super) async fn list(session: &Session) -> Result<(), Failure> {
    let silences = fetch(&session.client().await?).await?.silences;
    let pattern = |text: &str| if text.is_empty() { "*".to_owned() } else { text.to_owned() };
    let row = |silence: &v1::DetectionSilence| {
        let principal = pattern(&silence.principal);
        let secrets = pattern(&silence.secrets);
        let ends = time::local(silence.ends_at_ms);
        [
            silence.id.to_string(),
            silence.rule.clone(),
            principal,
            secrets,
            ends,
            silence.created_by.clone(),
            silence.reason.clone(),
        ]
    };
    let documents: Vec<_> = silences.iter().map(to_json).collect();
    let titles = ["ID", "RULE", "PRINCIPAL", "SECRETS", "ENDS", "BY", "REASON"];
    session.out.show(&json!({ "silences": documents }), |out| table::rows(out, &titles, silences.iter().map(row)))
}

pub(super) async fn delete(session: &Session, id: u64) -> Result<(), Failure> {
    let response = session.client().await?.detection().unsilence(v1::UnsilenceDetectionRequest { id }).await;
    let response = response.context(|| format!("end silence {id}"))?;
    session.out.done(&json!({ "id": id, "index": response.index }), &format!("ended silence {id}"))
}

fn to_json(silence: &v1::DetectionSilence) -> Value {
    json!({
        "id": silence.id,
        "rule": silence.rule,
        "principal": silence.principal,
        "secrets": silence.secrets,
        "reason": silence.reason,
        "created_by": silence.created_by,
        "ends_at": time::utc(silence.ends_at_ms),
    })
}
