//! Groups the findings that are fixed in the same way.

use super::findings::{Finding, Kind};
use proto::v1;
use proto_text::shell_word;
use std::cmp::Reverse;
use std::collections::BTreeMap;

const SUBJECTS_MAX: usize = 5;

/// The most severe first.
pub(super) fn group(findings: &[Finding], request: &v1::PostureReportRequest) -> Vec<v1::PostureGroup> {
    let mut groups = BTreeMap::<_, Vec<&Finding>>::new();
    for found in findings {
        // Health indicators have nothing in common, even if the same command explains them.
        let is_indicator = found.kind == Kind::Health && found.environment.is_none();
        let command = if is_indicator { Some(found.subject.as_str()) } else { found.fix.split(' ').nth(1) };
        groups.entry((Reverse(found.severity), found.kind, command)).or_default().push(found);
    }
    groups.values().filter_map(|members| to_proto(members, request)).collect()
}

fn to_proto(members: &[&Finding], request: &v1::PostureReportRequest) -> Option<v1::PostureGroup> {
    let first = members.first()?;
    let has_one_detail = members.iter().all(|found| found.detail == first.detail);
    let has_one_fix = members.iter().all(|found| found.fix == first.fix);
    let detail = if has_one_detail { first.detail.clone() } else { format!("{}: {}", first.qualified_subject(), first.detail) };
    Some(v1::PostureGroup {
        kind: first.kind.word().to_owned(),
        severity: first.severity.word().to_owned(),
        count: members.len() as u64,
        subjects: members.iter().take(SUBJECTS_MAX).map(|found| found.qualified_subject()).collect(),
        detail: if has_one_fix { first.with_needs(detail) } else { detail },
        fix: if has_one_fix { first.fix.clone() } else { list_command(first.kind, request) },
    })
}

/// The command for the same report, with only this kind.
fn list_command(kind: Kind, request: &v1::PostureReportRequest) -> String {
    let unused_after =
        Some(request.unused_after_ms).filter(|ms| *ms > 0).map(proto_time::duration::single_unit).unwrap_or_default();
    let flags = [
        ("--kind", kind.word()),
        ("-e", request.environment.as_str()),
        ("--owner", request.owner.as_str()),
        ("--unused-after", unused_after.as_str()),
    ];
    let given = flags.into_iter().filter(|(_, value)| !value.is_empty());
    given.fold("holdfast posture".to_owned(), |command, (flag, value)| format!("{command} {flag} {}", shell_word(value)))
}
