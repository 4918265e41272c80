//! Collects the reports of a command's edits for its output, and has the user confirm a risky edit before it is applied.

use std::{
    io::{self, Write},
    sync::{Mutex, PoisonError},
};

use proto_client::{EditObserver, v1};
use serde_json::{Value, json};

use super::{
    consent::{Consent, Risk},
    mask::sanitize,
    to_stderr,
};
use crate::exit::Failure;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Apply,
    DryRun,
    /// Confirm risks, but add nothing to the output.
    RisksOnly,
}

pub(crate) struct EditLog {
    pub(super) mode: Mode,
    consent: Consent,
    refusal: Mutex<Option<Failure>>,
    reports: Mutex<Vec<v1::EditReport>>,
}

impl EditLog {
    pub(crate) fn new(mode: Mode, consent: Consent) -> EditLog {
        EditLog { mode, consent, refusal: Mutex::default(), reports: Mutex::default() }
    }

    /// Shows an edit that the server has held back, and succeeds if the user accepts its risks.
    pub(crate) fn ask(&self, report: &v1::EditReport) -> Result<(), Failure> {
        to_stderr(&format!("{}\n{}", heading(report), lines(report).join("\n")));
        self.consent.confirm(&Risk::Edit(report.risks.clone()))
    }

    /// The error of a command whose edit was not confirmed.
    pub(crate) fn take_refusal(&self) -> Option<Failure> {
        self.refusal.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn requires_confirmation(&self) -> bool {
        self.mode != Mode::DryRun && self.consent != Consent::Given
    }

    pub(crate) fn take(&self) -> Vec<v1::EditReport> {
        std::mem::take(&mut self.reports.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn write(&self, out: &mut dyn Write, reports: &[v1::EditReport]) -> io::Result<()> {
        // The confirmation prompt has already shown the reports with risks.
        for report in reports.iter().filter(|report| !self.requires_confirmation() || report.risks.is_empty()) {
            if !report.applied {
                writeln!(out, "dry run: {}", heading(report))?;
            }
            lines(report).iter().try_for_each(|line| writeln!(out, "{line}"))?;
        }
        Ok(())
    }
}

impl EditObserver for EditLog {
    fn options(&self) -> v1::EditOptions {
        v1::EditOptions {
            dry_run: self.mode == Mode::DryRun,
            require_confirmation: self.requires_confirmation(),
            confirmation: String::new(),
        }
    }

    fn confirm(&self, report: &v1::EditReport) -> bool {
        let Err(refusal) = self.ask(report) else { return true };
        *self.refusal.lock().unwrap_or_else(PoisonError::into_inner) = Some(refusal);
        false
    }

    fn report(&self, report: &v1::EditReport) {
        if !self.requires_confirmation() {
            warn(report);
        }
        if self.mode != Mode::RisksOnly {
            self.reports.lock().unwrap_or_else(PoisonError::into_inner).push(report.clone());
        }
    }
}

fn warn(report: &v1::EditReport) {
    report.risks.iter().for_each(|risk| to_stderr(&format!("warning: {}", sanitize(risk))));
}

fn heading(report: &v1::EditReport) -> String {
    sanitize(format!("this would {} {} {}", report.action, report.kind, report.name).trim_end()).to_string()
}

fn lines(report: &v1::EditReport) -> Vec<String> {
    // Omit the fields of a newly created object, which the user has just typed.
    let changes = report.changes.iter().filter(|_| !report.applied || report.action() != Some(v1::EditAction::Create));
    let mut lines: Vec<String> = changes.map(|change| change.text.clone()).collect();
    if lines.is_empty() && report.access.is_empty() && report.action() == Some(v1::EditAction::Update) {
        lines.push("all fields stay as they were".to_owned());
    }
    for change in &report.access {
        lines.push(format!("access of {}:", change.identities));
        lines.extend(change.gained.iter().map(|permission| format!("  gains {permission}")));
        lines.extend(change.lost.iter().map(|permission| format!("  loses {permission}")));
    }
    let adds_grant = |change: &v1::FieldChange| {
        matches!(change.field.as_str(), "grants.policies" | "grants.roles") && !change.added.is_empty()
    };
    if report.action() == Some(v1::EditAction::Update) && report.changes.iter().any(adds_grant) {
        lines.push("applies from the next login".to_owned());
    }
    lines.extend((report.revoked_tokens > 0).then(|| format!("revoked tokens: {}", report.revoked_tokens)));
    lines.extend(report.remaining.iter().map(|who| format!("remaining {who}")));
    lines.iter().map(|line| format!("  {}", sanitize(line))).collect()
}

pub(super) fn to_json(report: &v1::EditReport) -> Value {
    let change = |change: &v1::FieldChange| json!({ "field": change.field, "removed": change.removed, "added": change.added });
    let access =
        |change: &v1::AccessChange| json!({ "identities": change.identities, "gained": change.gained, "lost": change.lost });
    json!({
        "kind": report.kind,
        "name": report.name,
        "action": report.action,
        "applied": report.applied,
        "changes": report.changes.iter().map(change).collect::<Vec<_>>(),
        "access": report.access.iter().map(access).collect::<Vec<_>>(),
        "revoked_tokens": report.revoked_tokens,
        "remaining": report.remaining,
        "risks": report.risks,
        "risk_kinds": report.risk_kinds,
    })
}
