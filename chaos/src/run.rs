//! One run from set-up to teardown: starts or attaches to the cluster, executes the plan, and writes the report.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use proto_client::Client;

use crate::{
    checker::coverage,
    cluster::{
        LocalCluster,
        capabilities::{Capabilities, Requirement},
    },
    error::RunError,
    execution,
    fault_kind::Skipped,
    nemesis::{self, Cleanup, FaultContext, Members},
    options::RunOptions,
    plan::{FaultPlan, Plan},
    profile, progress,
    recorder::Recorder,
    report::{self, Report},
    results::Results,
    stop::StopSignal,
    workload::KeySpace,
};

/// What must be undone on every exit path, however far the run got.
#[derive(Default)]
struct Teardown {
    /// The cluster that this run started.
    cluster: Option<Arc<LocalCluster>>,
    /// Undoes faults in an attached cluster.
    cleanup: Option<Arc<Cleanup>>,
}

/// Runs a plan, and writes the report to the output directory. Whatever happens, a local cluster is torn down and the faults in
/// an attached cluster are undone. Anything that cannot be undone is printed.
pub(crate) async fn run(options: &RunOptions, stopped: impl Future<Output = ()>) -> Result<Report, RunError> {
    std::fs::create_dir_all(&options.out).map_err(RunError::io("create", &options.out))?;
    let mut teardown = Teardown::default();
    let outcome = tokio::select! {
        outcome = run_and_report(options, &mut teardown) => outcome,
        () = stopped => Err(RunError::Interrupted),
    };
    let mut failures = Vec::new();
    // A local cluster is about to be torn down, so its faults need not be undone.
    if let (Some(cleanup), None) = (teardown.cleanup, &teardown.cluster) {
        failures.extend(wait_for_sole_ownership(cleanup).await.run().await);
    }
    if let Some(cluster) = teardown.cluster {
        let keep = options.keep || should_keep_files(&outcome);
        if keep {
            progress(&format!("the disks and logs of the nodes stay in {}", cluster.directory().display()));
        }
        failures.extend(wait_for_sole_ownership(cluster).await.tear_down(keep).await);
    }
    for failure in failures {
        progress(&format!("left behind: {failure}"));
    }
    outcome
}

/// Disks and logs are kept for debugging, unless the run passed or was interrupted.
fn should_keep_files(outcome: &Result<Report, RunError>) -> bool {
    match outcome {
        Ok(report) => !report.passed,
        Err(RunError::Interrupted) => false,
        Err(_) => true,
    }
}

/// Waits until cancelled tasks have dropped their references.
async fn wait_for_sole_ownership<T>(mut shared: Arc<T>) -> T {
    loop {
        match Arc::try_unwrap(shared) {
            Ok(value) => return value,
            Err(still_shared) => shared = still_shared,
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn run_and_report(options: &RunOptions, teardown: &mut Teardown) -> Result<Report, RunError> {
    let capabilities = match &options.attach {
        Some(_) => Capabilities::of_attached_cluster(options.hooks.stop.is_some() && options.hooks.start.is_some()),
        None => Capabilities::of_this_machine().with_server(&options.binary).await,
    };
    let (faults, skipped) = partition_faults(&options.plan, &capabilities);
    for Skipped { kind, reason } in &skipped {
        progress(&format!("skipping {}: {reason}", kind.name()));
    }
    if faults.is_empty() {
        return Err(RunError::invalid(format!("plan {}", options.name), "none of its faults is supported here"));
    }
    let client = match &options.attach {
        Some(path) => Client::connect(profile::read(path)?).await.map_err(RunError::cluster("connect to the cluster"))?,
        None => {
            let cluster = start_cluster(options, &capabilities, &mut teardown.cluster).await?;
            cluster.client(None).await?
        }
    };
    let cleanup = Arc::new(Cleanup::new(&client, &options.environment, &options.hooks));
    teardown.cleanup = Some(cleanup.clone());
    let context = Arc::new(context(options, client, teardown.cluster.clone(), cleanup));
    let observations = execution::execute(options, &faults, &context).await?;
    // A run that was stopped has done less than its plan, and the reason for the stop is what matters.
    if !context.stop.is_set() {
        context.results.add(coverage::enough_requests(options, &observations.work, &observations.fault_events));
        context.results.add(coverage::every_fault_injected(options, &faults, &skipped, &observations.fault_events));
    }
    let report = report::of_run(options, &faults, skipped, &observations, &context);
    report::write(&options.out, &report, &observations.statistics)?;
    Ok(report)
}

/// Splits the plan's faults into the supported and the skipped ones.
fn partition_faults(plan: &Plan, capabilities: &Capabilities) -> (Vec<FaultPlan>, Vec<Skipped>) {
    let mut faults = Vec::new();
    let mut skipped = Vec::new();
    for fault in &plan.fault {
        match fault.kind.unmet_reason(capabilities) {
            None => faults.push(fault.clone()),
            Some(reason) => skipped.push(Skipped { kind: fault.kind, reason }),
        }
    }
    (faults, skipped)
}

async fn start_cluster(
    options: &RunOptions,
    capabilities: &Capabilities,
    teardown_slot: &mut Option<Arc<LocalCluster>>,
) -> Result<Arc<LocalCluster>, RunError> {
    let directory = options.out.join("cluster");
    std::fs::create_dir(&directory).map_err(RunError::io("create (is there a run in this directory already?)", &directory))?;
    let directory = directory.canonicalize().map_err(RunError::io("find", &directory))?;
    // Set up only what the plan's faults need. For example, without disk faults the nodes use plain directories.
    let is_needed =
        |requirement: Requirement| options.plan.fault.iter().any(|fault| fault.kind.requirements().contains(&requirement));
    let mut capabilities = capabilities.clone();
    for requirement in [Requirement::Network, Requirement::Disks, Requirement::Throttle] {
        if !is_needed(requirement) {
            capabilities = capabilities.without(requirement, "the plan has no fault that needs it");
        }
    }
    progress(&format!("starting {} nodes in {}", options.plan.nodes, directory.display()));
    let plan = &options.plan;
    let requests_max = options.duration.as_secs().saturating_mul(plan.workload.rate.into());
    let cluster = Arc::new(LocalCluster::new(&directory, &options.binary, &capabilities, &plan.settings, requests_max));
    // From here on the cluster is torn down, even if its setup fails.
    *teardown_slot = Some(cluster.clone());
    cluster.set_up(plan.nodes, options.seed).await?;
    cluster.wait_until_ready().await?;
    for id in plan.nodes + 1..=plan.nodes + plan.standbys {
        nemesis::add_standby(&cluster, id, None).await?;
    }
    Ok(cluster)
}

fn context(options: &RunOptions, client: Client, cluster: Option<Arc<LocalCluster>>, cleanup: Arc<Cleanup>) -> FaultContext {
    let recorder = Recorder::new();
    let stop = StopSignal::default();
    let run_name = format!("{}-{}", options.seed, jiff::Timestamp::now().as_second());
    FaultContext {
        cluster,
        client,
        secrets: KeySpace::new(&options.environment, &run_name, &options.plan.workload),
        cleanup,
        network_lock: Default::default(),
        members: Members { next_id: options.plan.nodes + options.plan.standbys + 1, extra: Vec::new() }.into(),
        environment_lock: Default::default(),
        results: Results::new(&recorder, &stop),
        forks: Default::default(),
        recorder,
        stop,
    }
}

/// The path given by `--holdfastd`, or else the server in this program's directory.
pub(crate) fn server_binary(named: Option<&Path>) -> Result<PathBuf, RunError> {
    let own = std::env::current_exe().map_err(RunError::io("find", Path::new("this program")))?;
    let path = named.map_or_else(|| own.with_file_name("holdfastd"), Path::to_owned);
    let reason = "build it beside this program (cargo build --workspace --bins), or name it with --holdfastd";
    path.canonicalize().map_err(|_| RunError::invalid(format!("server {}", path.display()), reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_are_kept_after_an_error_but_not_after_an_interrupt() {
        assert!(should_keep_files(&Err(RunError::invalid("node 2", "it does not respond"))));
        assert!(!should_keep_files(&Err(RunError::Interrupted)));
    }
}
