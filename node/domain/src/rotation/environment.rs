//! What one environment knows of rotations: nothing of it is ever used for another.

use super::connection::{Connection, SystemKind};
use super::emergency::Emergency;
use super::ledger::KeyLedger;
use super::run::{RotationCause, Run, RunStart};
use super::schedule::{Schedule, Target, When};
use crate::ids::{ConnectionName, SecretId, SecretPath, Stamp};
use crate::policy::vault_settings::ADMINISTRATORS;
use crate::secret::fingerprints::GeneratedFor;
use crate::secret::{Secret, SecretType};
use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

/// That somebody wants a secret changed as soon as possible.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedRotation {
    /// Which secret.
    pub secret: SecretId,
    /// Who wants it.
    pub asked: RotationCause,
    /// Since when.
    pub since: Stamp,
}

/// The rotations of one environment.
#[derive(Clone, Debug, Default)]
pub struct EnvironmentRotations {
    /// Outside systems, by name.
    pub connections: OrdMap<ConnectionName, Arc<Connection>>,
    /// By what they are about.
    pub schedules: OrdMap<Target, Arc<Schedule>>,
    /// Secrets that somebody wants changed. Invariant: none of them has a rotation that may still bring readers a new value.
    pub queued: OrdMap<SecretId, Arc<QueuedRotation>>,
    /// Rotations under way: one of a secret at most.
    pub runs: OrdMap<SecretId, Arc<Run>>,
    /// Which version was read for the first time and when, of secrets whose schedule wants to know.
    pub first_reads: OrdMap<SecretId, (u64, Stamp)>,
    /// Which version somebody has kept by cancelling a rotation, and when. Its next rotation ends that.
    pub cancelled: OrdMap<SecretId, (u64, Stamp)>,
    /// Which version of a secret was generated, and how the next one is. Each rotation of that version moves it on.
    pub generated: OrdMap<SecretId, (u64, Arc<Schedule>)>,
    /// The latest consecutive versions of a secret that were replaced in a rotation target. The end is the version that was set there last.
    pub in_target: OrdMap<SecretId, Range<u64>>,
    /// The keys of secrets whose target issues them.
    pub ledgers: OrdMap<SecretId, Arc<KeyLedger>>,
    /// How many others have to approve an emergency; 0 for none.
    pub approvals: u32,
    /// Emergencies that wait for approval, by id. Invariant: at most `limits::EMERGENCIES_MAX`.
    pub emergencies: OrdMap<u64, Arc<Emergency>>,
    /// Invariant: those of `runs` that have not given readers their value yet.
    pub(super) unfinished: OrdSet<SecretId>,
    /// Invariant: those of `runs` whose old value is being shut out.
    pub(super) revoking: OrdSet<SecretId>,
    /// Invariant: how many schedules want to know of reads.
    pub(super) after_read_count: usize,
}

impl EnvironmentRotations {
    /// The schedule that counts for what stands there.
    #[must_use]
    pub fn schedule_for(&self, path: &SecretPath, kind: SecretType) -> Option<&Arc<Schedule>> {
        if self.schedules.is_empty() {
            return None;
        }
        let exact = self.schedules.get(&Target::Secret(path.clone()));
        if path.as_str().starts_with(ADMINISTRATORS) {
            // Each is the business of whoever governs its connection. Nobody asks that of one who makes a schedule for many secrets.
            return exact;
        }
        let prefixes = path.as_str().rmatch_indices('/').map(|(at, _)| &path.as_str()[..=at]);
        let folders = || prefixes.map(|folder| Target::Folder(folder.to_owned()));
        exact
            .or_else(|| folders().find_map(|folder| self.schedules.get(&folder)))
            .or_else(|| self.schedules.get(&Target::Kind(kind)))
    }

    /// The schedule that counts for a secret.
    #[must_use]
    pub fn schedule(&self, secret: &Secret) -> Option<&Arc<Schedule>> {
        self.schedule_for(&secret.path, secret.about.kind)
    }

    /// How a secret is rotated on request: by its schedule, or else in the way that its newest version was generated.
    #[must_use]
    pub fn schedule_on_request(&self, secret: &Secret) -> Option<&Arc<Schedule>> {
        self.schedule(secret).or_else(|| self.stored_generator(secret))
    }

    /// How the current value was generated for this secret, if it was: by `put --generate`, or by a rotation of such a value.
    #[must_use]
    pub fn generator_of(&self, secret: &Secret) -> Option<&Arc<Schedule>> {
        let is_copy = || secret.versions.last().is_some_and(|newest| newest.inherited_generator() == GeneratedFor::Elsewhere);
        self.stored_generator(secret).filter(|_| !is_copy())
    }

    /// The connection to the system that accepts the secret's values.
    #[must_use]
    pub fn target_of(&self, secret: &Secret) -> Option<&ConnectionName> {
        if self.connections.is_empty() {
            return None;
        }
        let running = self.runs.get(&secret.id).and_then(|run| Some(&run.beginning.account.as_ref()?.connection));
        running.or_else(|| Some(&self.schedule(secret)?.outside.as_ref()?.connection))
    }

    fn stored_generator(&self, secret: &Secret) -> Option<&Arc<Schedule>> {
        self.generated.get(&secret.id).filter(|(version, _)| *version == secret.newest).map(|(_, schedule)| schedule)
    }

    /// The connection of this name, if it issues keys.
    #[must_use]
    pub fn issuer(&self, name: &ConnectionName) -> Option<&Arc<Connection>> {
        self.connections.get(name).filter(|connection| connection.kind.issues_keys())
    }

    /// The connection of a rotation, if it issues keys.
    #[must_use]
    pub fn issuer_of(&self, start: &RunStart) -> Option<&Arc<Connection>> {
        self.issuer(&start.account.as_ref()?.connection)
    }

    /// The connections that log in by what stands there.
    pub fn administered_by<'a>(&'a self, path: &'a SecretPath) -> impl Iterator<Item = &'a Arc<Connection>> {
        self.connections.values().filter(move |connection| connection.admin.as_ref() == Some(path))
    }

    /// A connection that would not get in any more if this schedule drew a value there, because its system would not be told. The program behind
    /// a webhook may read its key from Holdfast, so a schedule for that very secret may change it.
    #[must_use]
    pub fn locked_out_by<'a>(&'a self, schedule: &Schedule, path: &'a SecretPath) -> Option<&'a Arc<Connection>> {
        let is_locked_out =
            |connection: &&Arc<Connection>| !schedule.is_single_secret() || connection.kind != SystemKind::Webhook;
        if schedule.outside.is_some() { None } else { self.administered_by(path).find(is_locked_out) }
    }

    /// Whether somebody wants a secret changed who cannot wait until programs have moved over from its old value.
    #[must_use]
    pub fn is_urgent(&self, secret: SecretId) -> bool {
        self.queued.get(&secret).is_some_and(|queued| queued.asked.is_emergency)
    }

    /// Rotations that have not given readers their value yet.
    pub fn unfinished(&self) -> impl ExactSizeIterator<Item = &Arc<Run>> {
        self.unfinished.iter().filter_map(|secret| self.runs.get(secret)).collect::<Vec<_>>().into_iter()
    }

    /// Rotations whose old value is being shut out.
    pub fn revoking(&self) -> impl Iterator<Item = &Arc<Run>> {
        self.revoking.iter().filter_map(|secret| self.runs.get(secret))
    }

    /// Secrets whose rotation, wish, generator or first read has changed since `before`. It costs what has changed, not what is there.
    pub fn changed_since<'a>(&'a self, before: &'a EnvironmentRotations) -> impl Iterator<Item = SecretId> + 'a {
        fn changed<'a, V: PartialEq>(
            old: &'a OrdMap<SecretId, V>,
            new: &'a OrdMap<SecretId, V>,
        ) -> impl Iterator<Item = SecretId> + 'a {
            old.diff(new).map(|difference| match difference {
                DiffItem::Add(secret, _) | DiffItem::Remove(secret, _) | DiffItem::Update { new: (secret, _), .. } => *secret,
            })
        }
        let runs = changed(&before.runs, &self.runs).chain(changed(&before.generated, &self.generated));
        runs.chain(changed(&before.queued, &self.queued)).chain(changed(&before.first_reads, &self.first_reads))
    }

    /// What the schedules are about that have changed since `before`.
    pub fn rescheduled_since<'a>(&'a self, before: &'a EnvironmentRotations) -> impl Iterator<Item = &'a Target> {
        before.schedules.diff(&self.schedules).map(|difference| match difference {
            DiffItem::Add(target, _) | DiffItem::Remove(target, _) | DiffItem::Update { new: (target, _), .. } => target,
        })
    }

    /// Whether nothing changes here by itself.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.schedules.is_empty() && self.runs.is_empty() && self.queued.is_empty()
    }

    /// Whether this is the first read of a version that its schedule waits for.
    pub(crate) fn awaits_read(&self, secret: &Secret, version: u64) -> bool {
        self.after_read_count > 0
            && version == secret.newest
            && self.first_reads.get(&secret.id).is_none_or(|(recorded, _)| *recorded != version)
            && self.schedule(secret).is_some_and(|schedule| matches!(schedule.when, When::AfterRead(_)))
    }
}
