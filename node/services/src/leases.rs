//! The end of credentials for a while: the node that leads removes their users from outside systems.
//!
//! What is to be done follows from the state alone, so that a new leader goes on where the last one was. That a lease is over is recorded
//! before its user is removed. Removing a user that is gone is no error, so that it may be done twice.

use crate::changes::Changes;
use crate::outgoing::Outgoing;
use crate::rotation::target::reach;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use node_core::clock::Clock;
use node_core::engine::{Engine, View};
use node_core::fault;
use node_domain::areas::AreaUpkeep;
use node_domain::areas::leases::{Lease, LeasesUpkeep, System};
use node_domain::command::Upkeep;
use node_domain::ids::{EnvironmentName, LeaseName, Stamp};
use node_domain::{Command, State};
use raft::{Replica, Role};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often it is looked whether a removal is due.
const LOOK: Duration = Duration::from_millis(250);
/// How often all leases are looked at: one ends with its token, too.
const ROUND: Duration = Duration::from_secs(1);
/// Ends that one round records, and how many at a time.
const ENDS_MAX: usize = 1_000;
const ENDS_AT_ONCE: usize = 16;
/// Users that are removed at a time, and how many of them from one outside system: one that is away holds up no other.
const AT_ONCE: usize = 16;
const AT_ONCE_EACH: usize = 4;
/// How long a record may take to commit.
const PATIENCE: Duration = Duration::from_secs(10);

/// Where a lease is.
type Place = (EnvironmentName, LeaseName);

/// What ends leases while this node leads.
pub(crate) struct Ender {
    engine: Arc<Engine>,
    replica: Replica,
    clock: Arc<dyn Clock>,
    outgoing: Outgoing,
}

/// What nodes say of leases by themselves, as a command.
pub(crate) fn upkeep(upkeep: LeasesUpkeep) -> Command {
    Command::Upkeep(Box::new(Upkeep::Area(AreaUpkeep::Leases(upkeep))))
}

impl Ender {
    pub(crate) fn new(engine: Arc<Engine>, replica: Replica, clock: Arc<dyn Clock>, outgoing: Outgoing) -> Ender {
        Ender { engine, replica, clock, outgoing }
    }

    /// Works for as long as the node runs.
    pub(crate) async fn run(self) {
        let mut role = self.replica.watch_role();
        loop {
            if role.borrow_and_update().leads() {
                self.lead(&mut role).await;
            }
            if role.changed().await.is_err() {
                return;
            }
        }
    }

    /// Works until another node leads. What is under way then is dropped: the next leader does it again.
    async fn lead(&self, role: &mut watch::Receiver<Role>) {
        let (mut busy, mut under_way) = (HashSet::new(), FuturesUnordered::new());
        let mut next_round = Instant::now();
        let mut changes = Changes::new(&self.engine, &self.replica);
        while role.borrow().leads() {
            if under_way.is_empty() && self.engine.view().state.areas().leases.count() == 0 {
                tokio::time::sleep(LOOK).await;
                changes.next().await;
                continue;
            }
            if Instant::now() >= next_round {
                self.end_what_is_over().await;
                next_round = Instant::now() + ROUND;
            }
            let view = self.engine.view();
            let (looked_at, now, taken) = (view.clone(), self.clock.log_time(&view.state), busy.clone());
            let Ok(found) = raft::offload(move || removable(&looked_at.state, now, &taken)).await else { return };
            for lease in found {
                busy.insert(place(&lease));
                under_way.push(self.remove(view.clone(), lease));
            }
            tokio::select! {
                Some(done) = under_way.next() => { busy.remove(&done); }
                () = tokio::time::sleep(LOOK) => {}
                changed = role.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Records the end of leases whose time is up or whose token has ended, those first that ended first.
    async fn end_what_is_over(&self) {
        let view = self.engine.view();
        let now = self.clock.log_time(&view.state);
        if view.state.areas().leases.count() == 0 {
            return;
        }
        let Ok(over) = raft::offload(move || over(&view.state, now)).await else { return };
        let ends = over.into_iter().map(|(environment, lease)| self.record(LeasesUpkeep::Expire { environment, lease }));
        futures::stream::iter(ends).buffer_unordered(ENDS_AT_ONCE).for_each(|_| async {}).await;
    }

    /// Removes the user of a lease that ends, and records how that went.
    async fn remove(&self, view: Arc<View>, lease: Arc<Lease>) -> Place {
        let (environment, name) = place(&lease);
        let removed = self.removed(&view, &lease).await;
        fault::hold("lease: user removed", lease.name.as_str()).await;
        let upkeep = match removed {
            Ok(()) => LeasesUpkeep::End { environment, lease: name },
            Err(why) => {
                tracing::warn!(%environment, lease = %name, why, "the user of a lease that ends is still there: removing it from the database will be retried");
                LeasesUpkeep::Fail { environment, lease: name, failures: lease.failures, why }
            }
        };
        let outcome = if matches!(upkeep, LeasesUpkeep::End { .. }) { "ended" } else { "failed" };
        metrics::counter!("holdfast_leases_total", "outcome" => outcome).increment(1);
        if !self.record(upkeep).await {
            // A leader whose disk stalls refuses records at once. Without a pause the outside system would be asked again and again.
            tokio::time::sleep(ROUND).await;
        }
        place(&lease)
    }

    async fn removed(&self, view: &Arc<View>, lease: &Lease) -> Result<(), String> {
        let connections = &view.state.rotation().of(&lease.environment).connections;
        let name = &lease.beginning.connection;
        let connection = connections.get(name).ok_or_else(|| format!("connection {name} does not exist"))?;
        let system = (&lease.environment, &**connection);
        let outside = reach(&self.engine, view, system, &self.outgoing, &self.clock).await?;
        outside.remove(&lease.beginning.user).await.map_err(|fault| fault.to_string())
    }

    /// Has the cluster record something, if this node leads still. Returns whether this node has applied the record. What is not recorded is
    /// looked at again.
    async fn record(&self, said: LeasesUpkeep) -> bool {
        match self.engine.submit_here("leases", upkeep(said), PATIENCE).await {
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

fn place(lease: &Lease) -> Place {
    (lease.environment.clone(), lease.name.clone())
}

/// Leases that have not ended and are over.
fn over(state: &State, now: Stamp) -> Vec<Place> {
    let leases = state.areas().leases.all();
    let mut over: Vec<_> = leases.filter(|lease| state.is_over(lease, now).is_some()).collect();
    over.sort_by_key(|lease| lease.due());
    over.into_iter().take(ENDS_MAX).map(|lease| place(lease)).collect()
}

/// Leases whose users can be removed now, in the order in which they are due: as many as there is room for beside those that are `busy`.
fn removable(state: &State, now: Stamp, busy: &HashSet<Place>) -> Vec<Arc<Lease>> {
    let leases = &state.areas().leases;
    let mut working: HashMap<System, usize> = HashMap::new();
    for lease in busy.iter().filter_map(|(environment, name)| leases.lease(environment, name)) {
        *working.entry(lease.system()).or_default() += 1;
    }
    let mut found: Vec<Arc<Lease>> = Vec::new();
    // A hundred thousand may wait for one system: only those are looked at that there is room for.
    for system in leases.ending_systems().filter(|system| is_ready(state, system)) {
        let room = AT_ONCE_EACH.saturating_sub(working.get(system).copied().unwrap_or_default());
        let free = leases.ending(system, now).filter(|lease| !busy.contains(&place(lease)));
        found.extend(free.take(room).cloned());
    }
    found.sort_by_key(|lease| lease.due());
    found.truncate(AT_ONCE.saturating_sub(busy.len()));
    found
}

/// Whether something outside may be changed: not by a copy of the cluster, and not while the administrator's password is sealed.
fn is_ready(state: &State, (environment, connection): &System) -> bool {
    let connection = state.rotation().of(environment).connections.get(connection);
    state.keys().sealed(environment).is_none() && connection.is_none_or(|connection| !connection.is_paused)
}
