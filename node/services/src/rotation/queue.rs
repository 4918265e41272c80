//! The queue of secrets to rotate, ordered by due time. It is updated incrementally, so that only changed secrets are
//! re-evaluated, even among a million.

use super::calendar::Calendar;
use node_domain::State;
use node_domain::areas::posture::ExpirySettings;
use node_domain::decide::Trigger;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretId, Stamp};
use node_domain::rotation::{EnvironmentRotations, Phase, Run, Target};
use node_domain::secret::Secret;
use node_domain::state::Environment;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// The due time of emergency rotations, which come first because the value may have leaked.
const URGENT: Stamp = Stamp(0);
/// The due time of requested rotations, which come before scheduled ones.
const REQUESTED: Stamp = Stamp(1);
/// Delay after a new version before checking whether the old version's readers have read it.
const READER_CHECK_MS: u64 = 60 * 1000;

/// A secret that is due.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct DueRotation {
    pub(super) environment: EnvironmentName,
    pub(super) secret: SecretId,
    /// Whether the rotation was requested or is in progress, and so skips the pacing delay.
    pub(super) has_priority: bool,
}

/// The rotation queues of all environments.
#[derive(Default)]
pub(super) struct Queue {
    environments: BTreeMap<EnvironmentName, EnvironmentQueue>,
}

/// The rotation queue of one environment.
struct EnvironmentQueue {
    /// The state as of the last sync, against which changes are found.
    env: Environment,
    rotation: EnvironmentRotations,
    expiry: ExpirySettings,
    is_unsealed: bool,
    /// Ids are bit-reversed to spread out consecutive secrets, which often share a target.
    due: BTreeSet<(Stamp, u64)>,
    /// Invariant: each secret's time in `due`.
    due_at: HashMap<SecretId, Stamp>,
    /// Invariant: each was made from the schedule that `rotation` has for its target.
    calendars: HashMap<Target, Option<Arc<Calendar>>>,
}

impl Queue {
    /// Applies the changes since the last sync.
    pub(super) fn sync(&mut self, state: &State) {
        self.environments.retain(|name, _| state.environment(name).is_ok());
        for env in state.environments() {
            let name = &env.metadata.name;
            let rotation = state.rotation().environment(name);
            if rotation.is_idle() {
                self.environments.remove(name);
                continue;
            }
            let is_unsealed = state.keys().sealed(name).is_none();
            // A changed expiry period moves the due dates of all secrets of a type, so the queue is rebuilt.
            let expiry = state.areas().posture.expiry();
            match self.environments.get_mut(name).filter(|queue| queue.expiry == *expiry) {
                Some(queue) => queue.sync(env, rotation, is_unsealed),
                None => drop(self.environments.insert(name.clone(), EnvironmentQueue::new(env, rotation, expiry, is_unsealed))),
            }
        }
    }

    /// Removes and returns the most urgent secret that is due at `now` and not `busy`.
    pub(super) fn pop(&mut self, now: Stamp, busy: &HashSet<(EnvironmentName, SecretId)>) -> Option<DueRotation> {
        let first = |(name, queue): (&EnvironmentName, &EnvironmentQueue)| {
            let due = queue.due.range(..=(now, u64::MAX)).filter(|_| queue.is_unsealed);
            let mut free = due.filter(|(_, id)| !busy.contains(&(name.clone(), SecretId(id.reverse_bits()))));
            free.next().map(|entry| (*entry, name.clone()))
        };
        let ((due, id), environment) = self.environments.iter().filter_map(first).min()?;
        let secret = SecretId(id.reverse_bits());
        let queue = self.environments.get_mut(&environment)?;
        queue.remove(secret);
        let has_priority = due <= REQUESTED || queue.rotation.runs.contains_key(&secret);
        Some(DueRotation { environment, secret, has_priority })
    }

    /// Queues a secret again for `at`, unless a sync has already queued it.
    pub(super) fn requeue(&mut self, item: &DueRotation, at: Stamp) {
        if let Some(queue) = self.environments.get_mut(&item.environment)
            && !queue.due_at.contains_key(&item.secret)
        {
            queue.insert(item.secret, at);
        }
    }

    /// Counts the queued secrets that are due at `now`.
    pub(super) fn due_count(&self, now: Stamp) -> usize {
        self.environments.values().map(|queue| queue.due.range(..=(now, u64::MAX)).count()).sum()
    }
}

impl EnvironmentQueue {
    fn new(env: &Environment, rotation: &EnvironmentRotations, expiry: &ExpirySettings, is_unsealed: bool) -> EnvironmentQueue {
        let due = BTreeSet::new();
        let due_at = HashMap::new();
        let calendars = HashMap::new();
        let mut queue = EnvironmentQueue {
            env: env.clone(),
            rotation: rotation.clone(),
            expiry: expiry.clone(),
            is_unsealed,
            due,
            due_at,
            calendars,
        };
        env.secrets.values().for_each(|secret| queue.reschedule(secret.id));
        queue
    }

    fn sync(&mut self, env: &Environment, rotation: &EnvironmentRotations, is_unsealed: bool) {
        let mut changed: Vec<SecretId> = env.changed_since(&self.env).map(|secret| secret.id).collect();
        changed.extend(rotation.changed_since(&self.rotation));
        for target in rotation.rescheduled_since(&self.rotation) {
            self.calendars.remove(target);
            changed.extend(matching_secrets(env, target));
        }
        self.env = env.clone();
        self.rotation = rotation.clone();
        self.is_unsealed = is_unsealed;
        changed.into_iter().for_each(|secret| self.reschedule(secret));
    }

    /// Recomputes a secret's due time, and queues it if it has one.
    fn reschedule(&mut self, secret: SecretId) {
        self.remove(secret);
        if let Some(at) = self.next_due(secret) {
            self.insert(secret, at);
        }
    }

    fn insert(&mut self, secret: SecretId, at: Stamp) {
        self.due.insert((at, secret.0.reverse_bits()));
        self.due_at.insert(secret, at);
    }

    fn remove(&mut self, secret: SecretId) {
        if let Some(at) = self.due_at.remove(&secret) {
            self.due.remove(&(at, secret.0.reverse_bits()));
        }
    }

    /// Returns when a secret next needs processing.
    fn next_due(&mut self, id: SecretId) -> Option<Stamp> {
        let requested =
            self.rotation.queued.get(&id).map(|requested| if requested.asked.is_emergency { URGENT } else { REQUESTED });
        if let Some(run) = self.rotation.runs.get(&id) {
            let is_urgent = run.is_emergency() && run.failures == 0;
            // With a single user, a value written during the grace period must reach the target immediately.
            let is_single_user = run.beginning.account.as_ref().is_some_and(|account| account.other.is_empty());
            if is_single_user
                && run.phase == Phase::Grace
                && self.env.secret_by_id(id).is_some_and(|secret| secret.newest != run.version)
            {
                return requested.or(Some(REQUESTED));
            }
            // Check early even if the minimum grace period is long, so that the alert about readers of the old key is raised in
            // time.
            if !is_urgent && run.phase == Phase::Grace && self.rotation.issuer_of(&run.beginning).is_some() {
                return requested.or(Some(next_check(run).min(run.since.plus_ms(READER_CHECK_MS))));
            }
            return requested.or(Some(if is_urgent { URGENT } else { next_check(run) }));
        }
        if requested.is_some() {
            return requested;
        }
        let secret = self.env.secret_by_id(id)?.clone();
        let calendar =
            self.calendar(&secret).filter(|_| self.rotation.custody(&secret).objection(Trigger::Schedule).is_none())?;
        Some(calendar.earliest_start(calendar.next_due(&self.rotation, &self.expiry, &secret)?))
    }

    /// Returns the calendar of the schedule that applies to a secret, cached per schedule.
    fn calendar(&mut self, secret: &Secret) -> Option<Arc<Calendar>> {
        let schedule = self.rotation.schedule(secret)?;
        if let Some(calendar) = self.calendars.get(&schedule.target) {
            return calendar.clone();
        }
        let calendar = Calendar::new(schedule).map(Arc::new);
        if let Err(why) = &calendar {
            tracing::error!(schedule = %schedule.target, %why, "a rotation schedule cannot be evaluated on this node");
        }
        self.calendars.insert(schedule.target.clone(), calendar.clone().ok());
        calendar.ok()
    }
}

fn next_check(run: &Run) -> Stamp {
    if run.phase != Phase::Grace {
        return run.retry_at();
    }
    run.grace_ends().min(run.since.plus_ms(run.beginning.grace_ms.0.max(READER_CHECK_MS)))
}

/// Returns the secrets that a schedule's target may cover.
fn matching_secrets(env: &Environment, target: &Target) -> Vec<SecretId> {
    match target {
        Target::Secret(path) => env.secrets.get(path).map(|secret| secret.id).into_iter().collect(),
        Target::Folder(name) => {
            let folder = Folder::parse(name).unwrap_or_default();
            env.under(&folder, "").map(|secret| secret.id).collect()
        }
        Target::Kind(kind) => env.secrets.values().filter(|secret| secret.about.kind == *kind).map(|secret| secret.id).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rotation::calendar::tests::schedule;
    use node_core::testing::fixture;
    use node_domain::rotation::{GeneratorKind, When};

    #[test]
    fn a_schedule_that_is_made_again_counts_although_it_has_the_version_of_the_old_one() {
        let mut world = fixture();
        world.put("production", "a", "value");
        let home = world.state.environment(&EnvironmentName::parse("production").unwrap()).unwrap();
        let scheduled = |when| {
            let mut rotation = EnvironmentRotations::default();
            let mut schedule = schedule(when, None);
            schedule.generator.kind = Some(GeneratorKind::Password);
            rotation.schedules.insert(schedule.target.clone(), Arc::new(schedule));
            rotation
        };
        let mut line = EnvironmentQueue::new(home, &scheduled(When::Never), &ExpirySettings::default(), true);
        assert!(line.due.is_empty());
        line.sync(home, &scheduled(When::Monthly), true);
        assert_eq!(line.due.len(), 1);
    }
}
