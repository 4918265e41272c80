//! The scans of one lane. A scan is complete when each of its secrets has been compared with the store, and then gets one record.

use super::link::Link;
use node_adapters::stores::{ErrorKind, StoreError, StoreKind};
use node_core::engine::View;
use node_domain::areas::stores::{Direction, Home, Route, Scan, StoresUpkeep};
use node_domain::ids::{EnvironmentName, IdentityName, SecretPath, Stamp};
use node_domain::quoting::holds_token;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use tokio::task::JoinSet;

/// Bounds a listing whose pages never end.
const PAGES_MAX: usize = 100_000;
const NAMES_MAX: usize = 1_000_000;
/// Skipped names that the error of a scan quotes.
const QUOTED_MAX: usize = 3;

#[derive(Default)]
pub(super) struct Scans {
    /// By route.
    running: HashMap<IdentityName, Running>,
    last_id: u64,
}

struct Running {
    id: u64,
    route: Arc<Route>,
    link: Arc<Link>,
    scan: Scan,
    is_complete: bool,
    /// The secrets still to be compared, with the name under which the store listed them. `None` until the listing has ended.
    waiting: Option<HashMap<SecretPath, Option<String>>>,
}

/// A scan waits for a path.
pub(super) struct Scanned {
    pub(super) id: u64,
    pub(super) listed_name: Option<String>,
}

/// The names in a store, for the scan with this id.
pub(super) struct Listing(u64, Result<Vec<String>, StoreError>);

/// The path to which a pull route copies a name of the store. `None` if Holdfast cannot have that path.
pub(in crate::stores) fn pulled_path(route: &Route, kind: StoreKind, name: &str) -> Option<SecretPath> {
    let prefix = kind.remote_prefix(&route.remote_prefix);
    let (_, rest) = name.split_at_checked(prefix.len()).filter(|(start, _)| start.eq_ignore_ascii_case(&prefix))?;
    SecretPath::parse(&format!("{}{rest}", route.prefix)).ok().filter(|path| !holds_token(path.as_str()))
}

impl Scans {
    /// Drops the scans whose route has changed or whose link is gone. They start again.
    pub(super) fn retain(&mut self, routes: &[Arc<Route>], links: &[Option<Arc<Link>>]) {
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
        (route, link): (&Arc<Route>, &Arc<Link>),
        now: Stamp,
        listings: &mut JoinSet<Listing>,
    ) -> Vec<SecretPath> {
        let store = &link.store.name;
        let (index, ended) = route.status.scans.get(store).map_or((0, route.updated), |last| (last.index, last.ends));
        if self.running.contains_key(&route.name) || (index >= route.status.scan_wanted && now < ended.plus_ms(route.every_ms)) {
            return Vec::new();
        }
        self.last_id += 1;
        let (id, home, mut paths) = (self.last_id, view.state.areas().stores.of(environment), Vec::new());
        if route.direction == Direction::Pull {
            let (link, prefix) = (link.clone(), link.kind.remote_prefix(&route.remote_prefix));
            listings.spawn(async move { Listing(id, list(&link, &prefix).await) });
        } else if let Ok(own) = view.state.environment(environment) {
            paths.extend(home.pushed_by(route, store, &own.secrets).map(|secret| secret.path.clone()));
        }
        let waiting = (route.direction == Direction::Push).then(|| paths.iter().map(|path| (path.clone(), None)).collect());
        let scan = Scan { index: view.state.revision().0, begins: now, ends: now, error: String::new() };
        self.running.insert(
            route.name.clone(),
            Running { id, route: route.clone(), link: link.clone(), scan, is_complete: true, waiting },
        );
        paths
    }

    /// Returns the paths to look at: those that were listed, and those that were pulled before.
    pub(super) fn listed(&mut self, home: &Home, Listing(id, names): Listing) -> Vec<SecretPath> {
        let Some(running) = self.running.values_mut().find(|running| running.id == id && !running.link.is_down()) else {
            self.running.retain(|_, running| running.id != id);
            return Vec::new();
        };
        let names = match names {
            Ok(names) => names,
            Err(error) => {
                (running.scan.error, running.is_complete, running.waiting) = (error.to_string(), false, Some(HashMap::new()));
                return Vec::new();
            }
        };
        let (route, link) = (&running.route, &running.link);
        let copies = || home.copies_from(&route.store, "").filter(|copy| copy.route == route.name);
        let mut waiting: HashMap<_, _> = copies().map(|copy| (copy.path.clone(), None)).collect();
        // A backup with another alphabet has known secrets under names that lead to other paths.
        let is_backup = link.store.name != route.store;
        let known: HashSet<String> =
            copies().filter(|_| is_backup).filter_map(|copy| link.kind.remote_name(&copy.target).ok()).collect();
        let mut skipped = Vec::new();
        for name in names.into_iter().filter(|name| !known.contains(name)) {
            match pulled_path(route, link.kind, &name) {
                Some(path) if home.pull_route(&path).is_some_and(|own| own.name == route.name) => {
                    drop(waiting.insert(path, Some(name)))
                }
                Some(_) => {}
                None => skipped.push(name),
            }
        }
        if !skipped.is_empty() {
            let quoted = &skipped[..skipped.len().min(QUOTED_MAX)];
            running.scan.error =
                format!("names that cannot be paths in Holdfast were skipped ({} in all): {quoted:?}", skipped.len());
        }
        running.waiting.insert(waiting).keys().cloned().collect()
    }

    pub(super) fn waiting_for(&self, path: &SecretPath) -> Option<Scanned> {
        self.running
            .values()
            .find_map(|running| Some(Scanned { id: running.id, listed_name: running.waiting.as_ref()?.get(path)?.clone() }))
    }

    /// The path has been compared for the scan with this id.
    pub(super) fn checked(&mut self, path: &SecretPath, scan: Option<u64>) {
        if let Some(waiting) =
            self.running.values_mut().find(|running| Some(running.id) == scan).and_then(|running| running.waiting.as_mut())
        {
            waiting.remove(path);
        }
    }

    /// Removes the scans that have ended, and returns their records.
    pub(super) fn complete(&mut self, environment: &EnvironmentName) -> Vec<StoresUpkeep> {
        let ended = self.running.extract_if(|_, running| running.waiting.as_ref().is_some_and(HashMap::is_empty));
        let records = ended.map(|(route, Running { route: settings, link, scan, is_complete, .. })| {
            let (environment, store) = (environment.clone(), link.store.name.clone());
            StoresUpkeep::Scanned { environment, route, version: settings.version, store, scan, is_complete }
        });
        records.collect()
    }
}

/// Each page is a call of its own, so that throttling does not restart the listing.
async fn list(link: &Link, prefix: &str) -> Result<Vec<String>, StoreError> {
    let (mut names, mut next) = (Vec::new(), None::<String>);
    for _ in 0..PAGES_MAX {
        let page = link.call(|| link.client.list(prefix, next.as_deref())).await?;
        names.extend(page.entries.into_iter().map(|entry| entry.name));
        next = page.next;
        if names.len() > NAMES_MAX {
            break;
        }
        if next.is_none() {
            return Ok(names);
        }
    }
    Err(super::link::error(ErrorKind::Invalid, format!("the store lists more than {NAMES_MAX} names or {PAGES_MAX} pages")))
}
