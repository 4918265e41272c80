//! Revokes dynamic credentials: the leader removes the users of expired or revoked leases from their external systems.
//!
//! All work is derived from the state, so a new leader resumes where the previous one stopped. A lease's expiry is recorded
//! before its user is removed. Removal is idempotent, so it is safe to repeat.

use super::change_watcher::ChangeWatcher;
use crate::outgoing::Outgoing;
use crate::rotation::target::open_target;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use node_core::clock::Clock;
use node_core::engine::{Engine, View};
use node_core::fault;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::leases::{ExternalSystem, Lease, LeasesSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::ids::{ConnectionName, EnvironmentName, LeaseName, Stamp};
use node_domain::{Command, State};
use raft::{Replica, Role};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often the task checks for due removals.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often all leases are scanned. A scan is needed because a lease also expires with its token.
const SCAN_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum expiries recorded per scan, and how many are committed concurrently.
const EXPIRIES_MAX: usize = 1_000;
const EXPIRY_CONCURRENCY: usize = 16;
/// Maximum concurrent removals, in total and per external system, so that an unreachable system blocks no other.
const REMOVALS_MAX: usize = 16;
const PER_SYSTEM_MAX: usize = 4;
/// How long a record may take to commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

type LeaseKey = (EnvironmentName, LeaseName);

/// The background task that revokes leases while this node is the leader.
pub(crate) struct LeaseRevoker {
    engine: Arc<Engine>,
    replica: Replica,
    clock: Arc<dyn Clock>,
    outgoing: Outgoing,
}

/// Wraps a lease system command in a `Command`.
pub(crate) fn system_command(command: LeasesSystemCommand) -> Command {
    Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Leases(command))))
}

impl LeaseRevoker {
    pub(crate) fn new(engine: Arc<Engine>, replica: Replica, clock: Arc<dyn Clock>, outgoing: Outgoing) -> LeaseRevoker {
        LeaseRevoker { engine, replica, clock, outgoing }
    }

    /// Runs until the node stops.
    pub(crate) async fn run(self) {
        let mut role = self.replica.watch_role();
        loop {
            if role.borrow_and_update().is_leader() {
                self.lead(&mut role).await;
            }
            if role.changed().await.is_err() {
                return;
            }
        }
    }

    /// Runs until leadership is lost. Removals in flight are then dropped, and the next leader repeats them.
    async fn lead(&self, role: &mut watch::Receiver<Role>) {
        let mut busy = HashSet::new();
        let mut in_flight = FuturesUnordered::new();
        let mut next_scan = Instant::now();
        let mut changes = ChangeWatcher::new(&self.engine, &self.replica);
        while role.borrow().is_leader() {
            if in_flight.is_empty() && self.engine.view().state.areas().leases.count() == 0 {
                tokio::time::sleep(POLL_INTERVAL).await;
                changes.next().await;
                continue;
            }
            if Instant::now() >= next_scan {
                self.expire_leases().await;
                next_scan = Instant::now() + SCAN_INTERVAL;
            }
            let view = self.engine.view();
            let snapshot = view.clone();
            let now = self.clock.log_time(&view.state);
            let busy_keys = busy.clone();
            let Ok(found) = raft::offload(move || find_removable(&snapshot.state, now, &busy_keys)).await else { return };
            for lease in found {
                busy.insert(lease_key(&lease));
                in_flight.push(self.revoke(view.clone(), lease));
            }
            tokio::select! {
                Some(done) = in_flight.next() => { busy.remove(&done); }
                () = tokio::time::sleep(POLL_INTERVAL) => {}
                changed = role.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Records the expiry of leases that are past their TTL or have lost their token, earliest first.
    async fn expire_leases(&self) {
        let view = self.engine.view();
        let now = self.clock.log_time(&view.state);
        if view.state.areas().leases.count() == 0 {
            return;
        }
        let Ok(expired) = raft::offload(move || find_expired(&view.state, now)).await else { return };
        let commits =
            expired.into_iter().map(|(environment, lease)| self.record(LeasesSystemCommand::Expire { environment, lease }));
        futures::stream::iter(commits).buffer_unordered(EXPIRY_CONCURRENCY).for_each(|_| async {}).await;
    }

    /// Removes a lease's user, and records the outcome.
    async fn revoke(&self, view: Arc<View>, lease: Arc<Lease>) -> LeaseKey {
        let (environment, name) = lease_key(&lease);
        let removed = self.remove_user(&view, &lease).await;
        fault::hold("lease: user removed", lease.name.as_str()).await;
        let command = match removed {
            Ok(()) => LeasesSystemCommand::End { environment, lease: name },
            Err(why) => {
                tracing::warn!(%environment, lease = %name, why, "the user of a lease that ends is still there: removing it from the database will be retried");
                LeasesSystemCommand::Fail { environment, lease: name, failures: lease.failures, why }
            }
        };
        let outcome = if matches!(command, LeasesSystemCommand::End { .. }) { "ended" } else { "failed" };
        metrics::counter!("holdfast_leases_total", "outcome" => outcome).increment(1);
        if !self.record(command).await {
            // A leader with a stalled disk rejects commands immediately. Without a pause, the external system would be called in
            // a tight loop.
            tokio::time::sleep(SCAN_INTERVAL).await;
        }
        lease_key(&lease)
    }

    async fn remove_user(&self, view: &Arc<View>, lease: &Lease) -> Result<(), String> {
        let connections = &view.state.rotation().environment(&lease.environment).connections;
        let name = &lease.beginning.connection;
        let connection = connections.get(name).ok_or_else(|| format!("connection {name} does not exist"))?;
        let target = open_target(&self.engine, view, &lease.environment, connection, &self.outgoing, &self.clock).await?;
        target.remove(&lease.beginning.user).await.map_err(|error| error.to_string())
    }

    /// Submits a command if this node is still the leader. Returns whether this node has applied its record. Unrecorded steps are
    /// retried.
    async fn record(&self, command: LeasesSystemCommand) -> bool {
        match self.engine.submit_local("leases", system_command(command), COMMIT_TIMEOUT).await {
            Ok((decided, _)) => {
                if let Err(rejection) = &decided.answer {
                    tracing::debug!(%rejection, "a step of a lease was outdated; the lease will be checked again");
                }
                true
            }
            Err(lost) => {
                tracing::debug!(%lost, "a step of a lease could not be recorded; it will be retried");
                false
            }
        }
    }
}

fn lease_key(lease: &Lease) -> LeaseKey {
    (lease.environment.clone(), lease.name.clone())
}

/// Returns the leases that have expired but are not yet recorded as such.
fn find_expired(state: &State, now: Stamp) -> Vec<LeaseKey> {
    let leases = state.areas().leases.all();
    let mut expired: Vec<_> = leases.filter(|lease| state.revocation_reason(lease, now).is_some()).collect();
    expired.sort_by_key(|lease| lease.due());
    expired.into_iter().take(EXPIRIES_MAX).map(|lease| lease_key(lease)).collect()
}

/// Returns the leases that are ready for removal, earliest first, up to the concurrency that `busy` leaves.
fn find_removable(state: &State, now: Stamp, busy: &HashSet<LeaseKey>) -> Vec<Arc<Lease>> {
    let leases = &state.areas().leases;
    let mut active: HashMap<ExternalSystem, usize> = HashMap::new();
    for lease in busy.iter().filter_map(|(environment, name)| leases.lease(environment, name)) {
        *active.entry(lease.system()).or_default() += 1;
    }
    let mut found: Vec<Arc<Lease>> = Vec::new();
    // A hundred thousand leases may wait for one system, so only as many are visited as can be started.
    for system in leases.systems_with_removals().filter(|(environment, connection)| is_ready(state, environment, connection)) {
        let capacity = PER_SYSTEM_MAX.saturating_sub(active.get(system).copied().unwrap_or_default());
        let free = leases.due_removals(system, now).filter(|lease| !busy.contains(&lease_key(lease)));
        found.extend(free.take(capacity).cloned());
    }
    found.sort_by_key(|lease| lease.due());
    found.truncate(REMOVALS_MAX.saturating_sub(busy.len()));
    found
}

/// Whether the external system may be changed: not while its connection is paused (as in a restored copy of the cluster), or
/// while the environment with the administrator's password is sealed.
fn is_ready(state: &State, environment: &EnvironmentName, connection: &ConnectionName) -> bool {
    let connection = state.rotation().environment(environment).connections.get(connection);
    state.keys().sealed(environment).is_none() && connection.is_none_or(|connection| !connection.is_paused)
}
