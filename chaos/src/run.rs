//! One run: start the cluster and the workload, inject faults, heal, check, and report.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use chaos_history::{Operation, to_json_line};
use chaos_rig::evidence;
use proto_client::Client;

use crate::{
    areas::Areas,
    checks::{self, CheckInput},
    cluster::{
        LocalCluster,
        capabilities::{Capabilities, Requirement, cli_path},
        cpu::CpuWindow,
    },
    error::RunError,
    fault_kind::Skipped,
    final_state::{self, Journal},
    fork, logs,
    nemesis::{self, Assertion, Assertions, Cleanup, FaultContext, FaultEvent, Members},
    observations::{FinalState, Observations},
    options::RunOptions,
    plan::{FaultPlan, Plan, PlanDuration},
    profile, progress,
    recorder::{self, Recorder},
    report::{self, Report},
    shell,
    stop::StopSignal,
    supervisor::Supervisor,
    workload::{KeySpace, Workload},
};

const HISTORY: &str = "history.jsonl";
/// How long the workload runs before the first fault.
const WARM_UP: Duration = Duration::from_secs(2);
/// How long the workload runs after the last fault.
const COOL_DOWN: Duration = Duration::from_secs(3);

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
    for failures in failures {
        progress(&format!("left behind: {failures}"));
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
    let observations = execute(options, &faults, client, teardown.cluster.clone(), cleanup).await?;
    let results = run_checks(options, &faults, &skipped, &observations);
    let report = report::of_run(options, &faults, skipped, &observations, results);
    report::write(&options.out, &report, &observations.operations)?;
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
    let cluster = Arc::new(LocalCluster::new(&directory, &options.binary, &capabilities, &plan.settings));
    // From here on the cluster is torn down, even if its setup fails.
    *teardown_slot = Some(cluster.clone());
    cluster.set_up(plan.nodes, options.seed).await?;
    cluster.wait_until_ready().await?;
    for id in plan.nodes + 1..=plan.nodes + plan.standbys {
        nemesis::add_standby(&cluster, id, None).await?;
    }
    Ok(cluster)
}

async fn execute(
    options: &RunOptions,
    faults: &[FaultPlan],
    client: Client,
    cluster: Option<Arc<LocalCluster>>,
    cleanup: Arc<Cleanup>,
) -> Result<Observations, RunError> {
    let began = jiff::Timestamp::now();
    let (recorder, history) = recorder::start(&options.out.join(HISTORY))?;
    let keys = KeySpace::new(&options.environment, &format!("{}-{}", options.seed, began.as_second()), &options.plan.workload);
    // In an attached cluster, only the audit records from this point on belong to the run.
    let from_seq = match options.attach {
        Some(_) => client.audit().head(Default::default()).await.map_err(RunError::call("get the journal's head"))?.seq,
        None => 1,
    };
    let areas = start_areas(options, cluster.as_deref(), &client, &recorder).await?;
    let window = match &cluster {
        Some(cluster) => Some(CpuWindow::open(cluster.cpu().await)),
        None => None,
    };
    let workload = Workload::start(&client, &options.plan.workload, &keys, &recorder, options.seed);
    let context = Arc::new(context(options, &client, &keys, &recorder, cluster.as_ref(), &cleanup));
    let supervisor = cluster.clone().map(|cluster| Supervisor::start(cluster, recorder.clone(), context.stop.clone()));
    tokio::time::sleep(WARM_UP).await;
    progress(&format!("injecting faults for {}", PlanDuration(options.duration)));
    let fault_events = inject_faults(options, faults, &context).await;
    progress("healing");
    let healed = match &cluster {
        Some(cluster) => cluster.heal().await,
        None => Ok(()),
    };
    // Failures are retried and reported when the run ends.
    let _ = cleanup.run().await;
    let healed_at_ms = recorder.now_ms();
    let recovery = final_state::wait_for_recovery(&client, &keys, &recorder).await;
    tokio::time::sleep(COOL_DOWN).await;
    workload.stop().await;
    let cpu_usage = match (&cluster, window) {
        (Some(cluster), Some(window)) => Some(window.close(cluster.cpu().await)),
        _ => None,
    };
    let mut assertions = context.assertions();
    let forks = context.forks.lock().await.clone();
    if let Some(areas) = areas {
        progress("checking the feature areas");
        assertions.extend(areas.finish().await);
    }
    drop(context);
    progress("reading the final state");
    let final_state = match healed {
        Ok(()) => read_final_state(&client, &keys, &recorder, cluster.as_ref(), from_seq).await,
        Err(error) => Err(error),
    };
    let uncertain_responses = recorder.uncertain_responses();
    drop(recorder);
    let unexpected_exits = unexpected_exits(supervisor, cluster.as_deref()).await?;
    let operations = mark_lost_responses(options, &forks, history.finish().await?, &mut assertions)?;
    Ok(Observations {
        began,
        took_ms: u64::try_from(began.duration_until(jiff::Timestamp::now()).as_millis()).unwrap_or(0),
        operations,
        fault_events,
        unexpected_exits,
        assertions,
        uncertain_responses,
        cpu_usage,
        healed_at_ms,
        recovered_after_ms: recovery.ok().map(|after| u64::try_from(after.as_millis()).unwrap_or(u64::MAX)),
        final_state: final_state.map_err(|error| error.to_string()),
    })
}

/// Marks the responses that promotions lost as unknown, and rewrites the history file for `holdfast-chaos check`.
fn mark_lost_responses(
    options: &RunOptions,
    forks: &[fork::Fork],
    mut operations: Vec<Operation>,
    assertions: &mut Assertions,
) -> Result<Vec<Operation>, RunError> {
    if !forks.is_empty() {
        assertions.extend(
            forks.iter().map(|item| Assertion {
                invariant: fork::INVARIANT,
                violation: item.mark_lost_as_unknown(&mut operations).err(),
            }),
        );
        let path = options.out.join(HISTORY);
        let lines = operations.iter().map(|operation| to_json_line(operation) + "\n");
        std::fs::write(&path, lines.collect::<String>()).map_err(RunError::io("write", &path))?;
    }
    Ok(operations)
}

async fn start_areas(
    options: &RunOptions,
    cluster: Option<&LocalCluster>,
    client: &Client,
    recorder: &Recorder,
) -> Result<Option<Areas>, RunError> {
    match (options.plan.workload.areas, cluster) {
        (false, _) => Ok(None),
        (true, Some(cluster)) => Areas::start(cluster, client, &options.environment, recorder).await.map(Some),
        (true, None) => {
            progress("skipping the workloads of `areas`: they would leave users, a pipeline and a store in a running cluster");
            Ok(None)
        }
    }
}

fn context(
    options: &RunOptions,
    client: &Client,
    keys: &KeySpace,
    recorder: &Recorder,
    cluster: Option<&Arc<LocalCluster>>,
    cleanup: &Arc<Cleanup>,
) -> FaultContext {
    FaultContext {
        cluster: cluster.cloned(),
        client: client.clone(),
        recorder: recorder.clone(),
        secrets: keys.clone(),
        cleanup: cleanup.clone(),
        network_lock: Default::default(),
        members: Members { next_id: options.plan.nodes + options.plan.standbys + 1, extra: Vec::new() }.into(),
        environment_lock: Default::default(),
        assertions: Default::default(),
        forks: Default::default(),
        stop: StopSignal::default(),
    }
}

async fn unexpected_exits(supervisor: Option<Supervisor>, cluster: Option<&LocalCluster>) -> Result<Vec<String>, RunError> {
    let mut unexpected_exits = match supervisor {
        Some(supervisor) => supervisor.stop().await,
        None => Vec::new(),
    };
    if let Some(cluster) = cluster {
        unexpected_exits.extend(logs::panics(cluster.directory())?);
    }
    Ok(unexpected_exits)
}

async fn inject_faults(options: &RunOptions, faults: &[FaultPlan], context: &Arc<FaultContext>) -> Vec<FaultEvent> {
    let recorder = context.recorder.clone();
    let print_event = Arc::new(move |event: &FaultEvent| {
        let (word, what) = match event.injected {
            true => ("injected", format!("{}: {}", event.target, event.evidence)),
            false => ("missed", event.evidence.clone()),
        };
        let from = event.began_ms as f64 / 1e3;
        let to = event.ended_ms as f64 / 1e3;
        progress(&format!("{from:7.1} – {to:7.1} s  {word} {} {what} ({} responses)", event.kind.name(), recorder.answered()));
    });
    nemesis::run_schedule(
        context,
        faults,
        options.plan.concurrency,
        options.plan.rest.0,
        options.duration,
        options.seed,
        print_event,
    )
    .await
}

async fn read_final_state(
    client: &Client,
    keys: &KeySpace,
    recorder: &Recorder,
    cluster: Option<&Arc<LocalCluster>>,
    from_seq: u64,
) -> Result<FinalState, RunError> {
    if let Some(cluster) = cluster {
        cluster.wait_until_ready().await?;
    }
    let secrets = final_state::final_secrets(client, keys, recorder).await?;
    let nodes = node_clients(client, cluster).await?;
    let clients: Vec<Client> = nodes.iter().map(|(_, client)| client.clone()).collect();
    let replica_states = evidence::replica_states(&clients).await?;
    let mut journals: Vec<Journal> = Vec::new();
    for (node, client) in &nodes {
        let mut read = evidence::journal(client, from_seq).await?;
        let records_total = read.records.len();
        // The history is checked against the longest journal. For the others, verifying the hash chain is enough.
        if journals.iter().any(|other| other.read.first_seq <= read.first_seq) {
            read.records = Vec::new();
        }
        journals.push(Journal { node: *node, records_total, read });
    }
    let verified = match cluster {
        Some(cluster) => verify_with_cli(cluster).await,
        None => None,
    };
    Ok(FinalState { secrets, replica_states, journals, verified })
}

/// Verifies the journals with the CLI, whose implementation is independent of this program's checkers.
async fn verify_with_cli(cluster: &LocalCluster) -> Option<Result<String, String>> {
    let program = cli_path(&cluster.binary);
    if !program.exists() {
        return None;
    }
    let settings = format!("HOLDFAST_CONFIG={}", cluster.client_toml().display());
    // The configuration file may also list nodes that are not running.
    let nodes = match cluster.client_config(None).await {
        Ok(running) => format!("HOLDFAST_ADDR={}", running.endpoints.join(",")),
        Err(error) => return Some(Err(error.to_string())),
    };
    let arguments =
        [settings.as_ref(), nodes.as_ref(), program.as_os_str(), "audit".as_ref(), "verify".as_ref(), "--all-nodes".as_ref()];
    Some(shell::run("env", arguments).await.map_err(|error| error.to_string()))
}

async fn node_clients(client: &Client, cluster: Option<&Arc<LocalCluster>>) -> Result<Vec<(u64, Client)>, RunError> {
    if let Some(cluster) = cluster {
        let mut nodes = Vec::new();
        for (id, _) in cluster.nodes() {
            nodes.push((id, cluster.client(Some(id)).await?));
        }
        return Ok(nodes);
    }
    let mut nodes = Vec::new();
    for (_, client) in client.each_node() {
        let status = client.cluster().status(Default::default()).await.map_err(RunError::call("get a node's status"))?;
        nodes.push((status.node_id, client));
    }
    Ok(nodes)
}

fn run_checks(
    options: &RunOptions,
    faults: &[FaultPlan],
    skipped: &[Skipped],
    observations: &Observations,
) -> Vec<chaos_history::CheckResult> {
    progress(&format!("checking {} operations", observations.operations.len()));
    let input = CheckInput {
        operations: &observations.operations,
        final_state: observations.final_state.as_ref(),
        recovered_after_ms: observations.recovered_after_ms,
        unexpected_exits: &observations.unexpected_exits,
        assertions: &observations.assertions,
    };
    let mut results = checks::check_cluster(&input);
    results.extend(checks::check_coverage(options, faults, skipped, &observations.fault_events, &observations.operations));
    results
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
