//! Builds `report.json`. The HTML page and the CSV files are rendered from it alone.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use proto_record::leaf::Outcome;
use serde_json::{Map, Value, json};

use super::{
    catalog::{Catalog, Control, Question},
    counts::{Counts, Group},
    verdict::{Assessment, Verdict},
};
use crate::{commands::audit::evidence::parse_time_ms, output::time};

/// The format of new reports. Increment it when the same records produce a different report. A new name for an operation is
/// such a difference.
pub(super) const FORMAT: u64 = 3;

const DAY_MS: u64 = 86_400_000;
/// Maximum number of bars in a chart. For a longer period, each bar covers several days.
const BARS_MAX: u32 = 62;
const ACTORS_MAX: usize = 10;

pub(super) struct Sources<'a> {
    /// [`FORMAT`], or that of the stored report that is recomputed.
    pub(super) format: u64,
    pub(super) catalog: &'a Catalog,
    pub(super) counts: &'a Counts,
    /// The fields of the proven records.
    pub(super) records: &'a BTreeMap<u64, Value>,
    /// The last record of the checkpoint.
    pub(super) last: u64,
    /// The report fields that cannot be derived from the records.
    pub(super) claims: &'a Value,
}

impl Sources<'_> {
    /// Builds the report from `claims` and the fields derived from the records.
    pub(super) fn report(&self) -> Value {
        let mut report = self.claims.as_object().cloned().unwrap_or_default();
        report.extend(self.derived_fields().as_object().cloned().unwrap_or_default());
        report.into()
    }

    fn time_ms(&self, seq: u64) -> u64 {
        self.records.get(&seq).and_then(|record| parse_time_ms(&record["time"])).unwrap_or_default()
    }

    fn lacks_beginning(&self) -> bool {
        self.counts.oldest > 1 && requested_period(self.claims).start < self.time_ms(self.counts.oldest)
    }

    /// Returns why records of the period may be missing, in which case a record's absence proves nothing.
    fn gap(&self) -> Option<&'static str> {
        let is_restore = |key: &(String, String)| matches!(key.0.as_str(), "cluster.restored" | "cluster.recovered");
        if requested_period(self.claims).end <= self.time_ms(self.counts.oldest) {
            Some("The period ended before the oldest record.")
        } else if self.claims["coverage"]["complete"] != true
            || self.lacks_beginning()
            || self.counts.groups.keys().any(is_restore)
        {
            Some("The audit log may lack records of this period.")
        } else {
            None
        }
    }

    fn assess(&self, question: &Question) -> Assessment {
        Assessment::new(question, self.counts, &self.claims["checks"], self.gap())
    }

    fn derived_fields(&self) -> Value {
        let period = requested_period(self.claims);
        let oldest_ms = self.time_ms(self.counts.oldest);
        // The last record's time is proven, unlike the signing time.
        let until_ms = period.end.min(self.time_ms(self.last) + 1);
        let since_ms = if period.start == 0 { oldest_ms.min(until_ms) } else { period.start };
        let bars = Bars::new(since_ms, until_ms);
        let questions: Map<_, _> =
            self.catalog.questions.iter().map(|(id, question)| (id.clone(), self.question_json(question, &bars))).collect();
        let outcome_entry = |outcome: &'static str| {
            let groups: Vec<_> = self.counts.groups.iter().filter(|(key, _)| key.1 == outcome).map(|(_, group)| group).collect();
            (outcome.to_owned(), json!({ "count": total(&groups), "series": bars.series(&groups) }))
        };
        let outcomes: Map<_, _> = Outcome::ALL.into_iter().map(Outcome::word).map(outcome_entry).collect();
        let all: Vec<_> = self.counts.groups.values().collect();
        let framework = &self.catalog.framework;
        let count = |verdict: Verdict| {
            self.catalog.questions.values().filter(|question| self.assess(question).verdict() == verdict).count()
        };
        json!({
            "schema": "holdfast/v1",
            "framework": { "id": self.catalog.id, "title": framework.title, "scope": framework.scope },
            "format": self.format,
            "controls_digest": self.catalog.digest(&self.format.into()),
            "period": {
                "since": time::utc(since_ms),
                "until": time::utc(until_ms),
                "oldest_record": self.counts.oldest,
                "oldest_record_at": time::utc(oldest_ms),
                "is_incomplete": self.lacks_beginning(),
                "begins_before_records": since_ms < oldest_ms,
                "bar_days": bars.days,
                "bars": bars.labels(),
            },
            "totals": {
                "records": total(&all),
                "principals": all.iter().flat_map(|group| group.actors.keys()).collect::<BTreeSet<_>>().len(),
                "exceptions": self.count_exceptions(self.catalog.questions.values().collect()),
                "proofs": self.records.len(),
            },
            "outcomes": outcomes,
            "verdicts": { "pass": count(Verdict::Pass), "exception": count(Verdict::Exception), "not_covered": count(Verdict::NotCovered) },
            "operations": operations(self.counts.groups.iter().collect()),
            "controls": framework.controls.iter().map(|control| self.control_json(control)).collect::<Vec<_>>(),
            "questions": questions,
            "excluded": self.catalog.excluded,
            "untested": self.untested(),
            "evidence": self.records.iter().map(|(seq, record)| (seq.to_string(), record.clone())).collect::<Map<_, _>>(),
        })
    }

    /// Lists the period's operations that no question of this framework covers, each with the reason.
    fn untested(&self) -> Vec<Value> {
        let is_covered =
            |operation: &str| self.catalog.questions.values().any(|question| question.matches(operation, Outcome::Done.word()));
        let done = self
            .counts
            .groups
            .iter()
            .filter(|((operation, outcome), _)| Outcome::parse(outcome) == Some(Outcome::Done) && !is_covered(operation));
        let row = |((operation, _), group): (&(String, String), &Group)| {
            let exclusion = self.catalog.excluded.iter().find(|entry| entry.operations.contains(operation));
            let reason = exclusion.map_or("Outside the controls of this report.", |entry| entry.reason.as_str());
            json!({ "operation": operation, "count": group.count, "reason": reason })
        };
        done.map(row).collect()
    }

    fn control_json(&self, control: &Control) -> Value {
        let questions: Vec<&Question> = control.questions.iter().map(|id| &self.catalog.questions[id]).collect();
        let has_records = questions.iter().any(|question| !self.counts.matching(question).is_empty());
        let verdict = questions.iter().map(|question| self.assess(question).verdict()).max().unwrap_or(Verdict::NotCovered);
        let exceptions = self.count_exceptions(questions);
        json!({
            "id": control.id,
            "title": control.title,
            "verdict": verdict,
            "result": result(exceptions, has_records),
            "exceptions": exceptions,
            "questions": control.questions,
            "requirements": control.requirements,
            "not_covered": control.not_covered,
        })
    }

    fn question_json(&self, question: &Question, bars: &Bars) -> Value {
        let matching = self.counts.matching(question);
        let groups: Vec<&Group> = matching.iter().map(|(_, group)| *group).collect();
        let mut actors = BTreeMap::<&str, u64>::new();
        for (actor, count) in groups.iter().flat_map(|group| &group.actors) {
            *actors.entry(actor).or_default() += count;
        }
        let principals = actors.len();
        let mut actors = actors.into_iter().collect::<Vec<_>>();
        actors.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let actors = actors.into_iter().take(ACTORS_MAX).map(|(actor, count)| json!({ "actor": actor, "count": count }));
        let assessment = self.assess(question);
        let exceptions = assessment.exceptions();
        let note = [&assessment.findings[..], &assessment.gaps[..], &assessment.caveats[..]].concat().join(" ");
        json!({
            "text": question.text,
            "filter": { "operations": question.operations, "outcomes": question.outcomes },
            "assertion": question.assertion,
            "test": {
                "exception": question.exception,
                "if_none": question.if_none,
                "not_by_root": question.not_by_root,
                "check": question.check,
            },
            "verdict": assessment.verdict(),
            "findings": assessment.findings,
            "not_covered": assessment.gaps,
            "result": result(exceptions, !groups.is_empty()),
            "count": total(&groups),
            "exceptions": exceptions,
            "note": (!note.is_empty()).then_some(note),
            "principals": principals,
            "actors": actors.collect::<Vec<_>>(),
            "operations": operations(matching),
            "series": bars.series(&groups),
            "evidence": self.counts.evidence(question),
        })
    }

    /// Counts exceptions. A record that matches several questions is counted once.
    fn count_exceptions(&self, questions: Vec<&Question>) -> u64 {
        let is_exception =
            |key: &(String, String)| questions.iter().any(|question| question.exception && question.matches(&key.0, &key.1));
        let records: u64 = self.counts.groups.iter().filter(|(key, _)| is_exception(key)).map(|(_, group)| group.count).sum();
        records + questions.iter().map(|question| self.assess(question).others).sum::<u64>()
    }
}

/// The period that the author of a report asked for, in milliseconds.
pub(super) fn requested_period(report: &Value) -> Range<u64> {
    parse_time_ms(&report["requested"]["since"]).unwrap_or(0)..parse_time_ms(&report["requested"]["until"]).unwrap_or(u64::MAX)
}

/// Computes the `result` field, which is coarser than `verdict`. Stored reports have it, and a recount compares it.
fn result(exceptions: u64, has_records: bool) -> &'static str {
    match (exceptions, has_records) {
        (1.., _) => "exceptions",
        (0, true) => "evidence",
        (0, false) => "no-records",
    }
}

fn total(groups: &[&Group]) -> u64 {
    groups.iter().map(|group| group.count).sum()
}

/// Returns the count for each operation and outcome, most frequent first.
fn operations(mut groups: Vec<(&(String, String), &Group)>) -> Vec<Value> {
    groups.sort_by_key(|(_, group)| std::cmp::Reverse(group.count));
    groups.into_iter().map(|(key, group)| json!({ "operation": key.0, "outcome": key.1, "count": group.count })).collect()
}

/// The time axis of all charts, in whole days (UTC).
struct Bars {
    first_day: u32,
    /// Days in each bar.
    days: u32,
    count: u32,
}

impl Bars {
    fn new(since_ms: u64, until_ms: u64) -> Bars {
        let first_day = (since_ms / DAY_MS) as u32;
        let last_day = (until_ms.saturating_sub(1) / DAY_MS) as u32;
        let length = last_day.saturating_sub(first_day) + 1;
        let days = if length <= BARS_MAX { 1 } else { length.div_ceil(BARS_MAX * 7) * 7 };
        Bars { first_day, days, count: length.div_ceil(days) }
    }

    /// The first day of each bar.
    fn labels(&self) -> Vec<String> {
        let date = |bar: u32| time::utc(u64::from(self.first_day + bar * self.days) * DAY_MS + 1).unwrap_or_default();
        (0..self.count).map(|bar| date(bar).chars().take("2026-01-01".len()).collect()).collect()
    }

    fn series(&self, groups: &[&Group]) -> Vec<u64> {
        let mut series = vec![0; self.count as usize];
        for (day, count) in groups.iter().flat_map(|group| &group.days) {
            series[(day.saturating_sub(self.first_day) / self.days).min(self.count - 1) as usize] += count;
        }
        series
    }
}
