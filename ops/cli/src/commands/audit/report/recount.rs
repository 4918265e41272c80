//! Recomputes a report from the records of an export, and compares the two.

use std::{collections::BTreeMap, ops::Range};

use proto_record::leaf::{Leaf, Outcome};
use serde_json::{Value, json};

use super::{
    approvals::{self, Record, Replay},
    cluster_state,
    counts::{Counts, Group},
    folder::VerifiedReport,
    model::{self, Sources},
    reviews,
    stored::{self, has_verdicts},
};
use crate::commands::audit::{
    evidence::{self, VerifiedClaim, parse_time_ms},
    history::prefix,
    reader_list::RESTORES,
    signed_bundle::SignedBundle,
};

/// The server counts at most this many principals per operation and page.
const SERVER_ACTORS_MAX: usize = 1_000;

pub(crate) struct Recount<'a> {
    report: &'a VerifiedReport,
    period_ms: Range<u64>,
    oldest: u64,
    groups: BTreeMap<(u16, Outcome), Group>,
    /// A record after the period has been seen.
    is_past: bool,
    /// A restore that may have discarded records of the period: one within it, or the first record after it.
    restore: Option<u64>,
    /// Starts at the oldest record, because earlier rules and approvals apply in the period.
    approvals: Option<Replay>,
}

impl<'a> Recount<'a> {
    pub(crate) fn new(report: &'a VerifiedReport) -> Recount<'a> {
        let content = &report.content;
        let period = &report.content["period"];
        let period_ms = if has_verdicts(content) {
            model::requested_period(content)
        } else {
            let until = parse_time_ms(&period["until"]).filter(|_| period["until"] != content["generated_at"]);
            parse_time_ms(&period["since"]).unwrap_or(0)..until.unwrap_or(u64::MAX)
        };
        let oldest = period["oldest_record"].as_u64().unwrap_or(1);
        Recount { report, period_ms, oldest, groups: BTreeMap::new(), is_past: false, restore: None, approvals: None }
    }

    pub(crate) fn add(&mut self, leaf: &Leaf<'_>) {
        if leaf.seq == self.oldest {
            self.approvals = Some(Replay::new(self.period_ms.clone()));
        }
        if let Some(replay) = &mut self.approvals
            && let Some(record) = Record::from_leaf(leaf).filter(|_| leaf.seq <= self.report.head.last())
        {
            replay.add(record);
        }
        let time_ms = leaf.stamp_us / 1000;
        if self.is_past || leaf.seq > self.report.head.last() || time_ms < self.period_ms.start {
            return;
        }
        if RESTORES.contains(&leaf.operation) {
            self.restore = Some(leaf.seq);
        }
        self.is_past = time_ms >= self.period_ms.end;
        if !self.is_past {
            self.groups.entry((leaf.operation, leaf.outcome)).or_default().add(leaf);
        }
    }

    pub(crate) fn finish(self, bundle: &SignedBundle) -> Result<VerifiedClaim, String> {
        let VerifiedReport { content, catalog, head, records, .. } = self.report;
        if !records.contains_key(&self.oldest) {
            return Err("it has no proof of its oldest record".to_owned());
        }
        bundle.require_period(&self.period_ms, self.oldest..=head.last())?;
        self.require_same_history(bundle)?;
        if let Some(seq) = self.restore.filter(|_| content["coverage"]["complete"] == true) {
            return Err(format!("it claims to be complete, but the cluster was restored (record {seq})"));
        }
        let approvals = match (content["checks"].get(approvals::CHECK), self.approvals) {
            (None, _) => "",
            (Some(_), None) => "; recomputing the approvals of changes needs an export without --since",
            (Some(claimed), Some(replay)) => {
                if let Some(found) = difference(claimed, &cluster_state::check_json(&replay.finish(self.oldest)), &[]) {
                    return Err(format!("the export contradicts it: report.checks.{}{found}", approvals::CHECK));
                }
                "; the approvals of changes were recomputed"
            }
        };
        let named = self
            .groups
            .into_iter()
            .map(|((number, outcome), group)| ((evidence::operation_name(number), outcome.word().to_owned()), group));
        let mut counts = Counts { groups: named.collect(), oldest: self.oldest };
        let format = stored::adapt_counts(content, catalog, &mut counts);
        if catalog.has_check(reviews::CHECK)
            && let Some(found) = difference(&content["checks"][reviews::CHECK], &reviews::check(&counts), &[])
        {
            return Err(format!("the export contradicts it: report.checks.{}{found}", reviews::CHECK));
        }
        let expected = Sources { format, catalog, counts: &counts, records, last: head.last(), claims: content }.report();
        let is_capped = counts.groups.values().any(|group| group.actors.len() > SERVER_ACTORS_MAX);
        let (compared, found) = if has_verdicts(content) {
            ("counts and verdicts", difference(content, &expected, if is_capped { &["principals", "actors"] } else { &[] }))
        } else {
            ("counts", difference(&extract_counts(content), &extract_counts(&expected), &[]))
        };
        if let Some(found) = found {
            return Err(format!("the export contradicts it: report{found}"));
        }
        let total = &expected["totals"]["records"];
        let claim = format!(
            "its {compared} were recomputed from all {total} records of the period{approvals}; tests of the state are as the server stated them"
        );
        Ok(VerifiedClaim { claim, document: json!({ "kind": "recount", "records": total }) })
    }

    /// Checks that the export and the report come from the same log, because the export's own proofs could be from a rolled-back
    /// one.
    ///
    /// The export must reach the report's first proven record after the period, or else the report's checkpoint.
    fn require_same_history(&self, bundle: &SignedBundle) -> Result<(), String> {
        let VerifiedReport { head, records, .. } = self.report;
        let after = records.iter().find(|(_, record)| parse_time_ms(&record["time"]) >= Some(self.period_ms.end));
        let end = after.map_or(head.last(), |(seq, _)| *seq);
        if bundle.reaches((prefix(head).0, end), self.period_ms.start, self.oldest) {
            return Ok(());
        }
        Err(format!(
            "the export does not lead to its record {end}, so the two could be of different histories: give a full export"
        ))
    }
}

/// Extracts the counts that every report format has.
fn extract_counts(report: &Value) -> Value {
    let questions = report["questions"].as_object().into_iter().flatten().map(|(id, question)| (id, &question["count"]));
    json!({ "records": report["totals"]["records"], "operations": report["operations"], "questions": questions.collect::<BTreeMap<_, _>>() })
}

/// Describes the first field that differs: its path and both values.
fn difference(claimed: &Value, expected: &Value, ignored: &[&str]) -> Option<String> {
    match (claimed, expected) {
        (Value::Object(left), Value::Object(right)) => {
            let mut names = right
                .keys()
                .chain(left.keys().filter(|name| !right.contains_key(*name)))
                .filter(|name| !ignored.contains(&name.as_str()));
            names.find_map(|name| Some(format!(".{name}{}", difference(&claimed[name], &expected[name], ignored)?)))
        }
        (Value::Array(left), Value::Array(right)) => (0..left.len().max(right.len()))
            .find_map(|index| Some(format!("[{index}]{}", difference(&claimed[index], &expected[index], ignored)?))),
        _ => (claimed != expected).then(|| format!(" is {claimed}, but the records give {expected}")),
    }
}
