//! Converts cycles and their settings to API messages.

use crate::posture::report::counts_to_proto;
use crate::posture::service::PostureContext;
use crate::posture::viewer::Viewer;
use node_domain::areas::posture::{Action, Cycle, Measurement, Target, Task, TaskState};
use node_domain::decide::SYSTEM_PRINCIPAL;
use node_domain::ids::Stamp;
use node_domain::policy::Capability;
use node_domain::{ObjectKind, Rejection, State};
use node_services::request::{Caller, Committed, Reply};
use proto::v1;
use std::collections::BTreeSet;

/// A cycle with its tasks, as far as the caller may see their targets.
pub(super) fn response(shared: &PostureContext, caller: &Caller, committed: &Committed, id: u64) -> Reply<v1::PdcaCycle> {
    let cycle = committed.view.state.areas().posture.cycle(id).ok_or_else(|| Rejection::missing(ObjectKind::PdcaCycle, id))?;
    let viewer = Viewer::caller(shared, caller, &committed.view)?;
    Ok(v1::PdcaCycle { tasks: cycle.tasks.iter().map(|task| task_to_proto(&viewer, task)).collect(), ..summary(cycle) })
}

/// A cycle without its tasks.
pub(super) fn summary(cycle: &Cycle) -> v1::PdcaCycle {
    let phases = cycle.phases.iter();
    let counts = TaskState::ALL.iter().map(|state| (state.word().to_owned(), cycle.tasks_in(*state).count() as u64));
    v1::PdcaCycle {
        id: cycle.id,
        phase: cycle.phase().word().to_owned(),
        dry_run: cycle.is_dry_run,
        scheduled: cycle.started_by.is_none(),
        started_by: cycle.started_by.as_ref().map_or(SYSTEM_PRINCIPAL, |name| name.as_str()).to_owned(),
        phases: phases
            .map(|(phase, (record, at))| v1::PdcaPhase { phase: phase.word().to_owned(), record: record.0, at_ms: at.as_ms() })
            .collect(),
        before: Some(measurement_to_proto(&cycle.before)),
        after: cycle.after.as_ref().map(measurement_to_proto),
        tasks: Vec::new(),
        task_counts: counts.filter(|(_, count)| *count > 0).collect(),
        omitted_tasks: cycle.omitted_tasks,
        kept: action_names(&cycle.kept),
        dropped: action_names(&cycle.dropped),
        escalation: cycle.escalation.clone(),
    }
}

pub(crate) fn settings(state: &State) -> v1::PdcaSettings {
    let posture = &state.areas().posture;
    let settings = state.areas().posture.pdca();
    let rule = |(action, cycle): (&Action, &u64)| v1::PdcaStandingRule { action: action.word().to_owned(), cycle: *cycle };
    v1::PdcaSettings {
        every_ms: settings.every_ms,
        apply: settings.apply,
        allowed: action_names(&settings.allowed),
        standing_rules: settings.standing.iter().map(rule).collect(),
        unused_after_ms: settings.idle_ms_max(),
        next_at_ms: posture.next_cycle_at(state.stamp()).map_or(0, Stamp::as_ms),
    }
}

fn task_to_proto(viewer: &Viewer, task: &Task) -> v1::PdcaTask {
    let (is_visible, environment, subject) = match &task.target {
        Target::Secret { environment, path, .. } => {
            // `RotateExposed` reveals that the secret is exposed, so it needs `update` too, as in the posture report.
            let may = |capability| viewer.may(capability, Some(environment), path.as_str());
            let is_visible = may(Capability::List) && (task.action != Action::RotateExposed || may(Capability::Update));
            (is_visible, environment.to_string(), path.to_string())
        }
        Target::Token { accessor, principal } => {
            (viewer.may(Capability::Tokens, None, principal.as_str()), String::new(), format!("{principal} ({accessor})"))
        }
        Target::Cluster => (true, String::new(), "cluster".to_owned()),
    };
    let hidden =
        v1::PdcaTask { action: task.action.word().to_owned(), state: task.state.word().to_owned(), ..Default::default() };
    // Auditors see every task, because the audit log shows them the whole cycle anyway.
    if is_visible || viewer.may(Capability::Audit, None, "") {
        return v1::PdcaTask { environment, subject, note: task.note.clone(), ..hidden };
    }
    hidden
}

fn measurement_to_proto(measured: &Measurement) -> v1::PdcaMeasurement {
    let grade = |(name, fails): (&String, &bool)| (name.clone(), if *fails { "fail" } else { "warn" }.to_owned());
    v1::PdcaMeasurement {
        findings: Some(counts_to_proto(measured)),
        health: measured.health.iter().map(grade).collect(),
        metrics: measured.metrics.clone().into_iter().collect(),
    }
}

fn action_names(actions: &BTreeSet<Action>) -> Vec<String> {
    actions.iter().map(|action| action.word().to_owned()).collect()
}
