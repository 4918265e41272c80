//! Restarts nodes that exit unexpectedly, as a service manager would, and records each exit.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use chaos_history::CheckResult;
use tokio::{sync::oneshot, task::JoinHandle};

use crate::{
    cluster::{LocalCluster, host, node::Node},
    error::RunError,
    logs, progress,
    recorder::Recorder,
    results::Results,
    stop::StopSignal,
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The minimum time between two restarts of one node, which also limits how often a crash loop is reported.
const RESTART_BACKOFF: Duration = Duration::from_secs(5);

pub(crate) struct Supervisor {
    shutdown: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl Supervisor {
    /// An unexpected exit is a violation. After a harness failure, it restarts no more nodes.
    pub(crate) fn start(cluster: Arc<LocalCluster>, recorder: Recorder, results: Results, stop: StopSignal) -> Supervisor {
        let (shutdown, mut shutdown_requested) = oneshot::channel();
        let mut watcher = NodeWatcher { cluster, recorder, results, stop, restarted_at: HashMap::new() };
        let task = tokio::spawn(async move {
            while watcher.stop.first_harness_failure().is_none() {
                tokio::select! {
                    _ = &mut shutdown_requested => break,
                    () = tokio::time::sleep(POLL_INTERVAL) => {}
                }
                if let Err(error) = watcher.restart_exited_nodes() {
                    watcher.stop.harness_failure(&error);
                }
            }
        });
        Supervisor { shutdown, task }
    }

    pub(crate) async fn stop(self) {
        // The task has already returned if the harness failed.
        let _ = self.shutdown.send(());
        self.task.await.expect("the supervisor's task neither panics nor is aborted");
    }
}

/// The state of the supervisor's task.
struct NodeWatcher {
    cluster: Arc<LocalCluster>,
    recorder: Recorder,
    stop: StopSignal,
    restarted_at: HashMap<u64, Instant>,
    results: Results,
}

impl NodeWatcher {
    /// Skips locked nodes, because the fault that holds a node is responsible for it.
    fn restart_exited_nodes(&mut self) -> Result<(), RunError> {
        host::require_free_space(self.cluster.directory())?;
        for (id, node) in self.cluster.nodes() {
            let Ok(mut node) = node.try_lock() else { continue };
            let backoff_elapsed = self.restarted_at.get(&id).is_none_or(|at| at.elapsed() > RESTART_BACKOFF);
            if node.should_run && !node.is_leaving && !node.is_running() && backoff_elapsed {
                self.restart(&mut node)?;
            }
        }
        Ok(())
    }

    fn restart(&mut self, node: &mut Node) -> Result<(), RunError> {
        node.rule_out_harness_failure()?;
        let id = node.spec.id;
        let seconds = self.recorder.now_ms() as f64 / 1e3;
        let message = format!("node {id} exited unexpectedly at {seconds:.1} s: {}", node.describe_exit());
        progress(&message);
        self.results.add_excusable(CheckResult::new(logs::NO_CRASH, 0, logs::UNIT).with_violations([message]));
        self.restarted_at.retain(|_, at| at.elapsed() <= RESTART_BACKOFF);
        self.restarted_at.insert(id, Instant::now());
        node.start()
    }
}
