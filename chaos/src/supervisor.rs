//! Restarts nodes that exit unexpectedly, as a service manager would, and records each exit.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use tokio::{sync::oneshot, task::JoinHandle};

use crate::{
    cluster::{self, LocalCluster},
    progress,
    recorder::Recorder,
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The minimum time between two restarts of one node, which also limits how often a crash loop is reported.
const RESTART_BACKOFF: Duration = Duration::from_secs(5);

/// One message per exit, shared with the background task.
type UnexpectedExits = Arc<Mutex<Vec<String>>>;

pub(crate) struct Supervisor {
    unexpected_exits: UnexpectedExits,
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl Supervisor {
    pub(crate) fn start(cluster: Arc<LocalCluster>, recorder: Recorder) -> Supervisor {
        let unexpected_exits = UnexpectedExits::default();
        let (stop, mut stopped) = oneshot::channel();
        let shared_exits = unexpected_exits.clone();
        let task = tokio::spawn(async move {
            let mut started = HashMap::new();
            loop {
                tokio::select! {
                    _ = &mut stopped => return,
                    () = tokio::time::sleep(POLL_INTERVAL) => restart_exited_nodes(&cluster, &recorder, &shared_exits, &mut started).await,
                }
            }
        });
        Supervisor { unexpected_exits, stop, task }
    }

    /// Stops the supervisor, and returns a message for each unexpected exit.
    pub(crate) async fn stop(self) -> Vec<String> {
        // The task may already have stopped with the runtime.
        let _ = self.stop.send(());
        let _ = self.task.await;
        std::mem::take(&mut *self.unexpected_exits.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Skips locked nodes, because the fault that holds a node is responsible for it.
async fn restart_exited_nodes(
    cluster: &LocalCluster,
    recorder: &Recorder,
    unexpected_exits: &UnexpectedExits,
    started: &mut HashMap<u64, Instant>,
) {
    for (id, node) in cluster.nodes() {
        let Ok(mut node) = node.try_lock() else { continue };
        let backoff_elapsed = started.get(&id).is_none_or(|started| started.elapsed() > RESTART_BACKOFF);
        if !node.should_run || node.is_running() || !backoff_elapsed {
            continue;
        }
        let seconds = recorder.now_ms() as f64 / 1e3;
        let message = format!("node {id} exited unexpectedly at {seconds:.1} s: {}", node.log_tail(2).replace('\n', " / "));
        progress(&message);
        unexpected_exits.lock().unwrap_or_else(PoisonError::into_inner).push(message);
        // A fault that failed halfway may not have healed the disk.
        if let Some(disk) = node.disk.clone()
            && let Err(error) = cluster::heal_disk(&mut node, &disk).await
        {
            progress(&format!("the disk of node {id}: {error}"));
        }
        started.insert(id, Instant::now());
        if let Err(error) = node.start() {
            progress(&format!("node {id} could not be restarted: {error}"));
        }
    }
}
