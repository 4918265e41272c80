//! Background tasks of the built-in services. Most of them work only while this node leads.

pub mod alerts;
pub mod change_watcher;
pub mod health_alerts;
pub(crate) mod leases;
mod rewrap;
mod seal_sync;
pub mod snapshots;

use crate::outgoing::Outgoing;
use crate::rotation::{Heartbeat, Rotator, age_metric, daily_summary};
use crate::{pki, transit};
use alerts::AlertManager;
use futures::future::BoxFuture;
use leases::LeaseRevoker;
use node_core::clock::Clock;
use node_core::config::HttpConfig;
use node_core::config::{Config, KeysConfig};
use node_core::engine::Engine;
use node_core::seal::Rotation;
use raft::Replica;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// The dependencies of the lease, rotation, transit, PKI and alert tasks.
pub struct AreaTasks {
    pub engine: Arc<Engine>,
    pub replica: Replica,
    pub clock: Arc<dyn Clock>,
    pub outgoing: Outgoing,
    pub http: HttpConfig,
    pub heartbeat: Arc<Heartbeat>,
}

impl AreaTasks {
    /// Spawns the tasks, which run until `stop`. The archive task is in `node-core`, with the files that it moves.
    pub fn start(self, tasks: &mut JoinSet<Result<(), String>>, stop: &CancellationToken) {
        let AreaTasks { engine, replica, clock, outgoing, http, heartbeat } = self;
        spawn_until(stop, tasks, LeaseRevoker::new(engine.clone(), replica.clone(), clock.clone(), outgoing.clone()).run());
        spawn_until(stop, tasks, daily_summary::run(engine.clone(), replica.clone(), clock.clone()));
        spawn_until(stop, tasks, age_metric::run(engine.clone()));
        spawn_until(stop, tasks, Rotator::new(engine.clone(), replica.clone(), clock.clone(), outgoing.clone(), heartbeat).run());
        spawn_until(stop, tasks, transit::tasks::run(engine.clone(), replica.clone(), clock.clone()));
        spawn_until(stop, tasks, pki::tasks::run(engine.clone(), replica.clone(), clock.clone()));
        // The alert manager handles `stop` itself.
        let alert_task = AlertManager::new(engine, outgoing, http, replica, clock).run(stop.clone());
        tasks.spawn(async move {
            alert_task.await;
            Ok(())
        });
    }
}

/// The dependencies of the key management tasks.
#[derive(Clone)]
pub struct KeyTaskContext {
    pub engine: Arc<Engine>,
    pub replica: Replica,
    pub rotation: Arc<Rotation>,
    pub config: KeysConfig,
    /// The node's data directory.
    pub data: PathBuf,
}

impl KeyTaskContext {
    pub fn new(engine: &Arc<Engine>, replica: &Replica, rotation: &Arc<Rotation>, config: &Config) -> KeyTaskContext {
        KeyTaskContext {
            engine: engine.clone(),
            replica: replica.clone(),
            rotation: rotation.clone(),
            config: config.keys,
            data: config.node.data.clone(),
        }
    }
}

/// Spawns the key management tasks, which run until `stop`.
pub fn start_key_tasks(ctx: KeyTaskContext, tasks: &mut JoinSet<Result<(), String>>, stop: &CancellationToken) {
    spawn_until(stop, tasks, ctx.rotation.clone().follow_kms_keys());
    let sync_task = seal_sync::run(ctx.clone());
    let rewrap_task = rewrap::run(ctx);
    spawn_until(stop, tasks, sync_task);
    spawn_until(stop, tasks, rewrap_task);
}

/// Spawns `work`, and cancels it at `stop`.
pub fn spawn_until(
    stop: &CancellationToken,
    tasks: &mut JoinSet<Result<(), String>>,
    work: impl Future<Output = ()> + Send + 'static,
) {
    let stop = stop.clone();
    // Boxed, so that tokio's task is instantiated once for all callers.
    let task: BoxFuture<'static, _> = Box::pin(async move {
        let _ = stop.run_until_cancelled(work).await;
        Ok(())
    });
    tasks.spawn(task);
}
