//! A lane is the sync worker for one direction of one store. It reacts to state changes, so unchanged secrets cost nothing
//! between scans.

use super::batch::{self, JobResult};
use super::job::Job;
use super::planner::{Planner, SyncScope};
use super::queue::{Priority, Queue};
use super::scans::{Listing, Scans};
use super::{Leader, StoreKey};
use node_core::engine::View;
use node_domain::areas::stores::{Direction, EnvironmentStores, Route, StoresSystemCommand};
use node_domain::ids::{EnvironmentName, IdentityName, SecretPath};
use node_domain::limits;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// How often retry delays and scans are checked.
const TICK: Duration = Duration::from_millis(100);
/// The pause after a state change, so that a burst of writes is handled in one step.
const FOLLOW_PAUSE: Duration = Duration::from_millis(25);
/// Batches at a time: while one waits for its record, the others keep the store busy. One more is reserved for urgent changes.
const BATCHES_MAX: usize = 3;
/// A batch is full when its values have this size.
const BATCH_BYTES_MAX: usize = 4 << 20;
/// Maximum paths planned per batch. A new leader plans all paths, on a thread that also serves requests.
const PLANNED_MAX: usize = 4_096;

/// What a lane's work depends on, besides secrets and copies: the versions and states of all stores and routes of the environment.
type ConfigVersions = Vec<(u64, bool, bool)>;

pub(super) struct Lane {
    leader: Arc<Leader>,
    key: StoreKey,
    direction: Direction,
    /// The state that `queue` is up to date with.
    followed: Option<(Arc<View>, ConfigVersions)>,
    /// The links that were usable at the last step, by memory address. Any change cancels all retry delays.
    links: Vec<usize>,
    queue: Queue,
    planner: Planner,
    scans: Scans,
    batches: JoinSet<Vec<JobResult>>,
    listings: JoinSet<Listing>,
}

impl Lane {
    pub(super) fn new(leader: Arc<Leader>, key: StoreKey, direction: Direction) -> Lane {
        let queue = Queue::default();
        let planner = Planner::default();
        let scans = Scans::default();
        let batches = JoinSet::new();
        let listings = JoinSet::new();
        Lane { leader, key, direction, followed: None, links: Vec::new(), queue, planner, scans, batches, listings }
    }

    pub(super) async fn run(mut self) {
        let mut revision = self.leader.context.services.forwarder.published().follow_writes();
        loop {
            revision.mark_seen();
            let has_routes = self.step(self.leader.view()).await;
            let changed = async {
                let _ = revision.changed().await;
                tokio::time::sleep(FOLLOW_PAUSE).await;
            };
            tokio::select! {
                Some(finished) = self.batches.join_next() => {
                    for finished in finished.expect("a batch does not panic") {
                        self.scans.mark_checked(&finished.path, finished.scan);
                        self.queue.finish(finished.path, finished.needs_retry);
                    }
                }
                Some(listing) = self.listings.join_next() => {
                    let view = self.leader.view();
                    let listing = listing.expect("a listing does not panic");
                    let stores = view.state.areas().stores.of(&self.key.0);
                    self.scans.apply_listing(stores, listing).into_iter().for_each(|path| self.queue.wake(path, Priority::Bulk));
                }
                () = changed, if has_routes => {}
                () = tokio::time::sleep(TICK) => {}
            }
        }
    }

    /// Starts what can be started. Returns whether the lane has any route.
    async fn step(&mut self, view: Arc<View>) -> bool {
        let stores = view.state.areas().stores.of(&self.key.0);
        let is_own = |route: &&Arc<Route>| route.direction == self.direction && route.has_copies_in(&self.key.1);
        let routes: Vec<Arc<Route>> = stores.routes.values().filter(is_own).cloned().collect();
        if routes.is_empty() {
            self.followed = None;
            return false;
        }
        self.follow(&view, &routes).await;
        let links: Vec<_> = routes.iter().map(|route| self.leader.link(&view, &self.key.0, self.source(stores, route))).collect();
        let addresses: Vec<usize> = links.iter().flatten().map(|link| Arc::as_ptr(link).addr()).collect();
        let is_same = std::mem::replace(&mut self.links, addresses) == self.links;
        self.queue.end_pauses(is_same.then(Instant::now));
        self.scans.retain(&routes, &links);
        for (route, link) in routes.iter().zip(links) {
            if let Some(link) = link.filter(|_| !route.status.is_paused && !route.status.is_removing) {
                let paths = self.scans.start_if_due(&view, &self.key.0, route, &link, self.leader.now(), &mut self.listings);
                paths.into_iter().for_each(|path| self.queue.wake(path, Priority::Bulk));
                let unused =
                    route.backup.as_ref().filter(|backup| self.direction == Direction::Pull && **backup != link.store.name);
                if let Some(backup) = unused.and_then(|backup| self.leader.link(&view, &self.key.0, backup)) {
                    self.scans.start_standby_if_due(stores, route, &backup, self.leader.now(), &mut self.listings);
                }
            }
        }
        while !self.links.is_empty() && self.batches.len() <= BATCHES_MAX && self.start_batch(&view) {}
        for scanned in self.scans.complete(&view, &self.key.0) {
            self.leader.record(scanned).await;
        }
        // Only the primary store's lane records the removal of a route.
        for route in
            routes.iter().filter(|route| route.status.is_removing && route.store == self.key.1 && self.batches.is_empty())
        {
            if !stores.all_copies().any(|copy| copy.route == route.name) {
                self.leader
                    .record(StoresSystemCommand::Removed { environment: self.key.0.clone(), route: route.name.clone() })
                    .await;
            }
        }
        true
    }

    /// The store that the lane talks to for a route.
    fn source<'a>(&'a self, stores: &EnvironmentStores, route: &'a Route) -> &'a IdentityName {
        if self.direction == Direction::Pull { stores.active_store(route) } else { &self.key.1 }
    }

    /// Queues the paths that have changed since the last call.
    async fn follow(&mut self, view: &Arc<View>, routes: &[Arc<Route>]) {
        let (environment, store) = &self.key;
        let stores = view.state.areas().stores.of(environment);
        let route_states = stores.routes.values().map(|route| (route.version, route.status.is_paused, route.status.is_removing));
        let setup: ConfigVersions =
            stores.stores.values().map(|store| (store.version, store.is_paused, false)).chain(route_states).collect();
        let Some((before, _)) = self.followed.replace((view.clone(), setup.clone())).filter(|(_, known)| *known == setup) else {
            let view = view.clone();
            let key = self.key.clone();
            let routes = routes.to_vec();
            let (paths, planner) =
                raft::offload(move || all_paths(&view, &key.0, &key.1, &routes)).await.expect("listing paths does not panic");
            self.planner = planner;
            return paths.into_iter().for_each(|path| self.queue.wake(path, Priority::Bulk));
        };
        for path in stores.copies_changed_since(before.state.areas().stores.of(environment), store) {
            let old = before.state.areas().stores.of(environment).copy(store, &path);
            // Detect a user's request, which is urgent. Only a user sets `resolution` or `rotation.is_wanted`, or clears the
            // error of a pending resolution.
            let is_requested = stores.copy(store, &path).is_some_and(|new| {
                let is_resolving = new.resolution.is_some() && new.error.is_empty();
                is_resolving || (new.rotation.is_wanted && old.is_none_or(|old| !old.rotation.is_wanted))
            });
            if is_requested { self.queue.wake(path, Priority::Urgent) } else { self.queue.add(path, Priority::Bulk) }
        }
        if let (Ok(old), Ok(new), Direction::Push) =
            (before.state.environment(environment), view.state.environment(environment), self.direction)
        {
            for secret in new.changed_since(old).filter(|secret| routes.iter().any(|route| route.contains(&secret.path))) {
                self.queue.wake(secret.path.clone(), Priority::Urgent);
            }
        }
    }

    /// Returns whether there was work.
    fn start_batch(&mut self, view: &Arc<View>) -> bool {
        let (environment, name) = &self.key;
        let stores = view.state.areas().stores.of(environment);
        let Some(store) = stores.stores.get(name) else { return false };
        let min_priority = if self.batches.len() == BATCHES_MAX { Priority::Urgent } else { Priority::Bulk };
        let mut jobs = Vec::new();
        let mut bytes = 0;
        let now = self.leader.now();
        let mut budget = 0..PLANNED_MAX;
        while jobs.len() < limits::COPY_UPDATES_MAX
            && budget.next().is_some()
            && bytes < BATCH_BYTES_MAX
            && let Some((path, failures)) = self.queue.take(min_priority)
        {
            let scanned = self.scans.waiting_for(&path);
            let scope = SyncScope { environment, store, direction: self.direction };
            let planned = self.planner.plan(&view.state, scope, &path, scanned.as_ref(), now);
            let scan = scanned.map(|scanned| scanned.id);
            let Some(planned) = planned else {
                self.scans.mark_checked(&path, scan);
                self.queue.finish(path, false);
                continue;
            };
            let Some(link) = self.leader.link(view, environment, self.source(stores, &planned.route)) else {
                self.queue.finish(path, true);
                continue;
            };
            bytes += planned.secret.as_ref().and_then(|secret| secret.live()).map_or(0, |live| live.seal.size_bytes as usize);
            jobs.push(Job::new(self.leader.clone(), view.clone(), environment.clone(), link, planned, scan, failures));
        }
        let has_work = !jobs.is_empty();
        if has_work {
            self.batches.spawn(batch::run(store.clone(), jobs));
        }
        has_work
    }
}

/// All paths that the routes have or should have a copy of, and a planner that knows which names are taken.
fn all_paths(
    view: &View,
    environment: &EnvironmentName,
    store: &IdentityName,
    routes: &[Arc<Route>],
) -> (Vec<SecretPath>, Planner) {
    let stores = view.state.areas().stores.of(environment);
    let copies = || stores.copies_from(store, "").filter(|copy| routes.iter().any(|route| route.name == copy.route));
    let mut paths: Vec<SecretPath> = copies().map(|copy| copy.path.clone()).collect();
    if let Ok(env) = view.state.environment(environment) {
        paths.extend(
            routes.iter().flat_map(|route| stores.pushed_by(route, store, &env.secrets)).map(|secret| secret.path.clone()),
        );
    }
    (paths, Planner::from_copies(copies()))
}
