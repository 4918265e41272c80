//! The stores, routes and copies of one environment, and the routing and sync status derived from them.

use super::state::{CopyRows, GapRows, RejectionRows, RouteRows, StoreRows};
use super::{CopyState, Direction, Route, ScanGaps, StoreCopy};
use crate::cached::Cached;
use crate::ids::{EnvironmentName, IdentityName, SecretPath, Stamp};
use crate::limits;
use crate::policy::vault_settings;
use crate::prefix_map::PrefixMap;
use crate::record::Table;
use crate::secret::{Secret, Secrets};
use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

type Copies = Table<CopyRows>;

/// The stores, routes and copies of one environment.
#[derive(Clone, Debug, Default)]
pub struct EnvironmentStores {
    /// By name.
    pub stores: Table<StoreRows>,
    /// By name. Invariant: their stores exist.
    pub routes: Table<RouteRows>,
    /// An index derived from `routes`.
    pub(super) routes_by_folder: Cached<PrefixMap<Arc<Route>>>,
    /// By store. Invariant: it has an entry for each of `stores`.
    pub(super) copies: OrdMap<IdentityName, Copies>,
    /// Invariant: store and path of the copies that have drifted or failed.
    pub(super) problems: OrdSet<(IdentityName, SecretPath)>,
    /// By route and store. Invariant: each belongs to the route's last scan of that store.
    pub(super) gaps: Table<GapRows>,
    /// Store and path of the copies whose error is that the backup store's value was rejected.
    pub(super) rejections: Table<RejectionRows>,
    /// In the environment of the Vault API, only the secrets of its mounts can be routed. The rest are settings.
    pub(super) has_settings: bool,
}

/// The sync progress of one route in one store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    counts: [u64; 5],
    /// The time of the oldest change that is pending or has failed.
    pub oldest: Option<Stamp>,
}

/// How old a pulled value may be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Freshness<'a> {
    /// The store that it is pulled from now.
    pub store: &'a IdentityName,
    /// When a store last confirmed it.
    pub confirmed: Stamp,
    /// The store may have a newer value, which will not arrive within the usual time.
    pub is_stale: bool,
    /// It is older than its route allows, so reads are refused.
    pub is_expired: bool,
}

impl Progress {
    /// The number of secrets in this state.
    #[must_use]
    pub fn count(&self, state: CopyState) -> u64 {
        self.counts[state as usize]
    }
}

impl EnvironmentStores {
    pub(super) fn new(environment: &EnvironmentName) -> EnvironmentStores {
        EnvironmentStores { has_settings: environment.as_str() == vault_settings::VAULT_ENV, ..EnvironmentStores::default() }
    }

    /// The row of one secret in one store.
    #[must_use]
    pub fn copy(&self, store: &IdentityName, path: &SecretPath) -> Option<&Arc<StoreCopy>> {
        self.copies.get(store)?.get(path)
    }

    /// What the last scan of a route left out in one store. `None` if nothing, or if that was stored only in the scan's error.
    #[must_use]
    pub fn scan_gaps(&self, route: &Route, store: &IdentityName) -> Option<&ScanGaps> {
        self.gaps.get(&(route.name.clone(), store.clone())).map(Arc::as_ref)
    }

    /// Whether the copy's error was recorded as [`CopyStep::BackupValueRejected`](super::CopyStep::BackupValueRejected).
    #[must_use]
    pub fn is_backup_value_rejected(&self, copy: &StoreCopy) -> bool {
        self.rejections.contains_key(&(copy.store.clone(), copy.path.clone()))
    }

    /// The rows of one store from the path `start` on, in order.
    pub fn copies_from<'a>(&'a self, store: &IdentityName, start: &'a str) -> impl Iterator<Item = &'a Arc<StoreCopy>> + use<'a> {
        let from_start = move |copies: &'a Copies| copies.range::<_, str>((Included(start), Unbounded));
        self.copies.get(store).into_iter().flat_map(from_start).map(|(_, copy)| copy)
    }

    /// All rows, by store and path.
    pub fn all_copies(&self) -> impl Iterator<Item = &Arc<StoreCopy>> {
        self.copies.values().flat_map(|copies| copies.values())
    }

    /// The rows that have drifted or failed.
    pub fn problems(&self) -> impl Iterator<Item = &Arc<StoreCopy>> {
        self.problems.iter().filter_map(|(store, path)| self.copy(store, path))
    }

    /// The number of copies that have drifted or failed.
    #[must_use]
    pub fn problem_count(&self) -> usize {
        self.problems.len()
    }

    /// The paths whose rows in one store differ from those in `before`. The cost is proportional to the changes.
    #[must_use]
    pub fn copies_changed_since(&self, before: &EnvironmentStores, store: &IdentityName) -> Vec<SecretPath> {
        let (Some(old), Some(new)) = (before.copies.get(store), self.copies.get(store)) else { return Vec::new() };
        let paths = old.diff(new).map(|difference| match difference {
            DiffItem::Add(path, _) | DiffItem::Remove(path, _) | DiffItem::Update { new: (path, _), .. } => path.clone(),
        });
        paths.collect()
    }

    /// The routes that use this store as their primary or backup store.
    pub fn routes_of<'a>(&'a self, store: &'a IdentityName) -> impl Iterator<Item = &'a Arc<Route>> {
        self.routes.values().filter(move |route| route.uses(store))
    }

    /// The routes whose folder the path starts with, by name.
    fn routes_above<'a>(&'a self, path: &SecretPath) -> impl Iterator<Item = &'a Arc<Route>> + use<'a> {
        let index = || self.routes.values().map(|route| (route.prefix.clone(), route.clone())).collect();
        self.routes_by_folder.get(index).matching(path.as_str())
    }

    /// Whether a route can cover the path at all. Credentials of stores and Holdfast's own settings never leave or arrive by a route.
    fn is_routable(&self, path: &SecretPath) -> bool {
        let is_setting = path.as_str().starts_with('~') || (self.has_settings && !path.as_str().starts_with("kv/"));
        !is_setting && !self.stores.values().any(|store| store.credential.as_ref() == Some(path))
    }

    /// The route that pulls into this path: the one with the longest folder.
    #[must_use]
    pub fn pull_route(&self, path: &SecretPath) -> Option<&Arc<Route>> {
        let routes = self.routes_above(path).filter(|route| route.direction == Direction::Pull && route.contains(path));
        routes.max_by_key(|route| route.prefix.len()).filter(|_| self.is_routable(path))
    }

    /// The row of a secret whose value was pulled, with its route.
    #[must_use]
    pub fn pulled(&self, path: &SecretPath) -> Option<(&Arc<Route>, &Arc<StoreCopy>)> {
        let route = self.pull_route(path)?;
        Some((route, self.copy(&route.store, path).filter(|copy| copy.route == route.name && copy.version > 0)?))
    }

    /// The route that pushes a secret to this store. The narrowest routes apply, and nothing is pushed to where it is pulled from.
    #[must_use]
    pub fn push_route(&self, store: &IdentityName, secret: &Secret) -> Option<&Arc<Route>> {
        secret.live().and_then(|_| self.selecting_route(store, secret))
    }

    /// As `push_route`, whether or not the secret has a value now.
    pub(crate) fn selecting_route(&self, store: &IdentityName, secret: &Secret) -> Option<&Arc<Route>> {
        let selects =
            |route: &&Arc<Route>| route.direction == Direction::Push && !route.status.is_removing && route.selects(secret);
        let narrowest = self.routes_above(&secret.path).filter(selects).map(|route| route.specificity()).max()?;
        let route = self
            .routes_above(&secret.path)
            .filter(selects)
            .find(|route| route.specificity() == narrowest && route.uses(store))?;
        let is_pulled = self.pull_route(&secret.path).is_some_and(|pull| pull.uses(store));
        (!is_pulled && self.is_routable(&secret.path)).then_some(route)
    }

    /// The stores that should have the newest version of a secret, but do not.
    pub fn unsynced_stores<'a>(&'a self, secret: &'a Secret) -> impl Iterator<Item = &'a IdentityName> {
        let is_synced = move |store, route: &Route| {
            self.copy(store, &secret.path).is_some_and(|copy| copy.drift.is_none() && copy.is_current(route, secret))
        };
        self.stores.keys().filter(move |store| self.push_route(store, secret).is_some_and(|route| !is_synced(*store, route)))
    }

    /// The store that a route uses now: its backup if the primary store's circuit breaker is open and the backup is available,
    /// and otherwise the primary.
    #[must_use]
    pub fn active_store<'a>(&self, route: &'a Route) -> &'a IdentityName {
        let is_down = self.stores.get(&route.store).is_some_and(|store| store.outage.is_some());
        route.backup.as_ref().filter(|backup| is_down && self.is_available(backup)).unwrap_or(&route.store)
    }

    /// Whether the store can be used now.
    #[must_use]
    pub fn is_available(&self, store: &IdentityName) -> bool {
        self.stores.get(store).is_some_and(|store| store.is_available())
    }

    /// How old the value at this path may be, if it is pulled.
    #[must_use]
    pub fn freshness(&self, path: &SecretPath, now: Stamp) -> Option<Freshness<'_>> {
        let (route, copy) = self.pulled(path)?;
        let store = self.active_store(route);
        let confirmed = if copy.has_problem() { copy.synced } else { copy.synced.max(route.status.confirmed) };
        let is_late = now > confirmed.plus_ms(2 * route.every_ms + limits::STALE_SLACK_MS);
        let is_expired = route.stale_max_ms > 0 && now > confirmed.plus_ms(route.stale_max_ms);
        let is_stale = is_late || is_expired || copy.has_problem() || route.status.is_paused || !self.is_available(store);
        Some(Freshness { store, confirmed, is_stale, is_expired })
    }

    /// The state of a row. `secret` is what is at its path.
    #[must_use]
    pub fn state_of(&self, copy: &StoreCopy, secret: Option<&Secret>) -> CopyState {
        let is_pull = self.routes.get(&copy.route).is_some_and(|route| route.direction == Direction::Pull);
        let pushed = secret.filter(|_| !is_pull).and_then(|secret| Some((self.push_route(&copy.store, secret)?, secret)));
        match pushed {
            _ if copy.drift.is_some() && copy.resolution.is_none() => CopyState::Drift,
            _ if !copy.error.is_empty() => CopyState::Failed,
            _ if copy.resolution.is_some() => CopyState::Pending,
            Some((route, secret)) if copy.is_current(route, secret) => CopyState::Synced,
            Some(_) => CopyState::Pending,
            None if is_pull => CopyState::Synced,
            None if self.routes.get(&copy.route).is_some_and(|route| route.removes_copy_of(secret)) => CopyState::Pending,
            None => CopyState::Kept,
        }
    }

    /// Counts the secrets of a route in one store. It costs as much as there are secrets in the route's folder and rows in the store.
    #[must_use]
    pub fn progress(&self, route: &Route, store: &IdentityName, secrets: &Secrets) -> Progress {
        let mut progress = Progress::default();
        let mut add = |state: CopyState, secret: Option<&Secret>| {
            progress.counts[state as usize] += 1;
            if let Some(version) =
                secret.and_then(Secret::live).filter(|_| matches!(state, CopyState::Pending | CopyState::Failed))
            {
                let since = version.created.max(route.updated);
                progress.oldest = Some(progress.oldest.map_or(since, |oldest| oldest.min(since)));
            }
        };
        for copy in self.copies_from(store, "").filter(|copy| copy.route == route.name) {
            let secret = secrets.get(&copy.path).map(Arc::as_ref);
            add(self.state_of(copy, secret), secret);
        }
        for secret in self.pushed_by(route, store, secrets) {
            if self.copy(store, &secret.path).is_none_or(|copy| copy.route != route.name) {
                add(CopyState::Pending, Some(secret));
            }
        }
        progress
    }

    /// The secrets that a route pushes to one of its stores.
    pub fn pushed_by<'a>(
        &'a self,
        route: &'a Route,
        store: &'a IdentityName,
        secrets: &'a Secrets,
    ) -> impl Iterator<Item = &'a Arc<Secret>> {
        secrets
            .values_from(route.prefix.as_str())
            .take_while(|secret| route.direction == Direction::Push && secret.path.as_str().starts_with(&route.prefix))
            .filter(move |secret| self.push_route(store, secret).is_some_and(|selected| selected.name == route.name))
    }

    /// Returns a copy with this route added or replaced, for a dry run.
    #[must_use]
    pub fn with_route(&self, route: Arc<Route>) -> EnvironmentStores {
        let mut changed = EnvironmentStores { routes_by_folder: Cached::default(), ..self.clone() };
        changed.routes.load(route.name.clone(), route);
        changed
    }
}
