//! The workload: clients that read and write secrets, and record every response.

pub(crate) mod change;
mod key_space;
pub(crate) mod outcome;
mod rate_limit;
mod worker;

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use proto_client::Client;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::task::JoinSet;

pub(crate) use self::key_space::{KeySpace, Window};
use crate::{
    plan::WorkloadPlan,
    recorder::Recorder,
    workload::{rate_limit::RateLimiter, worker::Worker},
};

/// The client number of the checker's own requests. The workload's clients have lower numbers.
pub(crate) const CHECKER_CLIENT: u32 = 1_000;

/// The running clients.
pub(crate) struct Workload {
    stop: Arc<AtomicBool>,
    tasks: JoinSet<()>,
}

impl Workload {
    /// Starts the plan's clients. Half of them can fail over between nodes. The others use one node each, even while it is
    /// partitioned.
    pub(crate) fn start(client: &Client, plan: &WorkloadPlan, keys: &KeySpace, recorder: &Recorder, seed: u64) -> Workload {
        let stop = Arc::new(AtomicBool::new(false));
        let rate_limiter = Arc::new(RateLimiter::new(plan.rate));
        let single_node_clients = client.each_node();
        let mut tasks = JoinSet::new();
        for number in 0..plan.clients {
            let client = match number % 2 {
                0 => client.clone(),
                _ => single_node_clients[number as usize / 2 % single_node_clients.len()].1.clone(),
            };
            let worker = Worker {
                number,
                client: client.with_timeout(plan.timeout.0),
                keys: keys.clone(),
                recorder: recorder.clone(),
                rng: ChaCha8Rng::seed_from_u64(seed ^ u64::from(number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15)),
                value_bytes_max: plan.value_bytes_max,
                rate_limiter: rate_limiter.clone(),
                stop: stop.clone(),
                values_written: 0,
                known_versions: Default::default(),
                stream: None,
            };
            tasks.spawn(worker.run());
        }
        Workload { stop, tasks }
    }

    /// Stops the clients, and waits for their requests in flight.
    pub(crate) async fn stop(mut self) {
        self.stop.store(true, Ordering::Relaxed);
        while self.tasks.join_next().await.is_some() {}
    }
}
