//! The phases of a PDCA cycle. A caller and the leader's schedule go through the same rules.

use super::{tasks, to_event};
use crate::areas::posture::limits::{CYCLES_MAX, PLAN_VALID_MS, TASKS_MAX};
use crate::areas::posture::{Action, Cycle, CycleStep, Measurement, Phase, PostureEvent, Task, TaskState, cycle_path};
use crate::decide::{CommandReply, Context, DecideResult, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity, with_manual};
use crate::ids::{Accessor, PrincipalName, Revision, Stamp};
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Records one phase. `caller` is `None` for the leader's schedule.
pub(super) fn advance(state: &State, context: &Context, caller: Option<&PrincipalName>, step: &CycleStep) -> DecideResult {
    let record = Revision(state.revision.0 + 1);
    let now = context.stamp;
    let (id, phase) = match step {
        CycleStep::Plan { .. } => (record.0, Phase::Plan),
        CycleStep::Do { id, .. } => (*id, Phase::Do),
        CycleStep::Check { id, .. } => (*id, Phase::Check),
        CycleStep::Act { id } => (*id, Phase::Act),
    };
    let (mut cycle, effects) = match step {
        CycleStep::Plan { apply, allow, before, tasks, omitted_tasks } => {
            let apply = if caller.is_some() { *apply } else { check_due(state, now)? };
            let mut cycle = Cycle { omitted_tasks: *omitted_tasks, ..new_cycle(id, caller, apply, allow, before) };
            if tasks.len() > TASKS_MAX {
                return Err(Rejection::Limit(format!("a cycle has at most {TASKS_MAX} tasks")));
            }
            for (action, target) in tasks {
                let state = if is_allowed(state, &cycle, *action) { TaskState::Planned } else { TaskState::NotAllowed };
                cycle.tasks.push(Task { action: *action, target: target.clone(), state, note: String::new() });
            }
            (cycle, Vec::new())
        }
        CycleStep::Do { unused, .. } => start_tasks(state, ready_for(state, id, phase)?, unused, now),
        CycleStep::Check { after, .. } => (check(state, ready_for(state, id, phase)?, after), Vec::new()),
        CycleStep::Act { .. } => act(state, ready_for(state, id, phase)?),
    };
    cycle.phases.insert(phase, (record, now));
    let (replaces, reply) = match phase {
        Phase::Plan => (oldest_if_full(state), CommandReply::Written { version: id, expires: None }),
        _ => (None, CommandReply::Done),
    };
    let first = to_event(PostureEvent::PhaseRecorded { subject: cycle_path(id), cycle: Arc::new(cycle), replaces });
    Ok((std::iter::once(first).chain(effects).collect(), reply))
}

/// Checks that a scheduled cycle is due, so that a new leader does not start it twice. Returns whether it takes actions rather
/// than being a dry run.
fn check_due(state: &State, now: Stamp) -> Result<bool, Rejection> {
    let posture = &state.areas.posture;
    if posture.next_cycle_at(now) == Some(now) { Ok(posture.pdca().apply) } else { Err(Rejection::invalid("no cycle is due")) }
}

fn new_cycle(id: u64, caller: Option<&PrincipalName>, apply: bool, allow: &BTreeSet<Action>, before: &Measurement) -> Cycle {
    Cycle {
        id,
        started_by: caller.cloned(),
        is_dry_run: !apply,
        granted: allow.clone(),
        phases: BTreeMap::new(),
        before: before.clone(),
        after: None,
        tasks: Vec::new(),
        omitted_tasks: 0,
        kept: BTreeSet::new(),
        dropped: BTreeSet::new(),
        escalation: String::new(),
    }
}

fn oldest_if_full(state: &State) -> Option<u64> {
    let posture = &state.areas.posture;
    let scheduled = posture.last_scheduled_cycle().map(|cycle| cycle.id);
    posture.cycles().map(|cycle| cycle.id).find(|id| Some(*id) != scheduled).filter(|_| posture.cycles().len() >= CYCLES_MAX)
}

/// The cycle, if `phase` is its next one. The check phase can be repeated.
fn ready_for(state: &State, id: u64, phase: Phase) -> Result<Cycle, Rejection> {
    let cycle = state.areas.posture.cycle(id).ok_or_else(|| Rejection::missing(ObjectKind::PdcaCycle, id))?;
    match (cycle.phase(), phase) {
        (Phase::Plan, Phase::Do) | (Phase::Do | Phase::Check, Phase::Check) | (Phase::Check, Phase::Act) => {
            Ok(Cycle::clone(cycle))
        }
        (found, _) => Err(Rejection::Conflict {
            path: format!("PDCA cycle {id}"),
            found: format!("phase {}", found.word()),
            expected: format!("the phase before {}: the order is plan, do, check, act", phase.word()),
        }),
    }
}

fn is_allowed(state: &State, cycle: &Cycle, action: Action) -> bool {
    cycle.granted.contains(&action) || state.areas.posture.pdca().allows(action)
}

fn start_tasks(state: &State, mut cycle: Cycle, unused: &BTreeSet<Accessor>, now: Stamp) -> (Cycle, Vec<Event>) {
    let is_stale = now > cycle.time_of(Phase::Plan).plus_ms(PLAN_VALID_MS);
    let mut starter = tasks::Starter::new(state, &cycle, unused);
    let mut planned = std::mem::take(&mut cycle.tasks);
    for task in planned.iter_mut().filter(|task| task.state == TaskState::Planned) {
        (task.state, task.note) = if !is_allowed(state, &cycle, task.action) {
            (TaskState::NotAllowed, String::new())
        } else if cycle.is_dry_run {
            (TaskState::DryRun, String::new())
        } else if is_stale {
            (TaskState::Skipped, "the plan is more than an hour old".to_owned())
        } else {
            starter.start(task).map_or_else(|why| (TaskState::Skipped, why.to_owned()), |()| (TaskState::Pending, String::new()))
        };
    }
    (Cycle { tasks: planned, ..cycle }, starter.into_events())
}

fn check(state: &State, mut cycle: Cycle, after: &Measurement) -> Cycle {
    let started = cycle.time_of(Phase::Do);
    for task in cycle.tasks.iter_mut().filter(|task| matches!(task.state, TaskState::Pending | TaskState::Failed)) {
        (task.state, task.note) = state.task_result(task, started);
    }
    Cycle { after: Some(after.clone()), ..cycle }
}

fn act(state: &State, mut cycle: Cycle) -> (Cycle, Vec<Event>) {
    let actions_in = |wanted| cycle.tasks_in(wanted).map(|task| task.action).collect::<BTreeSet<_>>();
    let fixed = actions_in(TaskState::Fixed);
    let failed = actions_in(TaskState::Failed);
    // An action that an operator has disallowed meanwhile does not come back as a standing rule.
    let kept = fixed.difference(&failed).copied().filter(|action| is_allowed(state, &cycle, *action)).collect();
    let dropped = failed.into_iter().filter(|action| state.areas.posture.pdca().standing.contains_key(action)).collect();
    cycle.kept = kept;
    cycle.dropped = dropped;
    let mut events = Vec::new();
    let id = cycle.id;
    for task in cycle.tasks.iter_mut().filter(|task| task.state == TaskState::Failed) {
        if let Some(undone) = tasks::undo(state, id, task) {
            task.state = TaskState::Undone;
            events.push(undone);
        }
    }
    if let Some((severity, text)) = escalation(&cycle) {
        let message =
            with_manual(&format!("PDCA cycle {id}: {text}. See `holdfast remediation get {id}`"), "operate/pdca.md#escalation");
        events.extend(alert(state, AlertKind::Pdca, severity, &format!("cycle {id}"), message));
        cycle.escalation = text;
    }
    (cycle, events)
}

/// The severity and text of the alert for what needs an operator's attention, if anything. A manual dry run has none, because its
/// caller has seen the result.
fn escalation(cycle: &Cycle) -> Option<(Severity, String)> {
    let after = cycle.after.as_ref().filter(|_| !cycle.is_dry_run || cycle.started_by.is_none())?;
    let count = |state| cycle.tasks_in(state).count() as u64;
    let counts = [
        (count(TaskState::Failed) + count(TaskState::Undone), "failed tasks"),
        (count(TaskState::Pending), "tasks without a result"),
        (count(TaskState::NotAllowed) + count(TaskState::DryRun), "tasks that were not allowed to run"),
        (after.critical, "critical findings"),
    ];
    let mut parts: Vec<_> =
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{what}: {count}")).collect();
    let failing: Vec<&str> = after.health.iter().filter(|(_, fails)| **fails).map(|(name, _)| name.as_str()).collect();
    if !failing.is_empty() {
        parts.push(format!("failing health indicators: {}", failing.join(", ")));
    }
    let severity = if failing.is_empty() { Severity::Warning } else { Severity::Critical };
    (!parts.is_empty()).then(|| (severity, parts.join("; ")))
}
