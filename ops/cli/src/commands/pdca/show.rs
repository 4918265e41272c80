//! Prints remediation (PDCA) cycles as tables and JSON.

use std::collections::BTreeMap;

use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    commands::posture::counts_to_json,
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

pub(super) fn cycle(session: &Session, cycle: &v1::PdcaCycle) -> Result<(), Failure> {
    let task = |task: &v1::PdcaTask| {
        let text = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
        let environment = text(&task.environment);
        let subject = text(&task.subject);
        let note = text(&task.note);
        json!({ "action": task.action, "environment": environment, "subject": subject, "state": task.state, "note": note })
    };
    let mut body = to_json(cycle);
    body["tasks"] = cycle.tasks.iter().map(task).collect();
    let phase_row = |phase: &v1::PdcaPhase| {
        [phase.phase.clone(), phase.record.to_string(), time::local(phase.at_ms), phase_summary(cycle, phase.phase())]
    };
    let task_row = |task: &v1::PdcaTask| {
        let subject = match (task.environment.as_str(), task.subject.as_str()) {
            (_, "") => "(hidden)".to_owned(),
            ("", subject) => subject.to_owned(),
            (environment, path) => format!("{environment}:{path}"),
        };
        [task.action.clone(), subject, task.state.clone(), task.note.clone()]
    };
    session.out.show(&body, |out| {
        table::key_values(
            out,
            [("cycle", cycle.id.to_string()), ("mode", mode(cycle).to_owned()), ("started by", started_by(cycle))],
        )?;
        writeln!(out)?;
        table::rows(out, &["PHASE", "RECORD", "TIME", "RESULT"], cycle.phases.iter().map(phase_row))?;
        writeln!(out)?;
        if cycle.tasks.is_empty() {
            return writeln!(out, "nothing to do");
        }
        table::rows(out, &["ACTION", "SUBJECT", "STATE", "NOTE"], cycle.tasks.iter().map(task_row))
    })
}

pub(super) async fn list(session: &Session) -> Result<(), Failure> {
    let listed = session.client().await?.pdca().list(v1::ListPdcaCyclesRequest {}).await;
    let cycles = listed.context(|| "list the PDCA cycles".to_owned())?.cycles;
    let row = |cycle: &v1::PdcaCycle| {
        let started = time::local(cycle.phases.first().map_or(0, |phase| phase.at_ms));
        [cycle.id.to_string(), started, started_by(cycle), mode(cycle).to_owned(), cycle.phase.clone(), task_summary(cycle)]
    };
    let body = json!({ "cycles": cycles.iter().map(to_json).collect::<Vec<_>>() });
    session.out.show(&body, |out| table::rows(out, &["CYCLE", "STARTED", "BY", "MODE", "PHASE", "TASKS"], cycles.iter().map(row)))
}

/// What a phase found or did, in one line.
fn phase_summary(cycle: &v1::PdcaCycle, phase: Option<v1::CyclePhase>) -> String {
    let more = if cycle.omitted_tasks > 0 { format!(", and {} for later cycles", cycle.omitted_tasks) } else { String::new() };
    let outcomes =
        [("kept", cycle.kept.join(", ")), ("dropped", cycle.dropped.join(", ")), ("escalated", cycle.escalation.clone())];
    let outcomes: Vec<_> =
        outcomes.iter().filter(|(_, what)| !what.is_empty()).map(|(verb, what)| format!("{verb}: {what}")).collect();
    match phase {
        Some(v1::CyclePhase::Plan) => {
            format!("{}; tasks: {}{more}", format_measurement(cycle.before.as_ref()), cycle.tasks.len())
        }
        Some(v1::CyclePhase::Do) => task_summary(cycle),
        Some(v1::CyclePhase::Check) => format_measurement(cycle.after.as_ref()),
        _ if outcomes.is_empty() => "no change".to_owned(),
        _ => outcomes.join("; "),
    }
}

fn format_measurement(measurement: Option<&v1::PdcaMeasurement>) -> String {
    let v1::PdcaMeasurement { findings, health, .. } = measurement.cloned().unwrap_or_default();
    let v1::PostureCounts { critical, warning, note, .. } = findings.unwrap_or_default();
    let problems: Vec<_> = BTreeMap::from_iter(health).iter().map(|(name, status)| format!("{name} {status}")).collect();
    let health = if problems.is_empty() { "pass".to_owned() } else { problems.join(", ") };
    format!("findings: {critical} critical, {warning} warning, {note} note; health: {health}")
}

fn task_summary(cycle: &v1::PdcaCycle) -> String {
    let counts: Vec<_> =
        BTreeMap::from_iter(&cycle.task_counts).iter().map(|(state, count)| format!("{count} {state}")).collect();
    if counts.is_empty() { "none".to_owned() } else { counts.join(", ") }
}

fn mode(cycle: &v1::PdcaCycle) -> &'static str {
    if cycle.dry_run { "dry-run" } else { "apply" }
}

fn started_by(cycle: &v1::PdcaCycle) -> String {
    if cycle.scheduled { "the schedule".to_owned() } else { cycle.started_by.clone() }
}

/// A cycle without its tasks.
fn to_json(cycle: &v1::PdcaCycle) -> Value {
    let measurement = |measured: &v1::PdcaMeasurement| {
        let health = BTreeMap::from_iter(&measured.health);
        let metrics = BTreeMap::from_iter(&measured.metrics);
        json!({ "findings": measured.findings.as_ref().map(counts_to_json), "health": health, "metrics": metrics })
    };
    let phase = |phase: &v1::PdcaPhase| json!({ "phase": phase.phase, "record": phase.record, "time": time::utc(phase.at_ms) });
    json!({
        "id": cycle.id,
        "phase": cycle.phase,
        "dry_run": cycle.dry_run,
        "scheduled": cycle.scheduled,
        "started_by": cycle.started_by,
        "phases": cycle.phases.iter().map(phase).collect::<Vec<_>>(),
        "before": cycle.before.as_ref().map(measurement),
        "after": cycle.after.as_ref().map(measurement),
        "task_counts": BTreeMap::from_iter(&cycle.task_counts),
        "omitted_tasks": cycle.omitted_tasks,
        "kept": cycle.kept,
        "dropped": cycle.dropped,
        "escalation": Some(&cycle.escalation).filter(|text| !text.is_empty()),
    })
}
