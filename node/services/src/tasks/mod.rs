//! Background tasks of the built-in services. Most of them work only while this node leads.

pub mod alerts;
pub mod health_alerts;
pub mod periodic;
mod pki;
mod rewrap;
mod seal_sync;
pub mod snapshots;
mod transit;

use crate::leases::Ender;
use crate::outgoing::Outgoing;
use crate::rotation::{Pulse, Rotator, age_metric, daily_summary};
use alerts::AlertManager;
use futures::future::BoxFuture;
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

/// What the managers of areas work with.
pub struct Areas {
    pub engine: Arc<Engine>,
    pub replica: Replica,
    pub clock: Arc<dyn Clock>,
    pub outgoing: Outgoing,
    pub http: HttpConfig,
    pub pulse: Arc<Pulse>,
}

impl Areas {
    /// Starts the managers of areas; they end at `stop`. That of the archive is in `node-core`, beside the files that it moves.
    pub fn start(self, tasks: &mut JoinSet<Result<(), String>>, stop: &CancellationToken) {
        let Areas { engine, replica, clock, outgoing, http, pulse } = self;
        until(stop, tasks, Ender::new(engine.clone(), replica.clone(), clock.clone(), outgoing.clone()).run());
        until(stop, tasks, daily_summary::tell(engine.clone(), replica.clone(), clock.clone()));
        until(stop, tasks, age_metric::tell(engine.clone()));
        until(stop, tasks, Rotator::new(engine.clone(), replica.clone(), clock.clone(), outgoing.clone(), pulse).run());
        until(stop, tasks, transit::run(engine.clone(), replica.clone(), clock.clone()));
        until(stop, tasks, pki::run(engine.clone(), replica.clone(), clock.clone()));
        // It watches `stop` by itself.
        let alerting = AlertManager::new(engine, outgoing, http, replica, clock).run(stop.clone());
        tasks.spawn(async move {
            alerting.await;
            Ok(())
        });
    }
}

/// What the managers of keys work with.
#[derive(Clone)]
pub struct Managed {
    pub engine: Arc<Engine>,
    pub replica: Replica,
    pub rotation: Arc<Rotation>,
    pub config: KeysConfig,
    /// Where the node keeps its data.
    pub data: PathBuf,
}

impl Managed {
    pub fn new(engine: &Arc<Engine>, replica: &Replica, rotation: &Arc<Rotation>, config: &Config) -> Managed {
        Managed {
            engine: engine.clone(),
            replica: replica.clone(),
            rotation: rotation.clone(),
            config: config.keys,
            data: config.node.data.clone(),
        }
    }
}

/// Starts the managers of keys; they end at `stop`.
pub fn start(managed: Managed, tasks: &mut JoinSet<Result<(), String>>, stop: &CancellationToken) {
    until(stop, tasks, managed.rotation.clone().follow_kms_keys());
    let keeping = seal_sync::run(managed.clone());
    let rewrapping = rewrap::run(managed);
    until(stop, tasks, keeping);
    until(stop, tasks, rewrapping);
}

/// Does the work until it is done or the node stops.
pub fn until(stop: &CancellationToken, tasks: &mut JoinSet<Result<(), String>>, work: impl Future<Output = ()> + Send + 'static) {
    let stop = stop.clone();
    // Boxed, so that tokio's task is compiled once for all managers.
    let task: BoxFuture<'static, _> = Box::pin(async move {
        let _ = stop.run_until_cancelled(work).await;
        Ok(())
    });
    tasks.spawn(task);
}
