//! The scans of one lane (sync worker). A scan compares each secret of a route with the store, and is recorded once, when it is
//! complete.

use super::link::Link;
use super::listing::{Paths, Problems, RemoteNames, required_names};
use crate::stores::names::remote_prefix;
use node_adapters::stores::StoreError;
use node_core::engine::View;
use node_domain::areas::stores::{Direction, EnvironmentStores, Route, Scan, ScanGaps, Store, StoresSystemCommand};
use node_domain::ids::{EnvironmentName, IdentityName, SecretPath, Stamp};
use std::collections::HashMap;
use std::sync::Arc;
use tokio::task::JoinSet;

#[derive(Default)]
pub(super) struct Scans {
    /// By route.
    running: HashMap<IdentityName, RunningScan>,
    /// By route: the listings of backups that are not in use.
    standby: HashMap<IdentityName, RunningScan>,
    last_id: u64,
}

struct RunningScan {
    id: u64,
    route: Arc<Route>,
    link: Arc<Link>,
    scan: Scan,
    gaps: ScanGaps,
    is_complete: bool,
    /// The secrets still to be compared, with the name under which the store listed them. `None` until the listing has ended.
    waiting: Option<Paths>,
}

impl RunningScan {
    fn set_problems(&mut self, problems: Problems) {
        self.scan.error = problems.error;
        self.gaps = problems.gaps;
    }
}

/// The scan that is waiting for a path.
pub(super) struct PendingScan {
    pub(super) id: u64,
    pub(super) listed_name: Option<String>,
}

/// The names in a store, for the scan with this id.
pub(super) struct Listing(u64, Result<RemoteNames, StoreError>);

impl Scans {
    /// Drops a scan if its route has changed or its link is gone. It then starts again.
    pub(super) fn retain(&mut self, routes: &[Arc<Route>], links: &[Option<Arc<Link>>]) {
        // After a failover, the backup gets a full scan instead.
        self.standby.retain(|_, running| {
            let is_unused = |link: &Arc<Link>| !Arc::ptr_eq(link, &running.link);
            let mut current = routes.iter().zip(links).filter(|(route, _)| route.version == running.route.version);
            !running.link.is_down() && current.any(|(_, link)| link.as_ref().is_some_and(is_unused))
        });
        self.running.retain(|_, running| {
            let is_same = |(route, link): (&Arc<Route>, &Option<Arc<Link>>)| {
                let is_active = !route.status.is_paused && !route.status.is_removing;
                is_active
                    && route.version == running.route.version
                    && link.as_ref().is_some_and(|link| Arc::ptr_eq(link, &running.link))
            };
            routes.iter().zip(links).any(is_same)
        });
    }

    /// Returns the paths to look at. Those of a pull route follow from its listing.
    pub(super) fn start_if_due(
        &mut self,
        view: &View,
        environment: &EnvironmentName,
        route: &Arc<Route>,
        link: &Arc<Link>,
        now: Stamp,
        listings: &mut JoinSet<Listing>,
    ) -> Vec<SecretPath> {
        let store = &link.store.name;
        let (index, ended) = route.status.scans.get(store).map_or((0, route.updated), |last| (last.index, last.ends));
        let is_due = index < route.status.scan_wanted
            || is_store_changed(route, &link.store, link.credential_written)
            || now >= ended.plus_ms(route.every_ms);
        if self.running.contains_key(&route.name) || !is_due {
            return Vec::new();
        }
        self.last_id += 1;
        let id = self.last_id;
        let stores = view.state.areas().stores.of(environment);
        let mut paths = Vec::new();
        if route.direction == Direction::Pull {
            spawn_listing(id, route, link, None, listings);
        } else if let Ok(env) = view.state.environment(environment) {
            paths.extend(stores.pushed_by(route, store, &env.secrets).map(|secret| secret.path.clone()));
        }
        let waiting = (route.direction == Direction::Push).then(|| paths.iter().map(|path| (path.clone(), None)).collect());
        let scan = Scan { index: view.state.revision().0, begins: now, ends: now, error: String::new() };
        self.running.insert(
            route.name.clone(),
            RunningScan {
                id,
                route: route.clone(),
                link: link.clone(),
                scan,
                gaps: ScanGaps::default(),
                is_complete: true,
                waiting,
            },
        );
        paths
    }

    /// After each scan of a pull route's primary store, lists its idle backup to check that it could take over. No values are
    /// compared.
    pub(super) fn start_standby_if_due(
        &mut self,
        stores: &EnvironmentStores,
        route: &Arc<Route>,
        link: &Arc<Link>,
        now: Stamp,
        listings: &mut JoinSet<Listing>,
    ) {
        let Some(primary) = route.status.scans.get(&route.store).filter(|primary| primary.index >= route.version) else { return };
        let index = primary.index.max(link.store.version);
        if self.standby.contains_key(&route.name)
            || route
                .status
                .scans
                .get(&link.store.name)
                .is_some_and(|last| last.index >= index && Some(last.ends) >= link.credential_written)
        {
            return;
        }
        self.last_id += 1;
        let id = self.last_id;
        let scan = Scan { index, begins: now, ends: now, error: String::new() };
        spawn_listing(id, route, link, required_names(stores, route, link.kind).next(), listings);
        let running = RunningScan {
            id,
            route: route.clone(),
            link: link.clone(),
            scan,
            gaps: ScanGaps::default(),
            is_complete: false,
            waiting: None,
        };
        self.standby.insert(route.name.clone(), running);
    }

    /// Returns the paths to look at: those that were listed, and those that were pulled before.
    pub(super) fn apply_listing(&mut self, stores: &EnvironmentStores, Listing(id, names): Listing) -> Vec<SecretPath> {
        if let Some(running) = self.standby.values_mut().find(|running| running.id == id) {
            match names {
                Ok(names) => running.set_problems(names.backup_problems(stores, &running.route, &running.link)),
                Err(error) => running.scan.error = error.to_string(),
            }
            running.waiting = Some(HashMap::new());
            return Vec::new();
        }
        let Some(running) = self.running.values_mut().find(|running| running.id == id && !running.link.is_down()) else {
            self.running.retain(|_, running| running.id != id);
            return Vec::new();
        };
        let names = match names {
            Ok(names) => names,
            Err(error) => {
                running.scan.error = error.to_string();
                running.is_complete = false;
                running.waiting = Some(HashMap::new());
                return Vec::new();
            }
        };
        let (waiting, problems) = names.into_paths(stores, &running.route, &running.link);
        running.set_problems(problems);
        running.waiting.insert(waiting).keys().cloned().collect()
    }

    pub(super) fn waiting_for(&self, path: &SecretPath) -> Option<PendingScan> {
        self.running
            .values()
            .find_map(|running| Some(PendingScan { id: running.id, listed_name: running.waiting.as_ref()?.get(path)?.clone() }))
    }

    /// The path has been compared for the scan with this id.
    pub(super) fn mark_checked(&mut self, path: &SecretPath, scan: Option<u64>) {
        if let Some(waiting) =
            self.running.values_mut().find(|running| Some(running.id) == scan).and_then(|running| running.waiting.as_mut())
        {
            waiting.remove(path);
        }
    }

    /// Removes the scans that have ended, and returns their records.
    pub(super) fn complete(&mut self, view: &View, environment: &EnvironmentName) -> Vec<StoresSystemCommand> {
        let has_ended = |_: &IdentityName, running: &mut RunningScan| running.waiting.as_ref().is_some_and(HashMap::is_empty);
        let ended = self.running.extract_if(has_ended).chain(self.standby.extract_if(has_ended));
        let records = ended.map(|(route, RunningScan { route: settings, link, scan, gaps, is_complete, .. })| {
            let environment = environment.clone();
            let store = link.store.name.clone();
            let version = settings.version;
            if gaps == ScanGaps::default() || !view.state.has_typed_facts() {
                return StoresSystemCommand::Scanned { environment, route, version, store, scan, is_complete };
            }
            StoresSystemCommand::ScannedWithGaps { environment, route, version, store, scan, is_complete, gaps }
        });
        records.collect()
    }
}

/// Whether the store's settings or credential changed since the route's last scan. Either change may point the store at a
/// different account.
pub(in crate::stores) fn is_store_changed(route: &Route, store: &Store, credential_written: Option<Stamp>) -> bool {
    let (index, time) =
        route.status.scans.get(&store.name).map_or((route.version, route.updated), |last| (last.index, last.ends));
    index < store.version || Some(time) < credential_written
}

fn spawn_listing(id: u64, route: &Route, link: &Arc<Link>, sample: Option<String>, listings: &mut JoinSet<Listing>) {
    let prefix = remote_prefix(route, link.kind);
    let link = link.clone();
    let names = async move { RemoteNames::list(&link, &prefix).await?.check_sample(&link, sample).await };
    listings.spawn(async move { Listing(id, names.await) });
}
