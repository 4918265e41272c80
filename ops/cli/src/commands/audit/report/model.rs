//! The content of a report, as `report.json` has it. The HTML page and the CSV files are made from it alone.

use std::collections::{BTreeMap, BTreeSet};

use proto_client::v1;
use serde_json::{Map, Value, json};

use super::{
    catalog::{Catalog, Control, OUTCOMES, Question},
    counts::{Counts, Group},
};
use crate::{commands::audit::checkpoint, output::time};

const DAY_MS: u64 = 86_400_000;
/// Most bars in a chart. A longer period has several days in each.
const BARS_MAX: u32 = 62;
const ACTORS_MAX: usize = 10;

pub(super) struct Sources<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) counts: &'a Counts,
    /// The fields of the proven records.
    pub(super) records: &'a BTreeMap<u64, Value>,
    pub(super) checkpoint: &'a v1::Checkpoint,
}

impl Sources<'_> {
    /// A bound of 0 means that the period is open at that end.
    pub(super) fn report(&self, (from_ms, to_ms): (u64, u64), fingerprint: &str) -> Value {
        let signed_ms = self.checkpoint.signed_at_ms;
        let oldest = self.records.get(&self.counts.oldest).cloned().unwrap_or_default();
        let oldest_ms = oldest["time"].as_str().and_then(|text| time::parse_moment(text).ok()).unwrap_or(from_ms);
        let until_ms = if to_ms == 0 { signed_ms } else { to_ms.min(signed_ms) };
        let since_ms = if from_ms == 0 { oldest_ms.min(until_ms) } else { from_ms };
        let bars = Bars::new(since_ms, until_ms);
        let questions: Map<_, _> =
            self.catalog.questions.iter().map(|(id, one)| (id.clone(), self.question(one, &bars))).collect();
        let of_outcome = |outcome: &'static str| {
            let groups: Vec<_> = self.counts.groups.iter().filter(|(key, _)| key.1 == outcome).map(|(_, group)| group).collect();
            (outcome.to_owned(), json!({ "count": total(&groups), "series": bars.series(&groups) }))
        };
        let outcomes: Map<_, _> = OUTCOMES.into_iter().map(of_outcome).collect();
        let (all, framework): (Vec<_>, _) = (self.counts.groups.values().collect(), &self.catalog.framework);
        let copies = self.counts.copies.iter().map(|one| {
            json!({ "environment": one.environment, "store": one.store, "route": one.route, "state": one.state, "count": one.count })
        });
        json!({
            "schema": "holdfast/v1",
            "framework": { "id": self.catalog.id, "title": framework.title, "scope": framework.scope },
            "generated_at": time::utc(signed_ms),
            "generator": concat!("holdfast ", env!("CARGO_PKG_VERSION")),
            "checkpoint": checkpoint::document(self.checkpoint),
            "keys_fingerprint": fingerprint,
            "period": {
                "since": time::utc(since_ms),
                "until": time::utc(until_ms),
                "oldest_record": self.counts.oldest,
                "oldest_record_at": oldest["time"],
                "is_incomplete": self.counts.oldest > 1 && from_ms < oldest_ms,
                "begins_before_records": since_ms < oldest_ms,
                "bar_days": bars.days,
                "bars": bars.labels(),
            },
            "totals": {
                "records": total(&all),
                "principals": all.iter().flat_map(|group| group.actors.keys()).collect::<BTreeSet<_>>().len(),
                "exceptions": self.exceptions(self.catalog.questions.values().collect()),
                "proofs": self.records.len(),
            },
            "outcomes": outcomes,
            "operations": operations(self.counts.groups.iter().collect()),
            "controls": framework.controls.iter().map(|control| self.control(control)).collect::<Vec<_>>(),
            "questions": questions,
            "copies": copies.collect::<Vec<_>>(),
            "evidence": self.records.iter().map(|(seq, record)| (seq.to_string(), record.clone())).collect::<Map<_, _>>(),
        })
    }

    fn control(&self, control: &Control) -> Value {
        let questions: Vec<&Question> = control.questions.iter().map(|id| &self.catalog.questions[id]).collect();
        let has_records = questions.iter().any(|question| !self.counts.matching(question).is_empty());
        let exceptions = self.exceptions(questions);
        json!({
            "id": control.id,
            "title": control.title,
            "result": result(exceptions, has_records),
            "exceptions": exceptions,
            "questions": control.questions,
            "not_covered": control.not_covered,
        })
    }

    fn question(&self, question: &Question, bars: &Bars) -> Value {
        let matching = self.counts.matching(question);
        let groups: Vec<&Group> = matching.iter().map(|(_, group)| *group).collect();
        let mut actors = BTreeMap::<&str, u64>::new();
        for (actor, count) in groups.iter().flat_map(|group| &group.actors) {
            *actors.entry(actor).or_default() += count;
        }
        let (principals, mut actors) = (actors.len(), actors.into_iter().collect::<Vec<_>>());
        actors.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let actors = actors.into_iter().take(ACTORS_MAX).map(|(actor, count)| json!({ "actor": actor, "count": count }));
        let exceptions = self.exceptions(vec![question]);
        json!({
            "text": question.text,
            "filter": { "operations": question.operations, "outcomes": question.outcomes },
            "result": result(exceptions, !groups.is_empty()),
            "count": total(&groups),
            "exceptions": exceptions,
            "note": question.if_none.as_ref().filter(|_| groups.is_empty()),
            "principals": principals,
            "actors": actors.collect::<Vec<_>>(),
            "operations": operations(matching),
            "series": bars.series(&groups),
            "evidence": self.counts.evidence(question),
        })
    }

    /// A record counts once, even if it answers several questions. So does each question that lacks its expected records.
    fn exceptions(&self, questions: Vec<&Question>) -> u64 {
        let is_exception = |key: &(String, String)| questions.iter().any(|one| one.exception && one.matches(&key.0, &key.1));
        let records: u64 = self.counts.groups.iter().filter(|(key, _)| is_exception(key)).map(|(_, group)| group.count).sum();
        records + questions.iter().filter(|one| one.if_none.is_some() && self.counts.matching(one).is_empty()).count() as u64
    }
}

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

/// Most frequent first.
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
        let (first_day, last_day) = ((since_ms / DAY_MS) as u32, (until_ms.saturating_sub(1) / DAY_MS) as u32);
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
