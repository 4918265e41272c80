//! Prepares the command of each phase, for callers and for the schedule alike.

use crate::posture::counts::Counts;
use crate::posture::findings::{self, Scope, Survey, Usage};
use crate::posture::service::PostureContext;
use crate::posture::viewer::Viewer;
use node_core::engine::View;
use node_domain::State;
use node_domain::areas::posture::limits::TASKS_MAX;
use node_domain::areas::posture::{Action, Cycle, CycleStep, Measurement, Phase, Target, TaskState};
use node_domain::ids::Accessor;
use node_services::health::Grade;
use node_services::request::Reply;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

pub(super) async fn plan(shared: &PostureContext, view: Arc<View>, apply: bool, allow: BTreeSet<Action>) -> Reply<CycleStep> {
    let (before, mut survey) = measure(shared, view.clone()).await?;
    survey.sort();
    let mut secrets = HashSet::new();
    let mut tasks: Vec<_> = survey.findings.into_iter().filter_map(|finding| finding.task).collect();
    // Sort allowed tasks first, so that they survive the two cuts below: one task per secret, and `TASKS_MAX` in total.
    tasks.sort_by_key(|(action, _)| !allow.contains(action) && !view.state.areas().posture.pdca().allows(*action));
    tasks.retain(|(_, target)| if let Target::Secret { secret, .. } = target { secrets.insert(*secret) } else { true });
    let omitted_tasks = tasks.len().saturating_sub(TASKS_MAX) as u64;
    tasks.truncate(TASKS_MAX);
    Ok(CycleStep::Plan { apply, allow, before, tasks, omitted_tasks })
}

/// Searches the audit log again for the planned tokens, which may have been used since the plan.
pub(super) async fn execute(shared: &PostureContext, view: Arc<View>, id: u64) -> Reply<CycleStep> {
    let cycle = view.state.areas().posture.cycle(id).filter(|cycle| !cycle.is_dry_run);
    let planned = cycle.iter().flat_map(|cycle| cycle.tasks_in(TaskState::Planned));
    let tokens: Vec<Accessor> =
        planned.filter_map(|task| if let Target::Token { accessor, .. } = task.target { Some(accessor) } else { None }).collect();
    let engine = shared.services().engine.clone();
    let now = shared.now(&view.state);
    // After a clock jump every token looks idle, and a revocation cannot be undone.
    let viewer = Viewer::cluster(shared, view, now.min(shared.services().authn.clock.retention_time().as_stamp()));
    let unused = shared.scan(move || {
        let usage = Usage::new(&engine, &viewer, None);
        tokens.into_iter().filter(|token| usage.is_in_use(token) == Ok(false)).collect()
    });
    Ok(CycleStep::Do { id, unused: unused.await? })
}

/// Requests a snapshot from this node if the recorded do phase needs one.
pub(super) fn after_do(shared: &PostureContext, state: &State, id: u64) {
    let Some(cycle) = state.areas().posture.cycle(id) else { return };
    let started = cycle.time_of(Phase::Do);
    let mut snapshots = cycle.tasks_in(TaskState::Pending).filter(|task| task.action == Action::SaveSnapshot);
    if snapshots.any(|task| state.task_result(task, started).0 == TaskState::Pending) {
        shared.snapshot_wanted.notify_one();
    }
}

/// Whether a task of the cycle has no result yet.
pub(super) fn is_waiting(state: &State, cycle: &Cycle) -> bool {
    let started = cycle.time_of(Phase::Do);
    cycle.tasks_in(TaskState::Pending).any(|task| state.task_result(task, started).0 == TaskState::Pending)
}

pub(super) async fn check(shared: &PostureContext, view: Arc<View>, id: u64) -> Reply<CycleStep> {
    Ok(CycleStep::Check { id, after: measure(shared, view).await?.0 })
}

async fn measure(shared: &PostureContext, view: Arc<View>) -> Reply<(Measurement, Survey)> {
    let open_alerts = view.state.guard().outbox.alerts().filter(|alert| alert.acknowledged.is_none()).count() as u64;
    let tokens = view.state.token_count() as u64;
    let now = shared.now(&view.state);
    let viewer = Viewer::cluster(shared, view, now);
    let survey = findings::survey(shared, viewer.clone(), Scope::everything()).await?;
    let counts = shared.scan(move || Counts::compute(&viewer, None)).await?;
    let mut measured = survey.measurement();
    let metrics = [
        ("secrets", counts.secrets),
        ("secrets_expiring", counts.expiring),
        ("secrets_overdue", counts.overdue),
        ("rotations_pending", counts.pending_rotations),
        ("rotations_failing", counts.failing_rotations),
        ("tokens", tokens),
        ("open_alerts", open_alerts),
    ];
    measured.metrics.extend(metrics.map(|(name, value)| (name.to_owned(), value)));
    if let Some(health) = shared.parts.get().and_then(|parts| parts.health.upgrade()) {
        measured.health.extend(health.report().await.problems().map(|(name, grade)| (name.to_owned(), grade == Grade::Fail)));
    }
    Ok((measured, survey))
}
