//! The check `provider-notices`: how long each leaver kept access after their identity provider reported them by SCIM.
//!
//! The report has a proof of each notice, and of the next end of that person's access. The times follow from those alone, so a verifier
//! recomputes them without an export. `ops/audit/verify-audit.py` must compute the same.

use std::collections::{BTreeMap, BTreeSet};

use proto_client::{Client, v1};
use serde_json::{Value, json};

use super::{
    approvals::{self, Record},
    catalog::Catalog,
    cluster_state::check_json,
    counts::Counts,
    identities::build_check,
    model::requested_period,
    stored,
};
use crate::{commands::audit::evidence::parse_time_ms, exit::Failure};

pub(super) const CHECK: &str = "provider-notices";
/// The member of `report.json` that lists the leavers.
pub(super) const FIELD: &str = "reported_leavers";
const NOTICE: &str = "scim.notice";
const ENDED: &str = "offboard.access-ended";
pub(super) const AMBIGUOUS: &str = "scim.ambiguous";
pub(super) const REFUSED: &str = "scim.refused";
/// The records that say that a leaver may be missing from the list, and how the report words their number.
const GAPS: [(&str, &str); 3] = [
    ("scim.unmatched", "Notices that matched no login, while some logins had no known owner at the provider"),
    ("scim.token-lost", "Revocations of a provider's token, after which it could not report leavers"),
    ("scim.disable", "Times that SCIM was disabled"),
];
pub(super) const NO_NOTICE: &str = "No identity provider reported a leaver with a login in this period.";
/// The time that the assertion in `controls.toml` allows.
const ALLOWED_MS: u64 = 86_400_000;
/// Most leavers that are listed. Each needs two proofs.
const LISTED_MAX: usize = 2_000;

/// The login and the number of each record that says that access has ended.
type Ends = BTreeSet<(String, u64)>;

/// The numbers of the records to prove: the notices of the period, and for each the next end of that access.
pub(super) async fn fetch(
    client: &Client,
    catalog: &Catalog,
    counts: &Counts,
    period: &v1::SummarizeRequest,
) -> Result<BTreeSet<u64>, Failure> {
    // This also keeps a server that lacks SCIM from being asked for its operations.
    if !catalog.has_check(CHECK) || counts.done(NOTICE) == 0 {
        return Ok(BTreeSet::new());
    }
    let filter =
        v1::QueryRequest { from_seq: counts.oldest, to_seq: period.to_seq, from_ms: period.from_ms, ..Default::default() };
    let notices = approvals::query(client, NOTICE, filter.clone()).await?.into_iter();
    let notices = notices.filter(|notice| period.to_ms == 0 || notice.time_ms < period.to_ms);
    let ends: Ends = approvals::query(client, ENDED, filter).await?.into_iter().map(|end| (end.subject, end.seq)).collect();
    let with_end = |notice: Record| std::iter::once(notice.seq).chain(next_end(&ends, &notice.subject, notice.seq));
    Ok(notices.take(LISTED_MAX).flat_map(with_end).collect())
}

/// Adds the list of leavers and the result of the check to a report, if its controls have the check.
pub(super) fn add_to(report: &mut Value, catalog: &Catalog, counts: &Counts, records: &BTreeMap<u64, Value>) {
    if catalog.has_check(CHECK) {
        let rows = rows(report, records);
        report["checks"][CHECK] = check(&rows, counts);
        report[FIELD] = rows.into();
    }
}

/// Checks that the list of leavers and the result of the check follow from the report's proven records and its counts.
pub(super) fn verify(report: &Value, catalog: &Catalog, records: &BTreeMap<u64, Value>) -> Result<(), String> {
    let mut counts = Counts { groups: BTreeMap::new(), oldest: 1 };
    for entry in report["operations"].as_array().into_iter().flatten() {
        let text = |name: &str| entry[name].as_str().unwrap_or_default().to_owned();
        counts.groups.entry((text("operation"), text("outcome"))).or_default().count =
            entry["count"].as_u64().unwrap_or_default();
    }
    let mut expected = json!({ "requested": report["requested"] });
    add_to(&mut expected, catalog, &counts, records);
    let claimed = &report["checks"][CHECK];
    let is_earlier_result = || stored::notices_check(catalog, &rows(report, records), &counts).as_ref() == Some(claimed);
    if expected[FIELD] == report[FIELD] && (expected["checks"][CHECK] == *claimed || is_earlier_result()) {
        return Ok(());
    }
    Err("its proofs contradict what it says about the leavers whom a provider reported".to_owned())
}

/// One row for each proven notice of the report's period.
fn rows(report: &Value, records: &BTreeMap<u64, Value>) -> Vec<Value> {
    let period = requested_period(report);
    let time_ms = |record: &Value| parse_time_ms(&record["time"]).unwrap_or_default();
    let login = |record: &Value| record["subject"].as_str().unwrap_or_default().to_owned();
    let done = |operation: &'static str| {
        records.iter().filter(move |(_, record)| record["operation"] == operation && record["outcome"] == "done")
    };
    let ends: Ends = done(ENDED).map(|(seq, end)| (login(end), *seq)).collect();
    let row = |seq: u64, notice: &Value| {
        // Version 1 says that the access had ended before the notice.
        let end = if notice["version"] == 1 { Some(seq) } else { next_end(&ends, &login(notice), seq) };
        let ended = end.and_then(|end| records.get(&end));
        json!({
            "login": notice["subject"],
            "notice": seq,
            "reported_at": notice["time"],
            "end": end,
            "ended_at": ended.map(|ended| &ended["time"]),
            "kept_access_ms": ended.map(|ended| time_ms(ended).saturating_sub(time_ms(notice))),
        })
    };
    done(NOTICE).filter(|(_, notice)| period.contains(&time_ms(notice))).map(|(seq, notice)| row(*seq, notice)).collect()
}

/// The result of the check. It passes only if it has examined a notice, and none can have missed its leaver.
fn check(rows: &[Value], counts: &Counts) -> Value {
    let counted = |operation: &str, text: &str| {
        Some(counts.done(operation)).filter(|count| *count > 0).map(|count| format!("{text}: {count}."))
    };
    let mut failures = late_leavers(rows);
    let late = failures.len();
    failures.extend(counted(AMBIGUOUS, "Notices that were ambiguous"));
    failures.extend(counted(REFUSED, "Requests of a provider that were refused, and may have reported a leaver"));
    let examined = rows.len() + failures.len() - late;
    let mut gaps: Vec<String> = GAPS.iter().filter_map(|(operation, text)| counted(operation, text)).collect();
    gaps.extend(untested(rows, counts));
    gaps.extend((examined == 0).then(|| NO_NOTICE.to_owned()));
    check_json(&build_check(CHECK, examined, failures, &gaps))
}

/// The leavers without a proven end of their access within the allowed time.
pub(super) fn late_leavers(rows: &[Value]) -> Vec<String> {
    let failure = |row: &Value| {
        let what = match row["kept_access_ms"].as_u64() {
            Some(kept_ms) if kept_ms <= ALLOWED_MS => return None,
            Some(kept_ms) => format!("kept access for {} hours", kept_ms.div_ceil(3_600_000)),
            None => "still had access when the report was made".to_owned(),
        };
        Some(format!("Record {}: {} {what}.", row["notice"], row["login"].as_str().unwrap_or_default()))
    };
    rows.iter().filter_map(failure).collect()
}

/// The gap of a report that does not list all notices of its period.
pub(super) fn untested(rows: &[Value], counts: &Counts) -> Option<String> {
    let notices = counts.done(NOTICE);
    (notices != rows.len() as u64).then(|| format!("Only {} of {notices} notices were tested.", rows.len()))
}

fn next_end(ends: &Ends, login: &str, notice: u64) -> Option<u64> {
    ends.range((login.to_owned(), notice)..).next().filter(|(own, _)| own == login).map(|(_, seq)| *seq)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::audit::report::counts::Group;

    #[test]
    fn only_a_proven_end_within_a_day_passes() {
        let log = [
            (ENDED, "01T00:00:00.000", "dan", 0),
            (NOTICE, "01T00:00:00.000", "ana", 0),
            (NOTICE, "01T00:00:00.000", "bob", 1),
            (NOTICE, "01T00:00:00.000", "cat", 0),
            (NOTICE, "01T00:00:00.000", "dan", 0),
            (ENDED, "01T00:00:01.500", "ana", 0),
            (ENDED, "02T00:00:00.001", "cat", 0),
        ];
        let records = (1_u64..).zip(log).map(|(seq, (operation, time, login, version))| {
            let time = format!("2026-01-{time}Z");
            (seq, json!({ "operation": operation, "time": time, "version": version, "outcome": "done", "subject": login }))
        });
        let rows = rows(&Value::Null, &records.collect());
        assert_eq!(rows[0]["kept_access_ms"], 1500);
        let mut group = Group::default();
        group.count = 5;
        let result = check(&rows, &Counts { groups: [((NOTICE.to_owned(), "done".to_owned()), group)].into(), oldest: 1 });
        let failures = ["Record 4: cat kept access for 25 hours.", "Record 5: dan still had access when the report was made."];
        assert_eq!(result["failures"], json!(failures));
        assert_eq!(result["not_covered"], "Only 4 of 5 notices were tested.");
    }

    #[test]
    fn a_period_without_a_notice_or_with_a_lost_one_does_not_pass() {
        let result = |rows: &[Value], operations: &[&str]| {
            let mut counts = Counts::default();
            for operation in operations {
                counts.groups.entry(((*operation).to_owned(), "done".to_owned())).or_default().count = 1;
            }
            let result = check(rows, &counts);
            (result["failed"] == 0, result["not_covered"] == "")
        };
        let rows = [json!({ "kept_access_ms": 1 })];
        assert_eq!(result(&rows, &[NOTICE]), (true, true));
        assert_eq!(result(&[], &[]), (true, false));
        assert_eq!(result(&rows, &[NOTICE, REFUSED]), (false, true));
        for (operation, _) in GAPS {
            assert_eq!(result(&rows, &[NOTICE, operation]), (true, false), "{operation}");
        }
    }
}
