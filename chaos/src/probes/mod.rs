//! Probes that observe each node from outside throughout the run, as a load balancer and a watching application would.
//!
//! - A node that says that it is ready answers requests ([`readiness`]).
//! - A watcher gets every change, or is told that its node is cut off ([`watch`]).

mod readiness;
mod watch;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use chaos_history::{ChangeLog, CheckResult};
use tokio::{sync::watch::Sender, task::JoinSet};

use self::{readiness::ReadinessProbe, watch::WatchProbe};
use crate::nemesis::FaultContext;

const PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// A local cluster must let the probes examine something. In an attached one, the token may lack a permission that they need.
fn declare(context: &FaultContext, invariant: &str, unit: &str) {
    match context.cluster {
        Some(_) => context.results.add(CheckResult::new(invariant, 0, unit)),
        None => context.results.declare_optional(invariant, unit),
    }
}

/// The running probes of all nodes.
pub(crate) struct Probes {
    is_done: Sender<bool>,
    tasks: JoinSet<()>,
}

impl Probes {
    /// `changes` is what the checker has read from the journal.
    pub(crate) fn start(context: &Arc<FaultContext>, changes: &Arc<Mutex<ChangeLog>>) -> Probes {
        let is_done = Sender::new(false);
        let mut tasks = JoinSet::new();
        for (address, client) in context.client.each_node() {
            let readiness = ReadinessProbe::new(context, &address, &client);
            let mut watch = WatchProbe::new(context, &client, changes);
            let mut is_done = is_done.subscribe();
            tasks.spawn(async move {
                tokio::select! {
                    () = readiness.run() => {}
                    () = watch.run(&readiness) => {}
                    _ = is_done.changed() => {}
                }
                watch.compare_with_journal(&readiness);
            });
        }
        Probes { is_done, tasks }
    }

    /// Stops the probes, after a last comparison of the watches with the journal.
    pub(crate) async fn stop(self) {
        self.is_done.send_replace(true);
        self.tasks.join_all().await;
    }
}
