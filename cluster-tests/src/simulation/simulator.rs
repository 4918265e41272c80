//! The simulator's main loop. Each step sends a random request or injects a random fault, and then checks the invariants.

use super::clients::{ATTEMPTS_PER_REQUEST, Clients};
use super::cluster::{Cluster, NodeExit};
use super::operators::OperatorAction;
use super::replacement::Replacement;
use super::rotation_workload::RotationWorkload;
use super::steps::Step;
use super::{ExcludedSteps, RunOptions, RunResult, Trace, final_checks, rng};
use chaos_history::{Call, Expect};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;

const CONCURRENT_CALLS_MAX: usize = 10;
/// Clients use this many secrets at a time, and move to a new set after `STEPS_PER_KEY_SET` steps. That keeps each history short
/// enough to check. The total stays small, because a starting node encrypts every secret.
const ACTIVE_KEYS: u64 = 12;
const STEPS_PER_KEY_SET: u64 = 2_000;
/// How often an operator tries to unseal the environment before leaving that to the final checks.
const UNSEAL_ATTEMPTS: u32 = 40;
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(30);
/// The name of the count of nodes that refused to start from a corrupt log.
pub(super) const CORRUPT_LOG_REFUSED: &str = "damaged log refused";
/// Part of the error with which a node rejects a corrupt log.
const CORRUPT_LOG_MESSAGE: &str = "is damaged at offset";
/// A run of at least this many steps fails if it acknowledged no change or read no value, because it checked nothing.
const PROGRESS_REQUIRED_FROM_STEPS: u64 = 300;

/// The state of a run in progress.
pub(super) struct Simulator {
    pub(super) cluster: Cluster,
    pub(super) clients: Clients,
    pub(super) trace: Trace,
    pub(super) started_at: Instant,
    /// Calls in flight. Each may return the name of a count to increment.
    pub(super) calls: JoinSet<Option<&'static str>>,
    /// The number of operations of the history that are already in the trace.
    operations_traced: usize,
    values_written: u64,
    /// Each call gets a new client id.
    last_client_id: u32,
    pub(super) counts: BTreeMap<&'static str, u64>,
    pub(super) violations: Vec<String>,
    excluded: ExcludedSteps,
    /// The leader according to each running node, at the last check.
    pub(super) leaders: BTreeMap<u64, Option<u64>>,
    /// Nodes that restart at the next step, like a machine whose power returns or a process under a supervisor.
    pub(super) restart_queue: Vec<u64>,
    /// The node replacement in progress, if any.
    pub(super) replacement: Option<Replacement>,
}

/// Creates a cluster, takes the random steps, heals all faults and runs the final checks.
pub(super) async fn run(options: RunOptions, trace: Trace) -> Result<RunResult, String> {
    let mut sim = Simulator::new(options.nodes, options.excluded, trace).await?;
    let rotations = if options.rotations { Some(RotationWorkload::set_up(&mut sim).await?) } else { None };
    let mut steps_run = 0;
    for step in 0..options.steps {
        sim.step(step).await?;
        if let Some(rotations) = &rotations {
            rotations.step(&mut sim).await;
        }
        if options.late_attempts {
            sim.maybe_delay_attempt();
        }
        steps_run = step + 1;
        if !sim.violations.is_empty() {
            break;
        }
    }
    while let Some(result) = sim.calls.join_next().await {
        sim.record_call_result(result);
    }
    if let Some(rotations) = rotations.filter(|_| sim.violations.is_empty()) {
        rotations.check(&mut sim).await?;
    }
    sim.finish(steps_run).await
}

impl Simulator {
    /// Starts `nodes` nodes, and waits until they form a cluster.
    pub(super) async fn new(nodes: u64, excluded: ExcludedSteps, trace: Trace) -> Result<Simulator, String> {
        let started_at = Instant::now();
        let cluster = Cluster::new(nodes)?;
        let clients = Clients::new(cluster.endpoints.clone(), cluster.token.clone(), started_at);
        let mut sim = Simulator {
            cluster,
            clients,
            trace,
            started_at,
            calls: JoinSet::new(),
            operations_traced: 0,
            values_written: 0,
            last_client_id: final_checks::CHECKER_CLIENT_ID,
            counts: BTreeMap::new(),
            violations: Vec::new(),
            excluded,
            leaders: BTreeMap::new(),
            restart_queue: Vec::new(),
            replacement: None,
        };
        sim.bootstrap().await?;
        Ok(sim)
    }

    /// Ends the run. Unless there is a violation already, heals all faults and runs the final checks.
    pub(super) async fn finish(mut self, steps_run: u64) -> Result<RunResult, String> {
        self.observe().await;
        let final_violations = if self.violations.is_empty() { final_checks::run(&mut self).await? } else { Vec::new() };
        // A node may have exited during the final checks.
        self.observe().await;
        let mut violations = self.violations;
        violations.extend(final_violations);
        let history = self.clients.history();
        let changes = history.iter().filter(|operation| operation.changed_version().is_some()).count() as u64;
        let values =
            history.iter().filter(|operation| matches!(operation.outcome, chaos_history::Outcome::Found { .. })).count() as u64;
        self.counts.extend([("acknowledged changes", changes), ("values read", values)]);
        if steps_run >= PROGRESS_REQUIRED_FROM_STEPS && changes.min(values) == 0 {
            violations.push(format!(
                "{steps_run} steps with {changes} acknowledged changes and {values} values read are too few to check anything"
            ));
        }
        self.counts.insert("operations", history.len() as u64);
        self.counts.insert("answered", history.iter().filter(|operation| operation.is_answered()).count() as u64);
        let virtual_ms = u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX);
        Ok(RunResult { trace: self.trace, violations, counts: self.counts, virtual_ms, steps_run })
    }

    pub(super) fn now_ms(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    pub(super) fn violations(&self) -> &[String] {
        &self.violations
    }

    pub(super) fn log(&mut self, event: impl std::fmt::Display) {
        let now = self.now_ms();
        self.trace.line(now, event);
    }

    /// Starts all nodes, and waits until there is a cluster.
    async fn bootstrap(&mut self) -> Result<(), String> {
        for id in self.cluster.ids() {
            self.cluster.start(id, self.started_at)?;
        }
        let deadline = Instant::now() + BOOTSTRAP_TIMEOUT;
        while self.cluster.up().iter().filter(|(_, node)| node.is_ready()).count() < self.cluster.ids().len() {
            if Instant::now() > deadline {
                return Err("the nodes did not form a cluster in time".to_owned());
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
            self.poll_nodes().await;
        }
        self.log("the cluster has formed");
        Ok(())
    }

    async fn step(&mut self, number: u64) -> Result<(), String> {
        for id in std::mem::take(&mut self.restart_queue) {
            self.start(id)?;
        }
        let step = Step::random();
        if !self.excluded.contains(step) {
            self.apply(step, number).await?;
        }
        // Advance time only a little, so that the effects of steps overlap.
        if rng::percent_chance(60) {
            tokio::time::sleep(Duration::from_millis(rng::in_range(1..=6))).await;
        } else {
            tokio::task::yield_now().await;
        }
        while let Some(result) = self.calls.try_join_next() {
            self.record_call_result(result);
        }
        self.observe().await;
        if !self.excluded.contains(Step::ElectionFault) {
            self.inject_fault_on_leader_change();
        }
        Ok(())
    }

    fn record_call_result(&mut self, result: Result<Option<&'static str>, JoinError>) {
        match result {
            Ok(None) => {}
            Ok(Some(count_name)) => *self.counts.entry(count_name).or_default() += 1,
            Err(error) => self.violations.push(format!("a client task panicked or was cancelled: {error}")),
        }
    }

    async fn apply(&mut self, step: Step, number: u64) -> Result<(), String> {
        let is_applied = match step {
            Step::Request => self.spawn_request(number / STEPS_PER_KEY_SET),
            Step::RepeatRequest => self.spawn_repeated_request(),
            Step::Wait => {
                tokio::time::sleep(Duration::from_millis(rng::in_range(1..=300))).await;
                true
            }
            Step::Start => self.start_random_node()?,
            Step::Stop => self.stop_random_node().await,
            Step::Kill | Step::CutPower | Step::CutPowerToAll | Step::ElectionFault => self.crash(step),
            Step::Isolate | Step::CutOneWay | Step::SlowNetwork | Step::Heal => self.change_network(step),
            Step::SlowDisk | Step::FailSyncs | Step::FullDisk => self.inject_disk_fault(step),
            Step::BitRot | Step::MisdirectedWrite => self.corrupt_random_log(step)?,
            Step::ClockSkew => self.skew_clock(),
            // Counted later, when the power cut actually happens.
            Step::CutPowerDuringWrite => {
                self.crash(step);
                false
            }
            Step::TransferLeadership => self.spawn_operator_action(step, OperatorAction::TransferLeadership(0)),
            Step::Snapshot => self.spawn_operator_action(step, OperatorAction::Snapshot),
            Step::RotateKey => self.spawn_operator_action(step, OperatorAction::RotateKey),
            Step::SealEnvironment => self.seal_temporarily(),
            Step::Replace => self.replace_random_node()?,
            Step::ChangeBuild => self.change_random_build().await,
        };
        if is_applied {
            *self.counts.entry(step.name()).or_default() += 1;
        }
        Ok(())
    }

    /// Processes node starts and exits, checks the invariants, and adds completed operations to the trace.
    pub(super) async fn observe(&mut self) {
        self.poll_nodes().await;
        self.finish_replacement().await;
        let up = self.cluster.up();
        self.clients.with_invariants(|invariants| {
            invariants.check(&up, |id| self.cluster.feature_level(id));
            self.violations.extend_from_slice(invariants.violations());
        });
        for (node, error) in self.clients.take_internal_errors() {
            // Internal errors are expected after a disk fault.
            if !self.cluster.may_fail(node) {
                self.violations.push(format!("node {node} returned an internal error: {error}"));
            }
        }
        let new_operations = self.clients.history_from(self.operations_traced);
        self.operations_traced += new_operations.len();
        for operation in new_operations {
            self.log(operation);
        }
    }

    pub(super) async fn poll_nodes(&mut self) {
        for (id, outcome) in self.cluster.poll_starts().await {
            match outcome {
                Ok(()) if self.cluster.has_corrupt_log(id) => {
                    self.violations.push(format!("node {id} started although a durable part of its log is corrupt"));
                }
                Ok(()) => self.log(format!("node {id} is up")),
                Err(reason) => {
                    let reason = self.cluster.strip_temp_dir(&reason);
                    self.log(format!("node {id} did not start: {reason}"));
                    if self.cluster.has_corrupt_log(id) && reason.contains(CORRUPT_LOG_MESSAGE) {
                        self.cluster.restore_log(id);
                        *self.counts.entry(CORRUPT_LOG_REFUSED).or_default() += 1;
                    } else if !self.upgrade_if_too_old(id, &reason) && !self.cluster.may_fail(id) {
                        self.violations.push(format!("node {id} did not start: {reason}"));
                    }
                }
            }
        }
        self.check_exits();
    }

    /// Reports a violation for each node that exited unexpectedly.
    fn check_exits(&mut self) {
        for NodeExit { node, reason, is_expected, lost_power } in self.cluster.reap_exited() {
            if lost_power {
                *self.counts.entry(Step::CutPowerDuringWrite.name()).or_default() += 1;
            }
            let reason = self.cluster.strip_temp_dir(&reason);
            self.log(format!("node {node} exited: {reason}"));
            if !self.upgrade_if_too_old(node, &reason) && !is_expected {
                self.violations.push(format!("node {node} exited unexpectedly: {reason}"));
            }
        }
    }

    /// Sends a random request for a key under `sim/<key_set>/`. The run moves to a new set every `STEPS_PER_KEY_SET` steps.
    fn spawn_request(&mut self, key_set: u64) -> bool {
        if self.calls.len() >= CONCURRENT_CALLS_MAX {
            return false;
        }
        let nodes = self.cluster.ids();
        let (Some(node), key) = (rng::choose(&nodes), format!("sim/{key_set:04}/k{}", rng::in_range(0..=ACTIVE_KEYS - 1))) else {
            return false;
        };
        let call = match rng::in_range(1..=100) {
            1..=25 => self.new_put(Expect::Anything),
            26..=45 => {
                let newest = self.clients.newest_version(&key);
                self.new_put(Expect::Version(newest))
            }
            46..=50 => self.new_put(Expect::Absent),
            51..=56 => Call::Delete,
            57..=62 => Call::List,
            _ => Call::Get,
        };
        let clients = self.clients.clone();
        let client = self.next_client_id();
        let attempts = rng::in_range(ATTEMPTS_PER_REQUEST);
        self.calls.spawn(async move {
            clients.execute(client, key, call, node, attempts).await;
            None
        });
        true
    }

    fn spawn_repeated_request(&mut self) -> bool {
        let Some(node) = rng::choose(&self.cluster.ids()) else { return false };
        let clients = self.clients.clone();
        self.calls.spawn(async move {
            clients.repeat_random_change(node).await;
            None
        });
        true
    }

    pub(super) fn next_client_id(&mut self) -> u32 {
        self.last_client_id += 1;
        self.last_client_id
    }

    pub(super) fn new_put(&mut self, expect: Expect) -> Call {
        self.values_written += 1;
        Call::Put { value: format!("w{}", self.values_written), expect }
    }

    fn start_random_node(&mut self) -> Result<bool, String> {
        let Some(id) = rng::choose(&self.cluster.down()) else { return Ok(false) };
        self.start(id).map(|()| true)
    }

    pub(super) fn start(&mut self, id: u64) -> Result<(), String> {
        self.log(format!("node {id} starts"));
        self.clients.with_invariants(|invariants| invariants.record_start(id));
        self.cluster.start(id, self.started_at)
    }

    /// Always returns false, because the step is counted only when the call succeeds.
    fn spawn_operator_action(&mut self, step: Step, action: OperatorAction) -> bool {
        // Only the leader can transfer leadership, so use a node that is reported to be the leader.
        let leader = self.leaders.values().copied().flatten().next().filter(|_| action == OperatorAction::TransferLeadership(0));
        let Some(id) = leader.or_else(|| rng::choose(&self.cluster.ids())) else { return false };
        self.log(format!("{} at node {id}", step.name()));
        let clients = self.clients.clone();
        self.calls.spawn(async move { clients.perform(id, action).await.then_some(step.name()) });
        false
    }

    /// Seals the environment, so that client requests fail, and later unseals it. The unseal is attempted even if the seal seemed
    /// to fail.
    fn seal_temporarily(&mut self) -> bool {
        let nodes = self.cluster.ids();
        let Some(id) = rng::choose(&nodes) else { return false };
        self.log(format!("the environment is sealed at node {id}"));
        let clients = self.clients.clone();
        self.calls.spawn(async move {
            let sealed = clients.perform(id, OperatorAction::Seal).await.then_some(Step::SealEnvironment.name());
            for _ in 0..UNSEAL_ATTEMPTS {
                tokio::time::sleep(Duration::from_millis(rng::in_range(50..=500))).await;
                let Some(id) = rng::choose(&clients.nodes()) else { continue };
                if clients.perform(id, OperatorAction::Unseal).await {
                    break;
                }
            }
            sealed
        });
        false
    }
}
