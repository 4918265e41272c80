//! The phases of a run on a cluster that is up: the workload with its faults, healing, and the final checks.

use std::{
    sync::{Arc, PoisonError},
    time::Duration,
};

use tokio::{sync::watch, task::JoinSet};

use crate::{
    areas::Areas,
    checker::{Checker, FaultLog, final_checks},
    cluster::cpu::{CpuUsage, CpuWindow},
    error::RunError,
    minimum_work::CompletedWork,
    nemesis::{self, FaultContext, FaultEvent},
    options::RunOptions,
    plan::{FaultPlan, PlanDuration},
    probes::Probes,
    progress,
    proxy::ProxyWorkload,
    statistics::Statistics,
    supervisor::Supervisor,
    workload::Workload,
};

/// How long the workload runs before the first fault.
const WARM_UP: Duration = Duration::from_secs(2);
/// How long the workload runs after the last fault.
const COOL_DOWN: Duration = Duration::from_secs(3);

/// What the report needs besides the results of the invariants.
pub(crate) struct Observations {
    pub(crate) began: jiff::Timestamp,
    pub(crate) fault_events: Vec<FaultEvent>,
    pub(crate) statistics: Statistics,
    pub(crate) work: CompletedWork,
    /// `None` for an attached cluster.
    pub(crate) cpu_usage: Option<CpuUsage>,
    pub(crate) healed_at_ms: u64,
    pub(crate) final_check_ms: u64,
}

/// Runs the plan, and adds what it finds to `context.results`. After a violation or a failure of the harness, the remaining checks
/// are skipped: they could take minutes, and would mostly report consequences.
pub(crate) async fn execute(
    options: &RunOptions,
    faults: &[FaultPlan],
    context: &Arc<FaultContext>,
) -> Result<Observations, RunError> {
    let FaultContext { cluster, client, recorder, secrets, results, stop, .. } = &**context;
    let began = jiff::Timestamp::now();
    let fault_log = FaultLog::default();
    let mut checker = Checker::new(options, context, &fault_log).await?;
    if cluster.is_none() {
        final_checks::require_write_access(context).await?;
    }
    let areas = start_areas(options, context).await?;
    let proxy = start_proxy(options, context).await?;
    checker.proxy_log = proxy.as_ref().map(|proxy| proxy.log.clone());
    let probes = Probes::start(context, &checker.changes);
    let workload_stopped = watch::Sender::new(false);
    // A `JoinSet` cancels the task if the run is interrupted.
    let mut checking = JoinSet::new();
    checking.spawn(checker.run(workload_stopped.subscribe()));
    let cpu_window = cpu_time(context).await.map(CpuWindow::open);
    let workload = Workload::start(client, &options.plan.workload, secrets, recorder, options.seed);
    let supervisor = cluster.clone().map(|cluster| Supervisor::start(cluster, recorder.clone(), results.clone(), stop.clone()));
    tokio::time::sleep(WARM_UP).await;

    let fault_events = inject_faults(options, faults, context, fault_log).await;
    heal(context).await;
    let healed_at_ms = recorder.now_ms();
    if should_continue(context) {
        final_checks::check_recovery(context).await;
        tokio::time::sleep(COOL_DOWN).await;
    }
    workload.stop().await;
    if let Some(proxy) = proxy {
        results.add(proxy.stop().await);
    }
    workload_stopped.send_replace(true);
    let stopped_at_ms = recorder.now_ms();
    let cpu_usage = cpu_window.zip(cpu_time(context).await).map(|(window, cpu_time)| window.close(cpu_time));

    let mut checker = checking.join_all().await.pop().expect("the checker's task was spawned");
    check_final_state(context, areas, &mut checker).await;
    probes.stop().await;
    if let Some(supervisor) = supervisor {
        supervisor.stop().await;
    }
    checker.scan_logs()?;
    checker.store_unchecked().unwrap_or_else(|error| stop.harness_failure(&error));
    let statistics = std::mem::take(&mut checker.statistics);
    let final_check_ms = recorder.now_ms() - stopped_at_ms;
    Ok(Observations { began, fault_events, statistics, work: checker.work, cpu_usage, healed_at_ms, final_check_ms })
}

fn should_continue(context: &FaultContext) -> bool {
    !context.results.has_violation() && context.stop.first_harness_failure().is_none()
}

async fn cpu_time(context: &FaultContext) -> Option<Duration> {
    Some(context.cluster.as_ref()?.cpu().await)
}

async fn start_areas(options: &RunOptions, context: &FaultContext) -> Result<Option<Areas>, RunError> {
    match &context.cluster {
        _ if !options.plan.workload.areas => Ok(None),
        Some(cluster) => Areas::start(cluster, context).await.map(Some),
        None => {
            progress("skipping the workloads of `areas`: they would leave users, a pipeline and a store in a running cluster");
            Ok(None)
        }
    }
}

async fn start_proxy(options: &RunOptions, context: &FaultContext) -> Result<Option<ProxyWorkload>, RunError> {
    match &context.cluster {
        _ if options.plan.workload.proxy_callers == 0 => Ok(None),
        Some(cluster) => ProxyWorkload::start(&cluster.host(), &options.plan.workload, context).await.map(Some),
        None => {
            progress("skipping `proxy_callers`: the nodes of a running cluster may not reach this machine");
            Ok(None)
        }
    }
}

async fn inject_faults(
    options: &RunOptions,
    faults: &[FaultPlan],
    context: &Arc<FaultContext>,
    log: FaultLog,
) -> Vec<FaultEvent> {
    progress(&format!("injecting faults for {}", PlanDuration(options.duration)));
    let recorder = context.recorder.clone();
    let observer = Arc::new(move |event: &FaultEvent| {
        progress(&format!("{event} ({} responses)", recorder.answered()));
        log.lock().unwrap_or_else(PoisonError::into_inner).push(event.clone());
    });
    let plan = &options.plan;
    nemesis::run_schedule(context, faults, plan.concurrency, plan.rest.0, options.duration, options.seed, observer).await
}

/// This also runs after a violation, because healing shows whether a disk of the harness was the cause.
async fn heal(context: &FaultContext) {
    progress("healing");
    if let Some(cluster) = &context.cluster
        && let Err(error) = cluster.heal().await
    {
        context.stop.harness_failure(&error);
    }
    // What fails here is tried once more when the run ends.
    let failures = context.cleanup.run().await;
    if !failures.is_empty() {
        context.stop.harness_failure(&RunError::harness("Restore the cluster as described, and run again.")(failures.join("; ")));
    }
}

async fn check_final_state(context: &FaultContext, areas: Option<Areas>, checker: &mut Checker) {
    if let Some(areas) = areas.filter(|_| should_continue(context)) {
        progress("checking the feature areas");
        areas.finish().await;
    }
    if should_continue(context) {
        progress("checking the final state");
        checker.finish().await;
    }
    if should_continue(context) {
        nemesis::check_snapshots(context).await;
    }
}
