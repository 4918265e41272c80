//! `holdfast detect replay`: runs the detection rules over past audit records.

use clap::Args;
use futures::TryStreamExt;
use proto_client::v1;
use serde_json::{Value, json};

use super::rules::{RULES, Thresholds};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{coverage, table, time},
    settings::Session,
};

/// Maximum number of findings to show. Further ones are only counted.
const SHOWN_MAX: usize = 10_000;

const EXAMPLES: &str = "\
Examples:
  holdfast detect replay --since 90d
  holdfast detect replay --since 30d --rule volume --factor 6
  holdfast detect replay --since 30d --rule distinct-secrets --threshold 200

A replay uses today's rules, silences and canaries. It raises no alert and imposes no restriction.";

/// Arguments of `holdfast detect replay`: the period and the rules to replay.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Replay {
    /// Start of the time range: 90d (ago), 2026-11-22, or RFC 3339.
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = time::parse_time)]
    since: u64,
    /// End of the time range [default: now].
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    until: Option<u64>,
    /// Replay only this rule, even if it is off. The next four options try other settings for it.
    #[arg(long, value_name = "RULE", value_parser = RULES)]
    rule: Option<String>,
    #[command(flatten)]
    thresholds: Thresholds,
}

impl Replay {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let rule = self.rule.map(|name| self.thresholds.to_request(name));
        let request = v1::ReplayDetectionRequest { from_ms: self.since, to_ms: self.until.unwrap_or(0), rule };
        let client = session.client().await?;
        let action = || "replay the audit log".to_owned();
        let mut events = client.detection().replay(request).await.context(action)?;
        let mut findings = Vec::new();
        let mut count = 0_usize;
        let mut progress = v1::DetectionReplayProgress::default();
        let mut gaps = Vec::<String>::new();
        let bar = session.out.progress(0, "replaying");
        while let Some(event) = events.try_next().await.context(action)? {
            count += usize::from(event.finding.is_some());
            findings.extend(event.finding.filter(|_| count <= SHOWN_MAX));
            progress = event.progress.unwrap_or(progress);
            gaps.extend(event.gaps);
            bar.set_length(progress.records_total);
            bar.set_position(progress.records);
        }
        bar.finish_and_clear();
        if !progress.done {
            return Err(Failure::new(Exit::Unavailable, "cannot replay the audit log", "the node stopped before the end"));
        }
        let documents: Vec<_> = findings.iter().map(to_json).collect();
        let first_at = time::utc(progress.first_at_ms);
        let document = json!({
            "findings": documents,
            "count": count,
            "records": progress.records,
            "first_record_at": first_at,
            "gaps": gaps,
        });
        let row = |finding: &v1::DetectionFinding| {
            let actions =
                std::iter::once("alert").chain(finding.actions.iter().map(String::as_str)).collect::<Vec<_>>().join(",");
            [time::local(finding.at_ms), finding.record.to_string(), finding.rule.clone(), actions, finding.text.clone()]
        };
        session.out.show(&document, |out| {
            table::rows(out, &["TIME", "RECORD", "RULE", "ACTIONS", "FINDING"], findings.iter().map(row))
        })?;
        session.out.note(&format!(
            "findings: {count}; records examined: {}, from {}",
            progress.records,
            time::local(progress.first_at_ms)
        ));
        let cut = format!("only the first {SHOWN_MAX} findings are shown: choose a shorter time or one --rule");
        coverage::require_complete(gaps.into_iter().chain((count > SHOWN_MAX).then_some(cut)))
    }
}

fn to_json(finding: &v1::DetectionFinding) -> Value {
    json!({
        "rule": finding.rule,
        "record": finding.record,
        "at": time::utc(finding.at_ms),
        "subject": finding.subject,
        "text": finding.text,
        "actions": finding.actions,
    })
}
