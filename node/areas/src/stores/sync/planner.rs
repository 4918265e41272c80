//! Chooses the sync task for one secret from the state alone. Nothing is decrypted or sent here.
//!
//! The secret's row (`StoreCopy`) is its last recorded sync state in one store.

use super::scans::PendingScan;
use crate::stores::client::kind_of;
use crate::stores::names::counterpart;
use node_domain::State;
use node_domain::areas::stores::{Direction, EnvironmentStores, Keep, Route, Store, StoreCopy};
use node_domain::ids::{EnvironmentName, SecretPath, Stamp};
use node_domain::secret::Secret;
use node_domain::state::Environment;
use std::collections::HashMap;
use std::sync::Arc;

/// AWS keeps 100 versions and deletes none that is younger than a day. So after this many writes in a day, they are paced.
const DAILY_BURST: u32 = 50;
const PACE_MS: u64 = 30 * 60 * 1000;
pub(super) const DAY_MS: u64 = 24 * 60 * 60 * 1000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Task {
    Send,
    /// Compare the store's version with the row.
    Inspect,
    Remove,
    Pull,
    Resolve(Keep),
    /// Record the row as it is planned.
    Record,
    /// Drop the row.
    Release,
    Fail(String),
    /// A send is needed, but is delayed by pacing (see `DAILY_BURST`). A scan still inspects the secret meanwhile.
    Wait,
}

pub(super) struct PlannedTask {
    pub(super) route: Arc<Route>,
    /// The row to start from.
    pub(super) copy: StoreCopy,
    pub(super) secret: Option<Arc<Secret>>,
    pub(super) task: Task,
    /// The name under which a scan has listed it.
    pub(super) listed_name: Option<String>,
}

#[derive(Default)]
pub(super) struct Planner {
    /// The path that owns each remote name. It detects collisions, because several paths can map to the same name.
    claims: HashMap<String, SecretPath>,
}

/// One secret in one store, as one state has it.
struct Subject<'a> {
    state: &'a State,
    environment: &'a Environment,
    stores: &'a EnvironmentStores,
    store: &'a Store,
    path: &'a SecretPath,
    old: Option<&'a StoreCopy>,
    secret: Option<&'a Secret>,
    now: Stamp,
}

type Choice<'a> = Option<(&'a Arc<Route>, StoreCopy, Task)>;

/// The store and the direction that a task is planned for.
#[derive(Clone, Copy)]
pub(super) struct SyncScope<'a> {
    pub(super) environment: &'a EnvironmentName,
    pub(super) store: &'a Store,
    pub(super) direction: Direction,
}

impl Planner {
    pub(super) fn from_copies<'a>(copies: impl Iterator<Item = &'a Arc<StoreCopy>>) -> Planner {
        let written = copies.filter(|copy| copy.remote.is_some() || copy.intent != 0);
        Planner { claims: written.map(|copy| (copy.name.clone(), copy.path.clone())).collect() }
    }

    /// `None` if there is nothing to do.
    pub(super) fn plan(
        &mut self,
        state: &State,
        scope: SyncScope<'_>,
        path: &SecretPath,
        scanned: Option<&PendingScan>,
        now: Stamp,
    ) -> Option<PlannedTask> {
        let SyncScope { environment: name, store, direction } = scope;
        let environment = state.environment(name).ok()?;
        let stores = state.areas().stores.of(name);
        let old = stores.copy(&store.name, path).map(Arc::as_ref);
        let secret = environment.secrets.get(path);
        let subject = Subject { state, environment, stores, store, path, old, secret: secret.map(Arc::as_ref), now };
        let (route, copy, task) = match direction {
            Direction::Push => self.push(&subject, scanned.is_some())?,
            Direction::Pull => pull(&subject, scanned)?,
        };
        let listed_name = scanned.and_then(|scanned| scanned.listed_name.clone());
        Some(PlannedTask { route: route.clone(), copy, secret: secret.cloned(), task, listed_name })
    }

    fn push<'a>(&mut self, subject: &Subject<'a>, is_scanned: bool) -> Choice<'a> {
        let Subject { stores, store, path, old, .. } = *subject;
        let Some((secret, route)) = subject.secret.and_then(|secret| Some((secret, stores.push_route(&store.name, secret)?)))
        else {
            return self.leftover(subject);
        };
        let target = route.target(path);
        let named = kind_of(store).remote_name(&target).map_err(|error| error.to_string());
        let name = named.clone().unwrap_or_else(|_| target.clone());
        let copy = match old.filter(|old| old.name == name) {
            Some(old) => {
                let version = if old.field == route.field { old.version } else { 0 };
                StoreCopy { route: route.name.clone(), target, field: route.field.clone(), version, ..old.clone() }
            }
            None if subject.old_route().is_some_and(|old| old.status.is_removing) => return self.leftover(subject),
            None => StoreCopy { turn: old.map_or(0, |old| old.turn), ..StoreCopy::new(route, &store.name, path, name) },
        };
        let task = if old.is_some_and(|old| (&old.route, &old.target) != (&copy.route, &copy.target)) {
            Task::Record
        } else if route.status.is_paused {
            return None;
        } else if let Err(why) = named.and_then(|name| self.claim(subject, name)) {
            Task::Fail(why)
        } else {
            push_task(subject, route, secret, &copy, is_scanned)?
        };
        Some((route, copy, task))
    }

    /// Plans for a row after its secret was deleted, or is no longer pushed to this store.
    fn leftover<'a>(&self, subject: &Subject<'a>) -> Choice<'a> {
        let route = subject.old_route().filter(|route| route.direction == Direction::Push && !route.status.is_paused)?;
        let old = subject.old?;
        let is_taken_over = self.claims.get(&old.name).is_some_and(|owner| owner != subject.path);
        let task = if is_taken_over || (old.remote.is_none() && old.intent == 0) {
            Task::Release
        } else if route.removes_copy_of(subject.secret) {
            Task::Remove
        } else if old.has_problem() {
            // The copy is no longer compared, so clear its problem. If it had drifted, clear `is_created` too, so that a third
            // party's change is never deleted.
            let is_created = old.is_created && old.drift.is_none();
            return Some((
                route,
                StoreCopy { drift: None, resolution: None, error: String::new(), is_created, ..old.clone() },
                Task::Record,
            ));
        } else {
            return None;
        };
        Some((route, old.clone(), task))
    }

    fn claim(&mut self, subject: &Subject<'_>, name: String) -> Result<(), String> {
        let still_has_it = |owner: &&SecretPath| {
            let route =
                subject.environment.secrets.get(*owner).and_then(|secret| subject.stores.push_route(&subject.store.name, secret));
            route.is_some_and(|route| kind_of(subject.store).remote_name(&route.target(owner)).is_ok_and(|own| own == name))
        };
        if let Some(owner) = self.claims.get(&name).filter(|owner| *owner != subject.path).filter(still_has_it) {
            return Err(collision(&name, owner));
        }
        self.claims.insert(name, subject.path.clone());
        Ok(())
    }
}

pub(in crate::stores) fn collision(name: &str, owner: &SecretPath) -> String {
    format!("its name in the store, {name}, collides with that of {owner}: rename one of them")
}

impl<'a> Subject<'a> {
    fn old_route(&self) -> Option<&'a Arc<Route>> {
        self.stores.routes.get(&self.old?.route)
    }

    fn is_paced(&self, copy: &StoreCopy, secret: &Secret) -> bool {
        let (since, count) = copy.writes;
        let run = self.state.rotation().environment(&self.environment.metadata.name).runs.get(&secret.id);
        !kind_of(self.store).min_write_interval().is_zero()
            && count >= DAILY_BURST
            && self.now < since.plus_ms(DAY_MS).min(copy.synced.plus_ms(PACE_MS))
            && !run.is_some_and(|run| run.is_emergency())
    }
}

fn push_task(subject: &Subject<'_>, route: &Route, secret: &Secret, copy: &StoreCopy, is_scanned: bool) -> Option<Task> {
    if let Some(drift) = &copy.drift {
        let automatic = route.overwrites(drift.kind).then_some(Keep::Ours);
        return copy.resolution.or(automatic).map(Task::Resolve).or(is_scanned.then_some(Task::Inspect));
    }
    if copy.is_current(route, secret) {
        return (is_scanned || !copy.is_marked || !copy.error.is_empty()).then_some(Task::Inspect);
    }
    if secret.live().and_then(|live| secret.expires_at(live)).is_some_and(|end| end <= subject.now) {
        return Some(Task::Fail("its newest version has expired".to_owned()));
    }
    Some(if subject.is_paced(copy, secret) { Task::Wait } else { Task::Send })
}

fn pull<'a>(subject: &Subject<'a>, scanned: Option<&PendingScan>) -> Choice<'a> {
    let Subject { stores, store, path, .. } = *subject;
    let route = stores.pull_route(path).filter(|route| route.store == store.name);
    let old = subject.old.filter(|old| route.is_some_and(|route| old.route == route.name && old.target == route.target(path)));
    let listed = scanned.and_then(|scanned| scanned.listed_name.clone());
    let (route, copy) = match (route, old, listed) {
        (Some(route), Some(old), _) => (route, old.clone()),
        (Some(route), None, Some(listed)) => {
            let active = stores.stores.get(stores.active_store(route))?;
            let name =
                if active.name == store.name { listed } else { counterpart(route, &listed, kind_of(active), kind_of(store)) };
            (route, StoreCopy { turn: subject.old.map_or(0, |old| old.turn), ..StoreCopy::new(route, &store.name, path, name) })
        }
        _ => {
            return Some((
                subject.old_route().filter(|route| route.direction == Direction::Pull)?,
                subject.old?.clone(),
                Task::Release,
            ));
        }
    };
    let is_primary = *stores.active_store(route) == store.name;
    let is_rotating = is_primary && copy.drift.is_none() && (copy.rotation.is_wanted || copy.rotation.started.is_some());
    let task = match copy.resolution {
        _ if route.status.is_paused => return None,
        Some(keep) if is_primary => Task::Resolve(keep),
        _ if scanned.is_some() || is_rotating || copy.resolution.is_some() => Task::Pull,
        _ => return None,
    };
    Some((route, copy, task))
}
