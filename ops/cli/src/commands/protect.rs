//! `holdfast protect`: lists and lifts protective measures, which are automated responses of detection rules, such as rate limits
//! and suspensions.

use clap::Subcommand;
use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    numbers,
    output::{display_names, table, time},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast protect lift 57 --reason 'planned migration'
  holdfast protect lift --principal machine/importer

The principal's counts start again. If it goes on, the rule matches again: `holdfast detect silence create` prevents that.";

/// Protective measures.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// List active restrictions, the newest first.
    #[command(after_help = "Examples:\n  holdfast protect list\n  holdfast protect list --all")]
    List {
        /// Also list those that have ended or were lifted.
        #[arg(long)]
        all: bool,
    },
    /// End a measure now.
    #[command(after_help = EXAMPLES)]
    Lift {
        /// The id of the restriction.
        #[arg(value_parser = numbers::parse_id, required_unless_present = "principal", conflicts_with = "principal")]
        id: Option<u64>,
        /// Lift every active restriction that this person or principal has caused.
        #[arg(long, value_name = "NAME")]
        principal: Option<String>,
        /// Why, for the audit log.
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::List { all } => list(session, all).await,
            Command::Lift { id, principal, reason } => lift(session, id, principal, reason.unwrap_or_default()).await,
        }
    }
}

async fn fetch(client: &Client, include_ended: bool) -> Result<Vec<v1::Measure>, Failure> {
    let listed = client.protection().list(v1::ListMeasuresRequest { include_ended }).await;
    Ok(listed.context(|| "list the protective measures".to_owned())?.measures)
}

async fn fetch_for_person(client: &Client, name: &str) -> Result<Vec<v1::Measure>, Failure> {
    let listed = client.protection().list_of_person(v1::ListPersonMeasuresRequest { principal: name.to_owned() }).await;
    Ok(listed.context(|| format!("list the protective measures of {name}"))?.measures)
}

async fn list(session: &Session, all: bool) -> Result<(), Failure> {
    let measures = fetch(&session.client().await?, all).await?;
    let row = |measure: &v1::Measure| {
        let action = match measure.action() {
            Some(v1::ProtectionAction::Seal) => format!("seal {}", measure.environment),
            Some(v1::ProtectionAction::RateLimit) => format!("rate-limit {}/min", measure.reads_per_minute),
            Some(v1::ProtectionAction::Rotate) => {
                format!("rotate ({} started, {} not possible)", measure.rotated, measure.not_rotated)
            }
            _ => measure.action.clone(),
        };
        let state = if measure.lifted_by.is_empty() { measure.state.clone() } else { format!("lifted by {}", measure.lifted_by) };
        let id = measure.id.to_string();
        let ends = time::relative(measure.ends_at_ms);
        let alert = measure.alert.to_string();
        let principal = display_names::label(&measure.principal, &measure.display_name);
        [id, action, principal, measure.rule.clone(), state, ends, alert, measure.text.clone()]
    };
    let titles = ["ID", "MEASURE", "PRINCIPAL", "RULE", "STATE", "ENDS", "ALERT", "FINDING"];
    session.out.show(&to_json(&measures), |out| table::rows(out, &titles, measures.iter().map(row)))
}

async fn lift(session: &Session, id: Option<u64>, principal: Option<String>, reason: String) -> Result<(), Failure> {
    let client = session.client().await?;
    let mut ids = Vec::from_iter(id);
    if let Some(principal) = principal {
        ids.extend(fetch_for_person(&client, &principal).await?.iter().map(|measure| measure.id));
        if ids.is_empty() {
            let failure = Failure::new(Exit::NotFound, "nothing was lifted", format!("{principal} has no active measure"));
            return Err(failure.hint("run `holdfast protect list` to see the active measures"));
        }
    }
    let mut lifted = Vec::new();
    for id in ids {
        let request = v1::LiftMeasureRequest { id, reason: reason.clone() };
        lifted.push(client.protection().lift(request).await.context(|| format!("lift measure {id}"))?);
    }
    let labels: Vec<_> = lifted.iter().map(|measure| format!("measure {} ({})", measure.id, measure.action)).collect();
    session.out.done(&to_json(&lifted), &format!("lifted {}", labels.join(", ")))
}

fn to_json(measures: &[v1::Measure]) -> Value {
    let text = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    let document = |measure: &v1::Measure| {
        let document = json!({
            "id": measure.id,
            "action": measure.action,
            "rule": measure.rule,
            "principal": measure.principal,
            "environment": text(&measure.environment),
            "state": measure.state,
            "text": measure.text,
            "alert": measure.alert,
            "started_at": time::utc(measure.started_at_ms),
            "ends_at": time::utc(measure.ends_at_ms),
            "lifted_by": text(&measure.lifted_by),
            "reads_per_minute": measure.reads_per_minute,
            "rotated": measure.rotated,
            "not_rotated": measure.not_rotated,
        });
        display_names::with_name(document, &measure.display_name)
    };
    json!({ "measures": measures.iter().map(document).collect::<Vec<_>>() })
}
