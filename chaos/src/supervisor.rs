//! What a service manager does: a node that ended by itself is started again, and that it ended is told.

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

const LOOK: Duration = Duration::from_millis(500);
/// A node that ends again within this time has not come back: it is not told once more, and is left alone for as long.
const COME_BACK: Duration = Duration::from_secs(5);

/// Deaths that the watch saw, shared with its task.
type Deaths = Arc<Mutex<Vec<String>>>;

/// The running watch.
pub(crate) struct Supervisor {
    deaths: Deaths,
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl Supervisor {
    pub(crate) fn start(stage: Arc<LocalCluster>, recorder: Recorder) -> Supervisor {
        let deaths = Deaths::default();
        let (stop, mut stopped) = oneshot::channel();
        let seen = deaths.clone();
        let task = tokio::spawn(async move {
            let mut started = HashMap::new();
            loop {
                tokio::select! {
                    _ = &mut stopped => return,
                    () = tokio::time::sleep(LOOK) => look(&stage, &recorder, &seen, &mut started).await,
                }
            }
        });
        Supervisor { deaths, stop, task }
    }

    /// Ends it; who had ended by itself.
    pub(crate) async fn stop(self) -> Vec<String> {
        // It may have ended with the runtime.
        let _ = self.stop.send(());
        let _ = self.task.await;
        std::mem::take(&mut *self.deaths.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// A node that a fault has at the moment is the fault's.
async fn look(stage: &LocalCluster, recorder: &Recorder, deaths: &Deaths, started: &mut HashMap<u64, Instant>) {
    for (id, node) in stage.nodes() {
        let Ok(mut node) = node.try_lock() else { continue };
        let came_back = started.get(&id).is_none_or(|started| started.elapsed() > COME_BACK);
        if !node.should_run || node.is_running() || !came_back {
            continue;
        }
        let at = recorder.now_ms() as f64 / 1e3;
        let told = format!("node {id} ended by itself at {at:.1} s: {}", node.log_tail(2).replace('\n', " / "));
        progress(&told);
        deaths.lock().unwrap_or_else(PoisonError::into_inner).push(told);
        // A fault that missed may have left its disk as it was.
        if let Some(disk) = node.disk.clone()
            && let Err(error) = cluster::mend(&mut node, &disk).await
        {
            progress(&format!("the disk of node {id}: {error}"));
        }
        started.insert(id, Instant::now());
        if let Err(error) = node.start() {
            progress(&format!("node {id} was not started again: {error}"));
        }
    }
}
