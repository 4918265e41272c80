//! Runs whole clusters on one thread in virtual time. A seed reproduces a run exactly ([`rng`]).
//!
//! # What is simulated
//!
//! Three nodes start through `node::boot`. The engine, openraft, gRPC and TLS between nodes, the Raft log, the audit log,
//! snapshots and cryptography are production code. Only the process boundary is simulated:
//!
//! | boundary | simulation |
//! |---|---|
//! | time | tokio's paused clock, which jumps to the next timer when all tasks are idle. Node clocks differ by up to ten minutes. The monotonic clock that libraries read advances only by being read |
//! | randomness | the process's `getrandom` is seeded; the simulator uses a second stream |
//! | disk | `MemoryDisk`. A power cut can occur during any write or sync, and loses some unsynced sectors and directory entries. It also injects failed syncs, a full or slow disk, bit flips in the log, and misdirected writes |
//! | network between nodes | byte streams that can be slow, cut in one direction, reset by a killed process, or silent after a power cut |
//! | threads | background work runs in steps (`storage::workers`), after a delay |
//! | clients | in-process calls to the same services, bypassing the client port |
//! | rotation targets | the fake `node_adapters::fake::FakeTarget`, which drops requests and responses, rejects calls and stops |
//! | sled | an in-memory map that is discarded when its node stops, so that every start rebuilds it. A randomized test in `storage/tests` compares it with sled |
//!
//! A killed or powered-off node loses its disk and network at that instant. Each seed runs in its own process, because libraries
//! keep process-wide counters.
//!
//! A step is a client request, an operator action (leadership transfer, snapshot, key rotation, node replacement, upgrade) or a
//! fault. `cluster-tests/src/simulation/steps.rs` lists the steps and their weights.
//!
//! # Invariants
//!
//! After every step:
//!
//! - All nodes have the same state and chain at each revision, and no running node goes backward.
//! - No response refers to a record that its node has not applied.
//! - No node forgets a term, leads twice in one term, or stays in a cluster whose feature level it does not support.
//! - A repeated acknowledged request gets the same response.
//! - Corruption in a durable part of the log is rejected.
//! - No node stops, fails to start or returns an internal error unless a disk fault was injected. Nothing panics.
//!
//! At the end, all faults are healed. All nodes must be up and accept a write within 30 s, and converge within 60 s. Then the
//! history is checked:
//!
//! - Each secret's operations are linearizable.
//! - Each request was applied once, and nothing acknowledged is lost or unreadable.
//! - No value was revealed without a record, and the whole audit log matches what clients saw.
//! - Each node saves a snapshot, which loads as the same state, row for row.
//!
//! With `--outside`, every rotation and lease must finish, by itself or after a retry of failed ones. Then each current password
//! must work, no older one may, and each dynamic user must have a lease.
//!
//! A run of 300 steps or more fails if it has no acknowledged change or no read.

mod clients;
mod cluster;
mod disk;
mod faults;
mod final_checks;
mod invariants;
mod late_attempts;
pub mod monotonic_clock;
mod network;
mod operators;
mod replacement;
pub mod rng;
mod rotation_workload;
mod scenario;
mod simulator;
mod snapshot_check;
mod steps;
mod trace;
mod upgrades;

use chaos_history::CheckResult;

pub use scenario::{ExpectedOutcome, Line, Scenario};
pub use steps::ExcludedSteps;
pub use trace::Trace;

/// The options of one random run.
#[derive(Clone, Copy, Debug)]
pub struct RunOptions {
    /// Determines every random choice of the run.
    pub seed: u64,
    /// The number of random steps.
    pub steps: u64,
    /// The initial number of nodes.
    pub nodes: u64,
    /// Kinds of steps to skip.
    pub excluded: ExcludedSteps,
    /// Also rotates database passwords and creates dynamic credentials (`--outside`).
    pub rotations: bool,
    /// Also delays some attempts until their retries have been answered (`--late-attempts`).
    pub late_attempts: bool,
}

/// The result of a run.
#[derive(Debug)]
pub struct RunResult {
    /// The hash of all events. Identical runs have the same hash.
    pub trace: Trace,
    /// Invariant violations. Empty if the run passed.
    pub violations: Vec<String>,
    /// The number of events of each kind.
    pub counts: std::collections::BTreeMap<&'static str, u64>,
    /// The simulated time that the run took.
    pub virtual_ms: u64,
    /// The number of steps taken. A run stops early at its first violation.
    pub steps_run: u64,
}

/// Runs one seed on the current thread. The thread must be new, and the program must invoke
/// [`seeded_getrandom`](crate::seeded_getrandom).
///
/// # Errors
/// When the simulation cannot be set up.
pub fn run(options: RunOptions, verbose: bool) -> Result<RunResult, String> {
    simulate(options.seed, simulator::run(options, Trace::new(verbose)))
}

/// Like [`run`], but follows a scenario. The seed determines whatever the scenario leaves open, such as latencies.
///
/// # Errors
/// As [`run`].
pub fn run_scenario(scenario: &Scenario, seed: u64, verbose: bool) -> Result<RunResult, String> {
    simulate(seed, async {
        let mut sim = simulator::Simulator::new(scenario.nodes, ExcludedSteps::default(), Trace::new(verbose)).await?;
        let lines_run = scenario::run(&mut sim, scenario).await?;
        sim.finish(lines_run).await
    })
}

fn simulate(seed: u64, run: impl Future<Output = Result<RunResult, String>>) -> Result<RunResult, String> {
    rng::seed(seed);
    monotonic_clock::detach();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
    let runtime = runtime.map_err(|error| format!("start the runtime: {error}"))?;
    let result = runtime.block_on(async {
        storage::workers::simulate(disk::scheduler());
        run.await
    });
    // Do not wait for the remaining tasks of nodes that lost power.
    runtime.shutdown_background();
    result
}

/// Formats the results of the checks that did not pass.
fn violations_of(results: &[CheckResult]) -> Vec<String> {
    results.iter().filter(|result| !result.holds()).map(ToString::to_string).collect()
}
