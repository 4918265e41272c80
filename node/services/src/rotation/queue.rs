//! Secrets that will change, in the order in which they are due. It follows the state at the cost of what has changed in it: of a million
//! secrets, those alone are looked at again that somebody wrote to.

use super::calendar::Calendar;
use node_domain::State;
use node_domain::areas::posture::ExpirySettings;
use node_domain::decide::Trigger;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretId, Stamp};
use node_domain::rotation::{Home, Phase, Run, Target};
use node_domain::secret::Secret;
use node_domain::state::Environment;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// Before everything else: somebody may know the value.
const URGENT: Stamp = Stamp(0);
/// Before everything that a schedule wants.
const ASKED: Stamp = Stamp(1);
/// How soon after its new version it is looked whether readers of the old one have come.
const READERS_MS: u64 = 60 * 1000;

/// A secret whose time has come.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Item {
    pub(super) environment: EnvironmentName,
    pub(super) secret: SecretId,
    /// Whether somebody asked for it, or it is under way: it does not wait for others.
    pub(super) is_pressing: bool,
}

/// What is due in all environments.
#[derive(Default)]
pub(super) struct Queue {
    lines: BTreeMap<EnvironmentName, Line>,
}

/// What is due in one environment.
struct Line {
    /// What the line goes by: the newest state that it has followed.
    home: Environment,
    rotation: Home,
    expiry: ExpirySettings,
    is_open: bool,
    /// Ids are reversed bit by bit, so that neighbours, which are often of one system, do not come one after the other.
    due: BTreeSet<(Stamp, u64)>,
    /// Invariant: where each secret stands in `due`.
    places: HashMap<SecretId, Stamp>,
    /// Invariant: each was made from the schedule that `rotation` has for its target.
    calendars: HashMap<Target, Option<Arc<Calendar>>>,
}

impl Queue {
    /// Takes in what has changed.
    pub(super) fn follow(&mut self, state: &State) {
        self.lines.retain(|name, _| state.environment(name).is_ok());
        for home in state.environments() {
            let name = &home.about.name;
            let rotation = state.rotation().of(name);
            if rotation.is_idle() {
                self.lines.remove(name);
                continue;
            }
            let is_open = state.keys().sealed(name).is_none();
            // Another period moves the dates of all secrets of a type.
            let expiry = state.areas().posture.expiry();
            match self.lines.get_mut(name).filter(|line| line.expiry == *expiry) {
                Some(line) => line.follow(home, rotation, is_open),
                None => drop(self.lines.insert(name.clone(), Line::new(home, rotation, expiry, is_open))),
            }
        }
    }

    /// Takes out what is due at `now` and most urgent, unless it is `busy`.
    pub(super) fn pop(&mut self, now: Stamp, busy: &HashSet<(EnvironmentName, SecretId)>) -> Option<Item> {
        let first = |(name, line): (&EnvironmentName, &Line)| {
            let due = line.due.range(..=(now, u64::MAX)).filter(|_| line.is_open);
            let mut free = due.filter(|(_, id)| !busy.contains(&(name.clone(), SecretId(id.reverse_bits()))));
            free.next().map(|place| (*place, name.clone()))
        };
        let ((due, id), environment) = self.lines.iter().filter_map(first).min()?;
        let secret = SecretId(id.reverse_bits());
        let line = self.lines.get_mut(&environment)?;
        line.take_out(secret);
        let is_pressing = due <= ASKED || line.rotation.runs.contains_key(&secret);
        Some(Item { environment, secret, is_pressing })
    }

    /// Looks at a secret again at `at`, unless something changes before.
    pub(super) fn again(&mut self, item: &Item, at: Stamp) {
        if let Some(line) = self.lines.get_mut(&item.environment)
            && !line.places.contains_key(&item.secret)
        {
            line.put(item.secret, at);
        }
    }

    /// How many wait whose time has come.
    pub(super) fn waiting(&self, now: Stamp) -> usize {
        self.lines.values().map(|line| line.due.range(..=(now, u64::MAX)).count()).sum()
    }
}

impl Line {
    fn new(home: &Environment, rotation: &Home, expiry: &ExpirySettings, is_open: bool) -> Line {
        let (due, places, calendars) = (BTreeSet::new(), HashMap::new(), HashMap::new());
        let mut line =
            Line { home: home.clone(), rotation: rotation.clone(), expiry: expiry.clone(), is_open, due, places, calendars };
        home.secrets.values().for_each(|secret| line.place(secret.id));
        line
    }

    fn follow(&mut self, home: &Environment, rotation: &Home, is_open: bool) {
        let mut changed: Vec<SecretId> = home.changed_since(&self.home).map(|secret| secret.id).collect();
        changed.extend(rotation.changed_since(&self.rotation));
        for target in rotation.rescheduled_since(&self.rotation) {
            self.calendars.remove(target);
            changed.extend(about(home, target));
        }
        (self.home, self.rotation, self.is_open) = (home.clone(), rotation.clone(), is_open);
        changed.into_iter().for_each(|secret| self.place(secret));
    }

    /// Puts a secret where it belongs now, if anywhere.
    fn place(&mut self, secret: SecretId) {
        self.take_out(secret);
        if let Some(at) = self.moment(secret) {
            self.put(secret, at);
        }
    }

    fn put(&mut self, secret: SecretId, at: Stamp) {
        self.due.insert((at, secret.0.reverse_bits()));
        self.places.insert(secret, at);
    }

    fn take_out(&mut self, secret: SecretId) {
        if let Some(at) = self.places.remove(&secret) {
            self.due.remove(&(at, secret.0.reverse_bits()));
        }
    }

    /// When something is to be done for a secret.
    fn moment(&mut self, id: SecretId) -> Option<Stamp> {
        let wish = self.rotation.wishes.get(&id).map(|wish| if wish.asked.is_emergency { URGENT } else { ASKED });
        if let Some(run) = self.rotation.runs.get(&id) {
            let hurried = run.is_emergency() && run.failures == 0;
            // With one user, a value that is written during the grace period has to reach the outside system at once.
            let is_alone = run.beginning.account.as_ref().is_some_and(|account| account.other.is_empty());
            if is_alone
                && run.phase == Phase::Grace
                && self.home.secret_by_id(id).is_some_and(|secret| secret.newest != run.version)
            {
                return wish.or(Some(ASKED));
            }
            // The alert about readers of an old key is due before even a long minimum grace period ends.
            if !hurried && run.phase == Phase::Grace && self.rotation.issuer_of(&run.beginning).is_some() {
                return wish.or(Some(next_look(run).min(run.since.plus_ms(READERS_MS))));
            }
            return wish.or(Some(if hurried { URGENT } else { next_look(run) }));
        }
        if wish.is_some() {
            return wish;
        }
        let secret = self.home.secret_by_id(id)?.clone();
        let calendar =
            self.calendar(&secret).filter(|_| self.rotation.custody(&secret).objection(Trigger::Schedule).is_none())?;
        Some(calendar.opening(calendar.due_of(&self.rotation, &self.expiry, &secret)?))
    }

    /// The calendar of the schedule that counts for a secret: each is made once.
    fn calendar(&mut self, secret: &Secret) -> Option<Arc<Calendar>> {
        let schedule = self.rotation.schedule(secret)?;
        if let Some(calendar) = self.calendars.get(&schedule.target) {
            return calendar.clone();
        }
        let calendar = Calendar::of(schedule).map(Arc::new);
        if let Err(why) = &calendar {
            tracing::error!(schedule = %schedule.target, %why, "a rotation schedule cannot be evaluated on this node");
        }
        self.calendars.insert(schedule.target.clone(), calendar.clone().ok());
        calendar.ok()
    }
}

fn next_look(run: &Run) -> Stamp {
    if run.phase != Phase::Grace {
        return run.tried_from();
    }
    run.grace_ends().min(run.since.plus_ms(run.beginning.grace_ms.0.max(READERS_MS)))
}

/// Secrets that a schedule may be about.
fn about(home: &Environment, target: &Target) -> Vec<SecretId> {
    match target {
        Target::Secret(path) => home.secrets.get(path).map(|secret| secret.id).into_iter().collect(),
        Target::Folder(name) => {
            let folder = Folder::parse(name).unwrap_or_default();
            home.under(&folder, "").map(|secret| secret.id).collect()
        }
        Target::Kind(kind) => home.secrets.values().filter(|secret| secret.about.kind == *kind).map(|secret| secret.id).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rotation::calendar::tests::schedule;
    use node_core::testing::world;
    use node_domain::rotation::When;

    #[test]
    fn a_schedule_that_is_made_again_counts_although_it_has_the_version_of_the_old_one() {
        let mut world = world();
        world.put("production", "a", "value");
        let home = world.state.environment(&EnvironmentName::parse("production").unwrap()).unwrap();
        let scheduled = |when| {
            let (mut rotation, schedule) = (Home::default(), schedule(when, None));
            rotation.schedules.insert(schedule.target.clone(), Arc::new(schedule));
            rotation
        };
        let mut line = Line::new(home, &scheduled(When::Never), &ExpirySettings::default(), true);
        assert!(line.due.is_empty());
        line.follow(home, &scheduled(When::Monthly), true);
        assert_eq!(line.due.len(), 1);
    }
}
