//! The stored end dates.

use super::{LifecycleCommand, LifecycleEvent, LifecycleSystemCommand};
use crate::areas::Area;
use crate::areas::entities::EntityId;
use crate::ids::{EnvironmentName, PrincipalName, Stamp};
use crate::record::{Digest, RecordContext, Table};
use crate::schemas;
use imbl::OrdSet;
use serde::{Deserialize, Serialize};

/// What an end date is stored for. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PersonKey {
    Login(PrincipalName),
    Entity(EntityId),
}

/// The end dates of people.
#[derive(Clone, Debug, Default)]
pub struct Lifecycle {
    /// The dates that the leader has yet to act on.
    pending: Table<PendingRows>,
    /// Invariant: derived from `pending`.
    by_date: OrdSet<(Stamp, PersonKey)>,
    /// The dates at which users and entities were disabled. A row is removed when they are enabled or deleted.
    reached: Table<ReachedRows>,
}

/// A row of a snapshot. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LifecycleRow {
    Pending(PersonKey, Stamp),
    Reached(PersonKey, Stamp),
}

schemas! {
    kind = Lifecycle::ROWS;
    PendingRows = |key: &PersonKey, ends: &Stamp| LifecycleRow::Pending(key.clone(), *ends);
    ReachedRows = |key: &PersonKey, ends: &Stamp| LifecycleRow::Reached(key.clone(), *ends);
}

impl Lifecycle {
    /// The keys whose end date has passed at `now`, and has not been acted on, earliest first.
    pub fn due(&self, now: Stamp) -> impl Iterator<Item = &PersonKey> {
        self.by_date.iter().take_while(move |(ends, _)| *ends <= now).map(|(_, key)| key)
    }

    /// Whether [`Lifecycle::due`] has any key. Every request asks this, so it allocates no iterator.
    pub(crate) fn has_due(&self, now: Stamp) -> bool {
        self.by_date.get_min().is_some_and(|(ends, _)| *ends <= now)
    }

    pub(crate) fn pending(&self, key: &PersonKey) -> Option<Stamp> {
        self.pending.get(key).copied()
    }

    pub(crate) fn pending_count(&self) -> usize {
        self.pending.len()
    }

    pub(crate) fn reached(&self, key: &PersonKey) -> Option<Stamp> {
        self.reached.get(key).copied()
    }

    /// Replaces all that is stored for `key`.
    pub(crate) fn set(&mut self, key: &PersonKey, ends: Option<Stamp>, digest: &mut Digest) {
        if let Some(old) = self.pending(key) {
            self.by_date.remove(&(old, key.clone()));
        }
        self.by_date.extend(ends.map(|ends| (ends, key.clone())));
        self.pending.set(key.clone(), ends, digest);
        self.forget_reached(key, digest);
    }

    pub(crate) fn forget_reached(&mut self, key: &PersonKey, digest: &mut Digest) {
        self.reached.remove(key, digest);
    }

    fn reach(&mut self, key: &PersonKey, digest: &mut Digest) {
        // No record deletes a login of an identity provider, so its row would stay forever. Its entity has the date.
        let is_kept = !matches!(key, PersonKey::Login(login) if login.as_str().contains('/'));
        let ends = self.pending(key).filter(|_| is_kept);
        self.set(key, None, digest);
        self.reached.set(key.clone(), ends, digest);
    }
}

impl Area for Lifecycle {
    type Command = LifecycleCommand;
    type SystemCommand = LifecycleSystemCommand;
    type Event = LifecycleEvent;
    type Row = LifecycleRow;

    const ROWS: u8 = 219;

    fn fold(&mut self, event: &LifecycleEvent, _ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            LifecycleEvent::EndDateSet { keys, ends, .. } => keys.iter().for_each(|key| self.set(key, *ends, digest)),
            LifecycleEvent::EndDateReached { keys, .. } => keys.iter().for_each(|key| self.reach(key, digest)),
            // It changes only tokens.
            LifecycleEvent::SignedOut { .. } => {}
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = LifecycleRow> + '_ {
        let pending = self.pending.iter().map(|(key, ends)| LifecycleRow::Pending(key.clone(), *ends));
        pending.chain(self.reached.iter().map(|(key, ends)| LifecycleRow::Reached(key.clone(), *ends)))
    }

    fn load_row(&mut self, row: LifecycleRow) {
        match row {
            LifecycleRow::Pending(key, ends) => {
                self.by_date.insert((ends, key.clone()));
                self.pending.load(key, ends);
            }
            LifecycleRow::Reached(key, ends) => self.reached.load(key, ends),
        }
    }

    fn new_names<'a>(&self, _event: &'a LifecycleEvent) -> Vec<&'a str> {
        // Its events name only people who exist.
        Vec::new()
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
