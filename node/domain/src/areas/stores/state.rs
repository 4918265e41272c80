//! The state of stores, and how events change it.

use super::{
    CopyStep, EnvironmentStores, Route, RouteStep, ScanGaps, Store, StoreCopy, StoreStep, StoresCommand, StoresEvent,
    StoresSystemCommand,
};
use crate::areas::Area;
use crate::ids::{EnvironmentName, IdentityName, SecretPath};
use crate::record::{Digest, RecordContext};
use crate::schemas;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, LazyLock};

/// The stores, routes and copies of all environments.
#[derive(Clone, Debug, Default)]
pub struct Stores {
    /// Invariant: each has a store.
    environments: OrdMap<EnvironmentName, EnvironmentStores>,
}

/// One row of the state. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum StoresRow {
    Store(EnvironmentName, Arc<Store>),
    Route(EnvironmentName, Arc<Route>),
    Copy(EnvironmentName, Arc<StoreCopy>),
    /// A route, one of its stores, and what the last scan left out there.
    ScanGaps(EnvironmentName, IdentityName, IdentityName, Arc<ScanGaps>),
    /// The store and path of a copy whose error is that the backup store's value was rejected.
    BackupValueRejected(EnvironmentName, IdentityName, SecretPath),
}

schemas! {
    kind = Stores::ROWS;
    pub StoreRows = |env: &EnvironmentName, _: &IdentityName, store: &Arc<Store>| StoresRow::Store(env.clone(), store.clone());
    pub RouteRows = |env: &EnvironmentName, _: &IdentityName, route: &Arc<Route>| StoresRow::Route(env.clone(), route.clone());
    pub(super) CopyRows = |env: &EnvironmentName, _: &SecretPath, copy: &Arc<StoreCopy>| {
        StoresRow::Copy(env.clone(), copy.clone())
    };
    pub(super) GapRows = |env: &EnvironmentName, key: &(IdentityName, IdentityName), gaps: &Arc<ScanGaps>| {
        StoresRow::ScanGaps(env.clone(), key.0.clone(), key.1.clone(), gaps.clone())
    };
    pub(super) RejectionRows = |env: &EnvironmentName, key: &(IdentityName, SecretPath), _: &()| {
        StoresRow::BackupValueRejected(env.clone(), key.0.clone(), key.1.clone())
    };
}

impl Stores {
    /// The stores, routes and copies of one environment.
    #[must_use]
    pub fn of(&self, environment: &EnvironmentName) -> &EnvironmentStores {
        static EMPTY: LazyLock<EnvironmentStores> = LazyLock::new(EnvironmentStores::default);
        self.environments.get(environment).unwrap_or(&EMPTY)
    }

    /// The environments that have a store.
    pub fn environments(&self) -> impl Iterator<Item = (&EnvironmentName, &EnvironmentStores)> {
        self.environments.iter()
    }

    /// Whether the cluster has no store.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.environments.is_empty()
    }

    /// Pauses every store, after a restore.
    pub(crate) fn pause_all(&mut self, digest: &mut Digest) {
        for (environment, env) in &self.environments.clone() {
            for store in env.stores.values() {
                let paused = Store { is_paused: true, outage: None, ..Store::clone(store) };
                self.put(StoresRow::Store(environment.clone(), Arc::new(paused)), digest);
            }
        }
    }

    pub(crate) fn pause_store(
        &mut self,
        environment: &EnvironmentName,
        name: &str,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let existing = self.of(environment).stores.get(name).ok_or("its store does not exist")?;
        let paused = Store { is_paused: true, outage: None, ..Store::clone(existing) };
        self.put(StoresRow::Store(environment.clone(), Arc::new(paused)), digest);
        Ok(())
    }

    pub(crate) fn pause_route(
        &mut self,
        environment: &EnvironmentName,
        name: &str,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let mut route = Route::clone(self.of(environment).routes.get(name).ok_or("its route does not exist")?);
        route.status.is_paused = true;
        self.put(StoresRow::Route(environment.clone(), Arc::new(route)), digest);
        Ok(())
    }

    fn put(&mut self, row: StoresRow, digest: &mut Digest) {
        let (StoresRow::Store(environment, _)
        | StoresRow::Route(environment, _)
        | StoresRow::Copy(environment, _)
        | StoresRow::ScanGaps(environment, ..)
        | StoresRow::BackupValueRejected(environment, ..)) = &row;
        let env = self.environments.entry(environment.clone()).or_insert_with(|| EnvironmentStores::new(environment));
        match row {
            StoresRow::Store(environment, store) => {
                env.copies.entry(store.name.clone()).or_default();
                env.stores.put_in(&environment, store.name.clone(), store, digest);
            }
            StoresRow::Route(environment, route) => {
                env.routes_by_folder.invalidate();
                env.routes.put_in(&environment, route.name.clone(), route, digest);
            }
            StoresRow::Copy(environment, copy) => {
                let key = (copy.store.clone(), copy.path.clone());
                if env.copy(&copy.store, &copy.path).is_some_and(|old| old.error != copy.error) {
                    env.rejections.remove_in(&environment, &key, digest);
                }
                if copy.has_problem() {
                    env.problems.insert(key);
                } else {
                    env.problems.remove(&key);
                }
                env.copies.entry(copy.store.clone()).or_default().put_in(&environment, copy.path.clone(), copy, digest);
            }
            StoresRow::ScanGaps(environment, route, store, gaps) => {
                env.gaps.put_in(&environment, (route, store), gaps, digest);
            }
            StoresRow::BackupValueRejected(environment, store, path) => {
                env.rejections.put_in(&environment, (store, path), (), digest);
            }
        }
    }

    fn drop_copy(&mut self, environment: &EnvironmentName, copy: &StoreCopy, digest: &mut Digest) -> Result<(), &'static str> {
        let env = self.environments.get_mut(environment).ok_or("its environment has no store")?;
        let old = env.copies.get_mut(&copy.store).and_then(|copies| copies.remove_in(environment, &copy.path, digest));
        let key = (copy.store.clone(), copy.path.clone());
        env.problems.remove(&key);
        env.rejections.remove_in(environment, &key, digest);
        old.map(drop).ok_or("its copy does not exist")
    }

    fn drop_store(&mut self, environment: &EnvironmentName, store: &Store, digest: &mut Digest) -> Result<(), &'static str> {
        let env = self.environments.get_mut(environment).ok_or("its environment has no store")?;
        env.stores.remove_in(environment, &store.name, digest).ok_or("its store does not exist")?;
        if env.copies.remove(&store.name).is_some_and(|copies| !copies.is_empty()) {
            return Err("its store still has copies");
        }
        if env.stores.is_empty() {
            self.environments.remove(environment);
        }
        Ok(())
    }

    fn fold_route(
        &mut self,
        environment: &EnvironmentName,
        step: RouteStep,
        route: &Arc<Route>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let is_deleted = matches!(step, RouteStep::Deleted | RouteStep::Removed);
        let before = self.of(environment).clone();
        let stores = before.routes.get(&route.name).into_iter().flat_map(|old| old.stores());
        for store in stores.filter(|store| is_deleted || !route.has_copies_in(store)) {
            for copy in before.copies_from(store, "").filter(|copy| copy.route == route.name) {
                self.drop_copy(environment, copy, digest)?;
            }
        }
        if let Some((env, old)) = self.environments.get_mut(environment).zip(before.routes.get(&route.name)) {
            for (store, scan) in &old.status.scans {
                if is_deleted || route.status.scans.get(store) != Some(scan) {
                    env.gaps.remove_in(environment, &(route.name.clone(), store.clone()), digest);
                }
            }
        }
        if !is_deleted {
            self.put(StoresRow::Route(environment.clone(), route.clone()), digest);
            return Ok(());
        }
        let old = self.environments.get_mut(environment).and_then(|env| {
            env.routes_by_folder.invalidate();
            env.routes.remove_in(environment, &route.name, digest)
        });
        old.map(drop).ok_or("its route does not exist")
    }
}

impl Area for Stores {
    type Command = StoresCommand;
    type SystemCommand = StoresSystemCommand;
    type Event = StoresEvent;
    type Row = StoresRow;

    const ROWS: u8 = 196;

    fn fold(&mut self, event: &StoresEvent, _ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        let environment = event.environment();
        match event {
            StoresEvent::Store { step: StoreStep::Deleted, store, .. } => self.drop_store(environment, store, digest)?,
            StoresEvent::Store { store, .. } => self.put(StoresRow::Store(environment.clone(), store.clone()), digest),
            StoresEvent::Route { step, route, .. } => self.fold_route(environment, *step, route, digest)?,
            StoresEvent::Copy { step, copy, .. } if step.drops_row() => self.drop_copy(environment, copy, digest)?,
            StoresEvent::Copy { step, copy, .. } => {
                self.put(StoresRow::Copy(environment.clone(), copy.clone()), digest);
                if *step == CopyStep::BackupValueRejected {
                    self.put(StoresRow::BackupValueRejected(environment.clone(), copy.store.clone(), copy.path.clone()), digest);
                }
            }
            StoresEvent::ScannedWithGaps { route, store, gaps, .. } => {
                self.fold_route(environment, RouteStep::Scanned, route, digest)?;
                self.put(StoresRow::ScanGaps(environment.clone(), route.name.clone(), store.clone(), gaps.clone()), digest);
            }
            StoresEvent::Sending { copies, .. } => {
                copies.iter().for_each(|copy| self.put(StoresRow::Copy(environment.clone(), copy.clone()), digest));
            }
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = StoresRow> + '_ {
        self.environments.iter().flat_map(|(environment, env)| {
            let stores = env.stores.values().map(|store| StoresRow::Store(environment.clone(), store.clone()));
            let routes = env.routes.values().map(|route| StoresRow::Route(environment.clone(), route.clone()));
            let copies = env.all_copies().map(|copy| StoresRow::Copy(environment.clone(), copy.clone()));
            let gaps = env.gaps.iter().map(|((route, store), gaps)| {
                StoresRow::ScanGaps(environment.clone(), route.clone(), store.clone(), gaps.clone())
            });
            let rejections = env
                .rejections
                .keys()
                .map(|(store, path)| StoresRow::BackupValueRejected(environment.clone(), store.clone(), path.clone()));
            stores.chain(routes).chain(copies).chain(gaps).chain(rejections)
        })
    }

    fn load_row(&mut self, row: StoresRow) {
        self.put(row, &mut Digest::disabled());
    }

    fn new_names<'a>(&self, event: &'a StoresEvent) -> Vec<&'a str> {
        match event {
            StoresEvent::Store { step: StoreStep::Put, store, .. } => {
                store.options.values().map(String::as_str).chain([store.name.as_str()]).collect()
            }
            StoresEvent::Route { step: RouteStep::Put, route, .. } => {
                let texts = [&route.prefix, &route.remote_prefix, &route.field].into_iter().chain(&route.tags);
                texts.map(String::as_str).chain([route.name.as_str()]).collect()
            }
            _ => Vec::new(),
        }
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
