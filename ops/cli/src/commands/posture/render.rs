//! Renders a posture report as a table, as JSON, or as blocks for Markdown and HTML.

use std::io::{self, Write};

use proto_client::v1;
use serde_json::{Value, json};

use super::counts_to_json;
use crate::output::{mask::sanitize, page::Block, table, time};

/// Writes the report as a table of groups, or of single findings.
pub(super) fn table(out: &mut dyn Write, report: &v1::PostureReport, is_grouped: bool) -> io::Result<()> {
    if is_grouped && !report.groups.is_empty() {
        let rows = report
            .groups
            .iter()
            .map(|group| [group.severity.clone(), group.kind.clone(), subjects(group), group.detail.clone(), group.fix.clone()]);
        table::rows(out, &["SEVERITY", "KIND", "SUBJECT", "DETAIL", "FIX"], rows)?;
    } else if !report.findings.is_empty() {
        table::rows(out, &["SEVERITY", "KIND", "SUBJECT", "DETAIL"], report.findings.iter().flat_map(finding_rows))?;
        writeln!(out)?;
    }
    writeln!(out, "{}\nchecked: {}", summary(report), sanitize(&report.checked.join(", ")))
}

fn subjects(group: &v1::PostureGroup) -> String {
    match group.count.saturating_sub(group.subjects.len() as u64) {
        0 => group.subjects.join(", "),
        more => format!("{} and {more} more", group.subjects.join(", ")),
    }
}

/// A finding with its fix below it.
fn finding_rows(found: &v1::PostureFinding) -> Vec<[String; 4]> {
    let below = |text| [String::new(), String::new(), String::new(), text];
    let mut rows = vec![
        [found.severity.clone(), found.kind.clone(), qualified_subject(found), detail(found)],
        below(format!("fix: {}", found.fix)),
    ];
    rows.extend((!found.needs.is_empty()).then(|| below(format!("needs: {}", found.needs))));
    rows
}

pub(super) fn summary(report: &v1::PostureReport) -> String {
    let (critical, warning, note) =
        report.counts.as_ref().map_or((0, 0, 0), |counts| (counts.critical, counts.warning, counts.note));
    let omitted = if report.omitted > 0 { format!("; {} are not listed (raise --limit)", report.omitted) } else { String::new() };
    format!("findings: {critical} critical, {warning} warning, {note} note; secrets checked: {}{omitted}", report.secrets_checked)
}

pub(super) fn to_json(report: &v1::PostureReport) -> Value {
    let text = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    let finding = |found: &v1::PostureFinding| {
        json!({
            "kind": found.kind,
            "severity": found.severity,
            "environment": text(&found.environment),
            "subject": found.subject,
            "owner": text(&found.owner),
            "detail": found.detail,
            "fix": found.fix,
            "action": text(&found.action),
            "needs": text(&found.needs),
            "due_at": time::utc(found.due_at_ms),
        })
    };
    let group = |group: &v1::PostureGroup| {
        let v1::PostureGroup { kind, severity, count, subjects, detail, fix } = group;
        json!({ "kind": kind, "severity": severity, "count": count, "subjects": subjects, "detail": detail, "fix": fix })
    };
    json!({
        "generated_at": time::utc(report.generated_at_ms),
        "counts": report.counts.as_ref().map(counts_to_json),
        "findings": report.findings.iter().map(finding).collect::<Vec<_>>(),
        "groups": report.groups.iter().map(group).collect::<Vec<_>>(),
        "omitted": report.omitted,
        "secrets_checked": report.secrets_checked,
        "checked": report.checked,
        "not_checked": report.not_checked,
        "index": report.index,
    })
}

pub(super) fn blocks(report: &v1::PostureReport) -> Vec<Block> {
    let facts = [
        ("Created", time::utc(report.generated_at_ms).unwrap_or_default()),
        ("Audit record", report.index.to_string()),
        ("Result", summary(report)),
        ("Checked", report.checked.join(", ")),
        ("Not checked", report.not_checked.join("; ")),
    ];
    let facts = facts.into_iter().filter(|(_, fact)| !fact.is_empty()).collect();
    let mut blocks = vec![Block::Title("Security posture".to_owned()), Block::KeyValues(facts)];
    for (severity, heading) in [("critical", "Critical"), ("warning", "Warnings"), ("note", "Notes")] {
        let found = report.findings.iter().filter(|found| found.severity == severity);
        let rows = found
            .map(|found| vec![found.kind.clone(), qualified_subject(found), detail_with_needs(found), found.fix.clone()])
            .collect();
        blocks.extend([Block::Heading(heading), Block::Table(&["Kind", "Subject", "Detail", "Fix"], rows)]);
    }
    blocks
}

fn qualified_subject(found: &v1::PostureFinding) -> String {
    if found.environment.is_empty() { found.subject.clone() } else { format!("{}:{}", found.environment, found.subject) }
}

fn detail(found: &v1::PostureFinding) -> String {
    if found.owner.is_empty() { found.detail.clone() } else { format!("{} (owner: {})", found.detail, found.owner) }
}

fn detail_with_needs(found: &v1::PostureFinding) -> String {
    if found.needs.is_empty() { detail(found) } else { format!("{}; the fix needs {}", detail(found), found.needs) }
}
