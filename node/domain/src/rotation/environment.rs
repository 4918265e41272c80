//! The rotation state of one environment. None of it applies to another environment.

use super::connection::{Connection, SystemKind};
use super::emergency::Emergency;
use super::ledger::KeyLedger;
use super::run::{RotationCause, Run, RunStart};
use super::schedule::{Generator, Schedule, Target, When};
use super::state::{KIND, RotationRow as Row};
use crate::ids::{ConnectionName, EnvironmentName, SecretId, SecretPath, Stamp};
use crate::policy::vault_settings::ADMINISTRATORS;
use crate::record::Table;
use crate::schemas;
use crate::secret::fingerprints::GeneratedFor;
use crate::secret::{Secret, SecretType};
use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

/// A queued request to rotate a secret as soon as possible.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedRotation {
    /// The secret to rotate.
    pub secret: SecretId,
    /// Who requested it, and why.
    pub asked: RotationCause,
    /// When it was requested.
    pub since: Stamp,
}

/// The rotations of one environment.
#[derive(Clone, Debug, Default)]
pub struct EnvironmentRotations {
    /// Connections to rotation targets, by name.
    pub connections: Table<ConnectionRows>,
    /// Schedules, by the secret, folder or type that they apply to.
    pub schedules: OrdMap<Target, Arc<Schedule>>,
    /// Requested rotations that have not started. Invariant: none of these secrets has a run that may still publish a value.
    pub queued: Table<QueuedRows>,
    /// Rotations in progress, at most one per secret.
    pub runs: Table<RunRows>,
    /// The version and time of the first read, for secrets with a `When::AfterRead` schedule.
    pub first_reads: Table<FirstReadRows>,
    /// The version that was kept by cancelling a rotation, and when. Cleared when the secret's next rotation starts.
    pub cancelled: Table<CancelledRows>,
    /// The generated version of a secret, and how to generate the next. Rotating that version advances the entry.
    pub generated: Table<GeneratedRows>,
    /// The latest range of consecutive versions of a secret that rotations have replaced in its target. The range's end is the
    /// version that was set there last.
    pub in_target: Table<InTargetRows>,
    /// The keys of secrets whose target issues them.
    pub ledgers: Table<LedgerRows>,
    /// The number of approvals by other people that an emergency rotation needs; 0 for none.
    pub approvals: u32,
    /// Emergencies that wait for approval, by id. Invariant: at most `limits::EMERGENCIES_MAX`.
    pub emergencies: Table<EmergencyRows>,
    /// Invariant: the `runs` that have not published their value yet.
    pub(super) unfinished: OrdSet<SecretId>,
    /// Invariant: the `runs` whose old value is being revoked.
    pub(super) revoking: OrdSet<SecretId>,
    /// Invariant: the number of `When::AfterRead` schedules.
    pub(super) after_read_count: usize,
}

schemas! {
    kind = KIND;
    pub ConnectionRows = |env: &EnvironmentName, _: &ConnectionName, row: &Arc<Connection>| {
        Row::Connection(env.clone(), row.clone())
    };
    pub QueuedRows = |env: &EnvironmentName, _: &SecretId, row: &Arc<QueuedRotation>| Row::Wish(env.clone(), row.clone());
    pub RunRows = |env: &EnvironmentName, _: &SecretId, row: &Arc<Run>| Row::Run(env.clone(), row.clone());
    pub FirstReadRows = |env: &EnvironmentName, id: &SecretId, row: &(u64, Stamp)| Row::Read(env.clone(), *id, row.0, row.1);
    pub CancelledRows = |env: &EnvironmentName, id: &SecretId, row: &(u64, Stamp)| Row::Kept(env.clone(), *id, row.0, row.1);
    pub GeneratedRows = |env: &EnvironmentName, id: &SecretId, row: &(u64, Arc<Schedule>)| {
        Row::Generated(env.clone(), *id, row.0, row.1.clone())
    };
    pub InTargetRows = |env: &EnvironmentName, id: &SecretId, row: &Range<u64>| Row::InTarget(env.clone(), *id, row.clone());
    pub LedgerRows = |env: &EnvironmentName, id: &SecretId, row: &Arc<KeyLedger>| Row::Ledger(env.clone(), *id, row.clone());
    pub EmergencyRows = |env: &EnvironmentName, _: &u64, row: &Arc<Emergency>| Row::Emergency(env.clone(), row.clone());
}

impl EnvironmentRotations {
    /// Returns the most specific schedule for a path and type.
    #[must_use]
    pub fn schedule_for(&self, path: &SecretPath, kind: SecretType) -> Option<&Arc<Schedule>> {
        if self.schedules.is_empty() {
            return None;
        }
        let exact = self.schedules.get(&Target::Secret(path.clone()));
        if path.as_str().starts_with(ADMINISTRATORS) {
            // Rotating an administrator needs permission on its connection, which is not checked for folder or type schedules.
            return exact;
        }
        let prefixes = path.as_str().rmatch_indices('/').map(|(at, _)| &path.as_str()[..=at]);
        let folders = || prefixes.map(|folder| Target::Folder(folder.to_owned()));
        exact
            .or_else(|| folders().find_map(|folder| self.schedules.get(&folder)))
            .or_else(|| self.schedules.get(&Target::Kind(kind)))
    }

    /// Returns the schedule that applies to a secret.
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

    /// The generator of the current value, if `schedule` says nothing about new values and so keeps their form.
    #[must_use]
    pub fn kept_generator(&self, schedule: &Schedule, secret: &Secret) -> Option<&Generator> {
        self.stored_generator(secret).filter(|_| schedule.generator == Generator::default()).map(|stored| &stored.generator)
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

    pub(crate) fn stored_generator(&self, secret: &Secret) -> Option<&Arc<Schedule>> {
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

    /// Returns the connections whose administrator credential is stored at `path`.
    pub fn administered_by<'a>(&'a self, path: &'a SecretPath) -> impl Iterator<Item = &'a Arc<Connection>> {
        self.connections.values().filter(move |connection| connection.admin.as_ref() == Some(path))
    }

    /// Returns a connection that would be locked out if the schedule generated a value at `path` without updating a target. A
    /// webhook receiver may read its key from Holdfast, so a schedule for exactly that secret may rotate it.
    #[must_use]
    pub fn locked_out_by<'a>(&'a self, schedule: &Schedule, path: &'a SecretPath) -> Option<&'a Arc<Connection>> {
        let is_locked_out =
            |connection: &&Arc<Connection>| !schedule.is_single_secret() || connection.kind != SystemKind::Webhook;
        if schedule.outside.is_some() { None } else { self.administered_by(path).find(is_locked_out) }
    }

    /// Whether an emergency rotation of the secret is queued.
    #[must_use]
    pub fn is_urgent(&self, secret: SecretId) -> bool {
        self.queued.get(&secret).is_some_and(|queued| queued.asked.is_emergency)
    }

    /// Rotations that have not published their value yet.
    pub fn unfinished(&self) -> impl ExactSizeIterator<Item = &Arc<Run>> {
        self.unfinished.iter().filter_map(|secret| self.runs.get(secret)).collect::<Vec<_>>().into_iter()
    }

    /// Rotations whose old value is being revoked.
    pub fn revoking(&self) -> impl Iterator<Item = &Arc<Run>> {
        self.revoking.iter().filter_map(|secret| self.runs.get(secret))
    }

    /// Secrets whose run, queued request, generator or first read has changed since `before`. The cost is proportional to the
    /// changes.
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

    /// The targets of the schedules that have changed since `before`.
    pub fn rescheduled_since<'a>(&'a self, before: &'a EnvironmentRotations) -> impl Iterator<Item = &'a Target> {
        before.schedules.diff(&self.schedules).map(|difference| match difference {
            DiffItem::Add(target, _) | DiffItem::Remove(target, _) | DiffItem::Update { new: (target, _), .. } => target,
        })
    }

    /// Whether there are no schedules, runs or queued requests.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.schedules.is_empty() && self.runs.is_empty() && self.queued.is_empty()
    }

    /// Whether this is the first read of the newest version under a `When::AfterRead` schedule.
    pub(crate) fn awaits_read(&self, secret: &Secret, version: u64) -> bool {
        self.after_read_count > 0
            && version == secret.newest
            && self.first_reads.get(&secret.id).is_none_or(|(recorded, _)| *recorded != version)
            && self.schedule(secret).is_some_and(|schedule| matches!(schedule.when, When::AfterRead(_)))
    }
}
