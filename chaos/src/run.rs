//! One run: set the stage, let clients work, strike, heal, judge, report.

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
    checks::{self, Seen},
    cluster::{
        LocalCluster,
        capabilities::{Capabilities, Requirement, cli_path},
        cpu::Window,
    },
    error::RunError,
    fault_kind::Skipped,
    final_state::{self, Journal},
    fork, logs,
    nemesis::{self, Assertion, Cleanup, FaultContext, FaultEvent, Members},
    observations::{FinalState, Observations},
    options::RunOptions,
    plan::{FaultPlan, Plan, Span},
    profile, progress,
    recorder::{self, Recorder},
    report::{self, Report},
    shell,
    supervisor::Supervisor,
    workload::{Keys, Workload},
};

const HISTORY: &str = "history.jsonl";
/// Clients work so long before the first fault, …
const WARM_UP: Duration = Duration::from_secs(2);
/// … and after the last.
const COOL_DOWN: Duration = Duration::from_secs(3);

/// What is to be undone on every way out, as far as the run came.
#[derive(Default)]
struct Undo {
    /// Our own cluster.
    stage: Option<Arc<LocalCluster>>,
    /// What faults owe a cluster that is not ours.
    cleanup: Option<Arc<Cleanup>>,
}

/// Runs a plan; the report, which is also in the order's directory. Nothing of ours is left in the system, and nothing of somebody
/// else's is left stopped or sealed, whatever happened; what cannot be undone is told.
pub(crate) async fn run(options: &RunOptions, stopped: impl Future<Output = ()>) -> Result<Report, RunError> {
    std::fs::create_dir_all(&options.out).map_err(RunError::io("make", &options.out))?;
    let mut undo = Undo::default();
    let outcome = tokio::select! {
        outcome = on_stage(options, &mut undo) => outcome,
        () = stopped => Err(RunError::Interrupted),
    };
    let mut left = Vec::new();
    // A cluster of our own goes as it is.
    if let (Some(cleanup), None) = (undo.cleanup, &undo.stage) {
        left.extend(let_go(cleanup).await.settle().await);
    }
    if let Some(stage) = undo.stage {
        let keep = options.keep || keeps(&outcome);
        if keep {
            progress(&format!("the disks and logs of the nodes stay in {}", stage.directory().display()));
        }
        left.extend(let_go(stage).await.tear_down(keep).await);
    }
    for left in left {
        progress(&format!("left behind: {left}"));
    }
    outcome
}

/// Whether disks and logs are worth a look: after everything but a pass, and a run that somebody gave up.
fn keeps(outcome: &Result<Report, RunError>) -> bool {
    match outcome {
        Ok(report) => !report.passed,
        Err(RunError::Interrupted) => false,
        Err(_) => true,
    }
}

/// Waits until tasks that were given up have let go of it, one after the other.
async fn let_go<T>(mut shared: Arc<T>) -> T {
    loop {
        match Arc::try_unwrap(shared) {
            Ok(alone) => return alone,
            Err(still) => shared = still,
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn on_stage(options: &RunOptions, undo: &mut Undo) -> Result<Report, RunError> {
    let capabilities = match &options.attach {
        Some(_) => Capabilities::of_a_running_cluster(options.hooks.stop.is_some() && options.hooks.start.is_some()),
        None => Capabilities::of_this_machine().with_server(&options.binary).await,
    };
    let (faults, skipped) = choose(&options.plan, &capabilities);
    for Skipped { kind, why } in &skipped {
        progress(&format!("skipping {}: {why}", kind.name()));
    }
    if faults.is_empty() {
        return Err(RunError::invalid(format!("plan {}", options.name), "none of its faults can strike here"));
    }
    let client = match &options.attach {
        Some(path) => Client::connect(profile::read(path)?).await.map_err(RunError::cluster("connect to the cluster"))?,
        None => {
            let stage = start_stage(options, &capabilities, &mut undo.stage).await?;
            stage.client(None).await?
        }
    };
    let cleanup = Arc::new(Cleanup::new(&client, &options.environment, &options.hooks));
    undo.cleanup = Some(cleanup.clone());
    let observations = play(options, &faults, client, undo.stage.clone(), cleanup).await?;
    let verdicts = judge(options, &faults, &skipped, &observations);
    let report = report::of_run(options, &faults, skipped, &observations, verdicts);
    report::write(&options.out, &report, &observations.operations)?;
    Ok(report)
}

/// The faults that can strike here, and those that cannot.
fn choose(plan: &Plan, capabilities: &Capabilities) -> (Vec<FaultPlan>, Vec<Skipped>) {
    let mut faults = Vec::new();
    let mut skipped = Vec::new();
    for fault in &plan.fault {
        match fault.kind.lack(capabilities) {
            None => faults.push(fault.clone()),
            Some(why) => skipped.push(Skipped { kind: fault.kind, why }),
        }
    }
    (faults, skipped)
}

async fn start_stage(
    options: &RunOptions,
    capabilities: &Capabilities,
    set: &mut Option<Arc<LocalCluster>>,
) -> Result<Arc<LocalCluster>, RunError> {
    let directory = options.out.join("cluster");
    std::fs::create_dir(&directory).map_err(RunError::io("make (is there a run in this directory already?)", &directory))?;
    let directory = directory.canonicalize().map_err(RunError::io("find", &directory))?;
    // A disk that nothing of the plan touches is a plain directory.
    let touches = |need: Requirement| options.plan.fault.iter().any(|fault| fault.kind.needs().contains(&need));
    let mut capabilities = capabilities.clone();
    for need in [Requirement::Network, Requirement::Disks, Requirement::Throttle] {
        if !touches(need) {
            capabilities = capabilities.without(need, "the plan has no fault that needs it");
        }
    }
    progress(&format!("starting {} nodes in {}", options.plan.nodes, directory.display()));
    let plan = &options.plan;
    let stage = Arc::new(LocalCluster::empty(&directory, &options.binary, &capabilities, &plan.settings));
    // From here on it is taken down, however far it came.
    *set = Some(stage.clone());
    stage.set_up(plan.nodes, options.seed).await?;
    stage.wait_until_ready().await?;
    for id in plan.nodes + 1..=plan.nodes + plan.standbys {
        nemesis::add_standby(&stage, id, None).await?;
    }
    Ok(stage)
}

async fn play(
    options: &RunOptions,
    faults: &[FaultPlan],
    client: Client,
    stage: Option<Arc<LocalCluster>>,
    cleanup: Arc<Cleanup>,
) -> Result<Observations, RunError> {
    let began = jiff::Timestamp::now();
    let (recorder, kept) = recorder::start(&options.out.join(HISTORY))?;
    let keys = Keys::new(&options.environment, &format!("{}-{}", options.seed, began.as_second()), &options.plan.workload);
    // Where the journal of somebody else's cluster stands before we add to it.
    let from_seq = match options.attach {
        Some(_) => client.audit().head(Default::default()).await.map_err(RunError::call("ask for the journal's head"))?.seq,
        None => 1,
    };
    let areas = start_areas(options, stage.as_deref(), &client, &recorder).await?;
    let window = match &stage {
        Some(stage) => Some(Window::open(stage.cpu().await)),
        None => None,
    };
    let workload = Workload::start(&client, &options.plan.workload, &keys, &recorder, options.seed);
    let watch = stage.clone().map(|stage| Supervisor::start(stage, recorder.clone()));
    tokio::time::sleep(WARM_UP).await;
    let context = Arc::new(context(options, &client, &keys, &recorder, stage.as_ref(), &cleanup));
    progress(&format!("striking for {}", Span(options.lasts)));
    let strikes = strike(options, faults, &context).await;
    progress("healing");
    let healed = match &stage {
        Some(stage) => stage.heal().await,
        None => Ok(()),
    };
    // What is still cleanup after this is told when the run ends.
    let _ = cleanup.settle().await;
    let healed_at_ms = recorder.now_ms();
    let alive = final_state::liveness(&client, &keys, &recorder).await;
    tokio::time::sleep(COOL_DOWN).await;
    workload.stop().await;
    let busy = match (&stage, window) {
        (Some(stage), Some(window)) => Some(window.close(stage.cpu().await)),
        _ => None,
    };
    let mut assertions = context.assertions();
    let forks = context.forks.lock().await.clone();
    if let Some(areas) = areas {
        progress("checking the feature areas");
        assertions.extend(areas.finish().await);
    }
    drop(context);
    progress("reading everything back");
    let end = match healed {
        Ok(()) => read_back(&client, &keys, &recorder, stage.as_ref(), from_seq).await,
        Err(error) => Err(error),
    };
    let doubted = recorder.doubted();
    drop(recorder);
    let deaths = deaths(watch, stage.as_deref()).await?;
    let operations = excuse_losses(options, &forks, kept.all().await?, &mut assertions)?;
    Ok(Observations {
        began,
        took_ms: u64::try_from(began.duration_until(jiff::Timestamp::now()).as_millis()).unwrap_or(0),
        operations,
        strikes,
        deaths,
        assertions,
        doubted,
        busy,
        healed_at_ms,
        alive_after_ms: alive.ok().map(|after| u64::try_from(after.as_millis()).unwrap_or(u64::MAX)),
        end: end.map_err(|error| error.to_string()),
    })
}

/// Marks what promotions lost, also in the file that `check` reads.
fn excuse_losses(
    options: &RunOptions,
    forks: &[fork::Fork],
    mut operations: Vec<Operation>,
    assertions: &mut Vec<Assertion>,
) -> Result<Vec<Operation>, RunError> {
    if !forks.is_empty() {
        assertions.extend(
            forks.iter().map(|one| Assertion { invariant: fork::INVARIANT, violation: one.excuse(&mut operations).err() }),
        );
        let path = options.out.join(HISTORY);
        let lines = operations.iter().map(|operation| to_json_line(operation) + "\n");
        std::fs::write(&path, lines.collect::<String>()).map_err(RunError::io("write", &path))?;
    }
    Ok(operations)
}

async fn start_areas(
    options: &RunOptions,
    stage: Option<&LocalCluster>,
    client: &Client,
    recorder: &Recorder,
) -> Result<Option<Areas>, RunError> {
    match (options.plan.workload.areas, stage) {
        (false, _) => Ok(None),
        (true, Some(stage)) => Areas::start(stage, client, &options.environment, recorder).await.map(Some),
        (true, None) => {
            progress("skipping the workloads of `areas`: they would leave users, a pipeline and a store in a running cluster");
            Ok(None)
        }
    }
}

/// What faults have at hand.
fn context(
    options: &RunOptions,
    client: &Client,
    keys: &Keys,
    recorder: &Recorder,
    stage: Option<&Arc<LocalCluster>>,
    cleanup: &Arc<Cleanup>,
) -> FaultContext {
    FaultContext {
        stage: stage.cloned(),
        client: client.clone(),
        recorder: recorder.clone(),
        secrets: keys.clone(),
        cleanup: cleanup.clone(),
        network: Default::default(),
        members: Members { next_id: options.plan.nodes + options.plan.standbys + 1, extra: Vec::new() }.into(),
        keys: Default::default(),
        assertions: Default::default(),
        forks: Default::default(),
    }
}

async fn deaths(watch: Option<Supervisor>, stage: Option<&LocalCluster>) -> Result<Vec<String>, RunError> {
    let mut deaths = match watch {
        Some(watch) => watch.stop().await,
        None => Vec::new(),
    };
    if let Some(stage) = stage {
        deaths.extend(logs::panics(stage.directory())?);
    }
    Ok(deaths)
}

async fn strike(options: &RunOptions, faults: &[FaultPlan], context: &Arc<FaultContext>) -> Vec<FaultEvent> {
    let recorder = context.recorder.clone();
    let told = Arc::new(move |strike: &FaultEvent| {
        let (word, what) = match strike.fired {
            true => ("struck", format!("{}: {}", strike.target, strike.evidence)),
            false => ("missed", strike.evidence.clone()),
        };
        let from = strike.began_ms as f64 / 1e3;
        let to = strike.ended_ms as f64 / 1e3;
        progress(&format!("{from:7.1} – {to:7.1} s  {word} {} {what} ({} answers)", strike.kind.name(), recorder.answered()));
    });
    nemesis::run_schedule(context, faults, options.plan.hands, options.plan.rest.0, options.lasts, options.seed, told).await
}

async fn read_back(
    client: &Client,
    keys: &Keys,
    recorder: &Recorder,
    stage: Option<&Arc<LocalCluster>>,
    from_seq: u64,
) -> Result<FinalState, RunError> {
    if let Some(stage) = stage {
        stage.wait_until_ready().await?;
    }
    let secrets = final_state::final_secrets(client, keys, recorder).await?;
    let nodes = nodes_of(client, stage).await?;
    let clients: Vec<Client> = nodes.iter().map(|(_, client)| client.clone()).collect();
    let replica_states = evidence::replica_states(&clients).await?;
    let mut journals: Vec<Journal> = Vec::new();
    for (node, client) in &nodes {
        let mut read = evidence::journal(client, from_seq).await?;
        let records_total = read.records.len();
        // One whole journal is held against the history; of the others the chain is enough.
        if journals.iter().any(|other| other.read.first_seq <= read.first_seq) {
            read.records = Vec::new();
        }
        journals.push(Journal { node: *node, records_total, read });
    }
    let verified = match stage {
        Some(stage) => verify_by_command(stage).await,
        None => None,
    };
    Ok(FinalState { secrets, replica_states, journals, verified })
}

/// The command line's own verifier, from outside: another program than the one that judges here.
async fn verify_by_command(stage: &LocalCluster) -> Option<Result<String, String>> {
    let program = cli_path(&stage.binary);
    if !program.exists() {
        return None;
    }
    let settings = format!("HOLDFAST_CONFIG={}", stage.client_toml().display());
    // The settings also name the spare nodes, which do not run.
    let nodes = match stage.settings(None).await {
        Ok(running) => format!("HOLDFAST_ADDR={}", running.endpoints.join(",")),
        Err(error) => return Some(Err(error.to_string())),
    };
    let words =
        [settings.as_ref(), nodes.as_ref(), program.as_os_str(), "audit".as_ref(), "verify".as_ref(), "--all-nodes".as_ref()];
    Some(shell::run("env", words).await.map_err(|error| error.to_string()))
}

async fn nodes_of(client: &Client, stage: Option<&Arc<LocalCluster>>) -> Result<Vec<(u64, Client)>, RunError> {
    if let Some(stage) = stage {
        let mut nodes = Vec::new();
        for (id, _) in stage.nodes() {
            nodes.push((id, stage.client(Some(id)).await?));
        }
        return Ok(nodes);
    }
    let mut nodes = Vec::new();
    for (_, client) in client.each_node() {
        let status = client.cluster().status(Default::default()).await.map_err(RunError::call("ask a node where it stands"))?;
        nodes.push((status.node_id, client));
    }
    Ok(nodes)
}

fn judge(
    options: &RunOptions,
    faults: &[FaultPlan],
    skipped: &[Skipped],
    observations: &Observations,
) -> Vec<chaos_history::CheckResult> {
    progress(&format!("judging {} operations", observations.operations.len()));
    let seen = Seen {
        operations: &observations.operations,
        end: observations.end.as_ref(),
        alive_after_ms: observations.alive_after_ms,
        deaths: &observations.deaths,
        assertions: &observations.assertions,
    };
    let mut verdicts = checks::of_the_cluster(&seen);
    verdicts.extend(checks::of_the_run(options, faults, skipped, &observations.strikes, &observations.operations));
    verdicts
}

/// The server beside this program, unless the command line names another.
pub(crate) fn server_binary(named: Option<&Path>) -> Result<PathBuf, RunError> {
    let own = std::env::current_exe().map_err(RunError::io("find", Path::new("this program")))?;
    let path = named.map_or_else(|| own.with_file_name("holdfastd"), Path::to_owned);
    let why = "build it beside this program (cargo build --workspace --bins), or name it with --holdfastd";
    path.canonicalize().map_err(|_| RunError::invalid(format!("server {}", path.display()), why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_came_to_no_result_leaves_its_logs_and_one_that_was_given_up_does_not() {
        assert!(keeps(&Err(RunError::invalid("node 2", "it does not answer"))));
        assert!(!keeps(&Err(RunError::Interrupted)));
    }
}
