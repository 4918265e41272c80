//! Prints a scan's report, and chooses the exit code.

use std::io::{self, Write};

use ops_scan::{Finding, Report};

use crate::{
    exit::{Exit, Failure},
    output::{Format, table},
    settings::Session,
};

/// The maximum number of notes about deliberately skipped input. JSON and SARIF list all of it.
const NOTES_MAX: usize = 20;

pub(super) fn show(session: &Session, report: &Report) -> Result<(), Failure> {
    let printed = session.out.show(report, |out| write_findings(out, report));
    if session.out.format() == Format::Table {
        print_notes(session, report);
    }
    // A closed pipe is no error, but it must not make a failed scan pass.
    match (printed, report.findings.is_empty(), report.complete) {
        (Err(failure), _, _) if failure.exit != Exit::Ok => Err(failure),
        (_, false, _) => Err(Failure::silent(Exit::SecretsFound)),
        (_, true, false) => Err(Failure::silent(Exit::Partial)),
        (_, true, true) => Ok(()),
    }
}

fn write_findings(out: &mut dyn Write, report: &Report) -> io::Result<()> {
    if report.findings.is_empty() {
        return Ok(());
    }
    let has_commits = report.findings.iter().any(|finding| finding.commit.is_some());
    let columns = if has_commits { 5 } else { 4 };
    let row = |finding: &Finding| {
        let encodings = if finding.encodings.is_empty() { String::new() } else { format!(" ({})", finding.encodings.join(", ")) };
        let cells = [
            format!("{}:{}:{}", finding.path, finding.line, finding.column),
            finding.rule.clone(),
            finding.confidence.as_str().to_owned(),
            format!("{}{encodings}", finding.description),
            finding.commit.iter().flat_map(|commit| commit.chars().take(12)).collect(),
        ];
        cells.into_iter().take(columns)
    };
    table::rows(out, &["LOCATION", "RULE", "CONFIDENCE", "DESCRIPTION", "COMMIT"][..columns], report.findings.iter().map(row))
}

fn print_notes(session: &Session, report: &Report) {
    let (failed, omitted): (Vec<_>, Vec<_>) = report.skipped.iter().partition(|skipped| skipped.incomplete);
    for skipped in omitted.iter().take(NOTES_MAX) {
        session.out.note(&format!("skipped {}: {}", skipped.path, skipped.reason));
    }
    if omitted.len() > NOTES_MAX {
        session.out.note(&format!("skipped {} more; -o json lists all", omitted.len() - NOTES_MAX));
    }
    for skipped in failed {
        session.out.warn(&format!("{}: {}", skipped.path, skipped.reason));
    }
    for entry in &report.unused_baseline {
        session.out.warn(&format!("unused baseline entry (--update-baseline removes it): {entry}"));
    }
    let summary = &report.summary;
    let counts = [
        (summary.baselined, "in the baseline"),
        (summary.allowed_inline, "allowed inline"),
        (summary.below_confidence, "below --min-confidence"),
    ];
    let hidden: String = counts.iter().filter(|(count, _)| *count > 0).map(|(count, why)| format!("; {count} {why}")).collect();
    let pluralize = |count: u64, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    let found = pluralize(report.findings.len() as u64, "secret");
    let files = pluralize(summary.files, "file");
    session.out.note(&format!("found {found} in {files} ({:.1} MB){hidden}", summary.bytes as f64 / 1e6));
    if !report.complete {
        session.out.warn("the scan is incomplete");
    }
    if !report.findings.is_empty() {
        session.out.note("rotate each real secret, then remove it. Accept a false finding with a `holdfast:allow` comment or --update-baseline");
    }
}
