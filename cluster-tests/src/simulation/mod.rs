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

pub use scenario::{Line, Scenario, Told};
pub use steps::Without;
pub use trace::Trace;

/// One run.
#[derive(Clone, Copy, Debug)]
pub struct Order {
    /// What decides everything.
    pub seed: u64,
    /// Steps of the walk.
    pub steps: u64,
    /// Nodes at the start.
    pub nodes: u64,
    /// Kinds of steps that are left out.
    pub without: Without,
    /// Whether the walk also rotates database passwords and makes temporary users.
    pub outside: bool,
    /// Whether attempts are also held back until their retries are answered.
    pub late_attempts: bool,
}

/// What a run came to.
#[derive(Debug)]
pub struct Outcome {
    /// What happened, as a number: the same for the same run.
    pub trace: Trace,
    /// Broken promises; none of a good run.
    pub findings: Vec<String>,
    /// How often each thing was done.
    pub counts: std::collections::BTreeMap<&'static str, u64>,
    /// How long it took for the nodes.
    pub virtual_ms: u64,
    /// Steps that were walked: fewer than wanted where something was found on the way.
    pub walked: u64,
}

/// Runs one seed on this thread, which must be a new one, and in whose process [`chance_by_seed`](crate::chance_by_seed) stands.
///
/// # Errors
/// When what a run needs could not be laid out.
pub fn run(order: Order, verbose: bool) -> Result<Outcome, String> {
    in_a_world(order.seed, simulator::run(order, Trace::new(verbose)))
}

/// Plays a scenario, as [`run`]; what chance decides is decided by the seed.
///
/// # Errors
/// As [`run`].
pub fn play(scenario: &Scenario, seed: u64, verbose: bool) -> Result<Outcome, String> {
    in_a_world(seed, async {
        let mut walk =
            simulator::Walk::begin(scenario.nodes, cluster::FIRST_LEVEL, Without::default(), Trace::new(verbose)).await?;
        let played = scenario::play(&mut walk, scenario).await?;
        walk.end_well(played).await
    })
}

fn in_a_world(seed: u64, run: impl Future<Output = Result<Outcome, String>>) -> Result<Outcome, String> {
    rng::seed(seed);
    monotonic_clock::detach();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
    let runtime = runtime.map_err(|error| format!("start the runtime: {error}"))?;
    let outcome = runtime.block_on(async {
        storage::workers::simulate(disk::drive());
        run.await
    });
    // Whatever is left of nodes that lost their power waits for nothing any more.
    runtime.shutdown_background();
    outcome
}

/// Verdicts that are no praise, as text.
fn broken(verdicts: &[CheckResult]) -> Vec<String> {
    verdicts.iter().filter(|verdict| !verdict.holds()).map(ToString::to_string).collect()
}
