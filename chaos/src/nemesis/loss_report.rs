//! Checks that a promoted cluster reports the loss that the manual allows.
//!
//! A promotion may lose the records after its fork. Holdfast must then say so in three places: a `timeline.forked` audit record, a
//! critical `recovery` alert, and a `restore` gap in audit queries that cover the fork.

use proto_client::v1;
use serde::Deserialize;

use super::FaultContext;
use crate::{cluster::READY_TIMEOUT, error::RunError, shell};

pub(super) const INVARIANT: &str = "a promotion reports its fork in an audit record, a critical alert and a gap in audit queries";

/// The output of `holdfast audit query -o json`.
#[derive(Debug, Deserialize)]
struct QueryOutput {
    records: Vec<Record>,
    coverage: Coverage,
}

#[derive(Debug, Deserialize)]
struct Record {
    seq: u64,
    operation: String,
}

#[derive(Debug, Deserialize)]
struct Coverage {
    gaps: Vec<Gap>,
}

#[derive(Debug, Deserialize)]
struct Gap {
    kind: String,
}

/// The values that this check looks for. The API has no enums for alerts.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum AlertKind {
    Recovery,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Severity {
    Critical,
}

/// `fork_record` is the last record that the promotion to `epoch` kept.
pub(super) async fn check(context: &FaultContext, epoch: u32, fork_record: u64) -> Result<(), RunError> {
    let from_seq = fork_record.to_string();
    let mut query = context.cluster()?.cli().await?;
    query.args(["audit", "query", "--from-seq", &from_seq, "--oldest-first", "--limit", "100", "-o", "json"]);
    // An answer with a gap exits with 9. `omissions` reports one without.
    let output = serde_json::from_str(&shell::output_accepting(query, &[0, 9]).await?);
    let output =
        output.map_err(|error| RunError::invalid("holdfast audit query", format!("its output cannot be parsed: {error}")))?;
    let alerts = context.client.with_timeout(READY_TIMEOUT).alerts().list(v1::ListAlertsRequest::default()).await;
    let alerts = alerts.map_err(RunError::call("list the alerts"))?.alerts;
    match omissions(&output, &alerts, epoch, fork_record).as_slice() {
        [] => Ok(()),
        omissions => Err(RunError::invalid(format!("the promotion at record {fork_record}"), omissions.join("; "))),
    }
}

fn omissions(query: &QueryOutput, alerts: &[v1::Alert], epoch: u32, fork_record: u64) -> Vec<&'static str> {
    let has_record = query.records.iter().any(|record| record.seq > fork_record && record.operation == "timeline.forked");
    let has_gap = query.coverage.gaps.iter().any(|gap| v1::GapKind::parse(&gap.kind) == Some(v1::GapKind::Restore));
    let subject = format!("epoch {epoch}");
    let has_alert = alerts.iter().any(|alert| is_critical_recovery(alert) && alert.subject == subject);
    let checks = [
        (has_record, "no `timeline.forked` audit record follows it"),
        (has_gap, "an audit query across it reports no `restore` gap"),
        (has_alert, "no critical `recovery` alert names its epoch"),
    ];
    checks.into_iter().filter(|(is_reported, _)| !is_reported).map(|(_, omission)| omission).collect()
}

fn is_critical_recovery(alert: &v1::Alert) -> bool {
    let parsed = serde_json::from_value(serde_json::json!([alert.kind, alert.severity]));
    matches!(parsed, Ok((AlertKind::Recovery, Severity::Critical)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reports_of_an_earlier_promotion_do_not_cover_a_later_one() {
        let query = r#"{"records": [{"seq": 9, "operation": "timeline.forked"}], "coverage": {"gaps": [{"kind": "restore"}]}}"#;
        let mut query: QueryOutput = serde_json::from_str(query).unwrap();
        let alerts =
            [v1::Alert { kind: "recovery".into(), severity: "critical".into(), subject: "epoch 2".into(), ..Default::default() }];
        assert!(omissions(&query, &alerts, 2, 7).is_empty());
        query.coverage.gaps.clear();
        assert_eq!(omissions(&query, &alerts, 3, 20).len(), 3);
    }
}
