//! Lists and updates the detection rules of `holdfast detect`.

use clap::Args;
use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

pub(super) const RULES: [&str; 10] = [
    "denials",
    "violations",
    "new-network",
    "volume",
    "unusual-hours",
    "new-secrets",
    "secret-failures",
    "secret-reads",
    "canary",
    "distinct-secrets",
];
const ACTIONS: [&str; 5] = ["alert", "rate-limit", "suspend", "rotate", "seal"];

const EXAMPLES: &str = "\
Examples:
  holdfast detect rule update distinct-secrets --on --threshold 200
  holdfast detect rule update canary --action suspend,rotate --duration 4h
  holdfast detect rule update volume --action rate-limit --escalate-after 15m --escalate-action suspend
  holdfast detect rule update unusual-hours --off
  holdfast detect rule update volume --reset

Try thresholds on past records first, with `holdfast detect replay`.";

/// The flags that set a rule's thresholds.
#[derive(Args)]
pub(super) struct Thresholds {
    /// The rule matches above this count.
    #[arg(long, value_name = "COUNT")]
    threshold: Option<u32>,
    /// The time over which it counts: 1m to 24h.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    window: Option<u64>,
    /// How many times a principal's own peak is still normal (volume and new-secrets).
    #[arg(long, value_name = "NUMBER")]
    factor: Option<u32>,
    /// How long a principal is observed before its habits apply, at most 28d.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    learning: Option<u64>,
}

/// A change of one rule.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Set {
    /// The rule.
    #[arg(value_parser = RULES)]
    rule: String,
    /// Switch it on.
    #[arg(long, conflicts_with = "off")]
    on: bool,
    /// Switch it off.
    #[arg(long)]
    off: bool,
    #[command(flatten)]
    thresholds: Thresholds,
    /// What it does when it matches. Every rule alerts; `alert` alone removes the other actions.
    #[arg(long, value_name = "ACTION", value_delimiter = ',', value_parser = ACTIONS)]
    action: Vec<String>,
    /// How long its restrictions last, at most 7d.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    duration: Option<u64>,
    /// The limit of the action rate-limit.
    #[arg(long, value_name = "COUNT")]
    reads_per_minute: Option<u32>,
    /// Escalate an alert that nobody has acknowledged after this time, or `never`.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration_or_never)]
    escalate_after: Option<u64>,
    /// What an escalation does besides raising a critical alert.
    #[arg(long, value_name = "ACTION", value_delimiter = ',', value_parser = ACTIONS)]
    escalate_action: Vec<String>,
    /// Start from the rule's defaults.
    #[arg(long)]
    reset: bool,
}

impl Thresholds {
    pub(super) fn to_request(&self, name: String) -> v1::SetDetectionRuleRequest {
        let Thresholds { threshold, window: window_ms, factor, learning: learning_ms } = *self;
        v1::SetDetectionRuleRequest { name, threshold, window_ms, factor, learning_ms, ..Default::default() }
    }
}

impl Set {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let name = self.rule;
        let request = v1::SetDetectionRuleRequest {
            enabled: (self.on || self.off).then_some(self.on),
            actions: self.action,
            duration_ms: self.duration,
            reads_per_minute: self.reads_per_minute,
            escalate_after_ms: self.escalate_after,
            escalate_actions: self.escalate_action,
            reset: self.reset,
            ..self.thresholds.to_request(name.clone())
        };
        let rule = session.client().await?.detection().set_rule(request).await.context(|| format!("change the rule {name}"))?;
        let message = match rule.enabled {
            true => format!("the rule {name} is on. When {}: {}", rule.description, format_actions(&rule, &rule.actions)),
            false => format!("the rule {name} is off"),
        };
        session.out.done(&to_json(&rule), &message)
    }
}

pub(super) async fn fetch(client: &Client) -> Result<v1::ListDetectionRulesResponse, Failure> {
    client.detection().list_rules(v1::ListDetectionRulesRequest {}).await.context(|| "list the detection rules".to_owned())
}

pub(super) async fn list(session: &Session) -> Result<(), Failure> {
    let rules = fetch(&session.client().await?).await?.rules;
    let row = |rule: &v1::DetectionRule| {
        let escalation = match rule.escalate_after_ms {
            0 => "never".to_owned(),
            ms => format!("after {}: {}", time::span(ms), format_actions(rule, &rule.escalate_actions)),
        };
        let state = if rule.enabled { "on" } else { "off" };
        [rule.name.clone(), state.to_owned(), format_actions(rule, &rule.actions), escalation, rule.description.clone()]
    };
    let documents: Vec<_> = rules.iter().map(to_json).collect();
    let titles = ["RULE", "STATE", "ACTIONS", "ESCALATION", "MATCHES WHEN"];
    session.out.show(&json!({ "rules": documents }), |out| table::rows(out, &titles, rules.iter().map(row)))
}

fn format_actions(rule: &v1::DetectionRule, actions: &[String]) -> String {
    let described = actions.iter().map(|action| match v1::ProtectionAction::parse(action) {
        Some(v1::ProtectionAction::Rotate) => action.clone(),
        Some(v1::ProtectionAction::RateLimit) => {
            format!("rate-limit to {}/min for {}", rule.reads_per_minute, time::span(rule.duration_ms))
        }
        _ => format!("{action} for {}", time::span(rule.duration_ms)),
    });
    std::iter::once("alert".to_owned()).chain(described).collect::<Vec<_>>().join(", ")
}

fn parse_duration_or_never(text: &str) -> Result<u64, String> {
    if text.trim().eq_ignore_ascii_case("never") { Ok(0) } else { time::parse_nonzero_ms(text) }
}

fn to_json(rule: &v1::DetectionRule) -> Value {
    json!({
        "name": rule.name,
        "enabled": rule.enabled,
        "description": rule.description,
        "threshold": rule.threshold,
        "window_ms": rule.window_ms,
        "factor": rule.factor,
        "learning_ms": rule.learning_ms,
        "actions": rule.actions,
        "duration_ms": rule.duration_ms,
        "reads_per_minute": rule.reads_per_minute,
        "escalate_after_ms": rule.escalate_after_ms,
        "escalate_actions": rule.escalate_actions,
        "updated_at": time::utc(rule.updated_at_ms),
    })
}
