//! The replicated rotation state, and how events are folded into it.

mod emergencies;

use super::connection::Connection;
use super::emergency::Emergency;
use super::environment::{EnvironmentRotations, QueuedRotation};
use super::event::RotationEvent;
use super::ledger::KeyLedger;
use super::run::{Phase, RotationCause, Run, RunStart, RunStep};
use super::schedule::{Schedule, Target, When};
use crate::ids::{EnvironmentName, SecretId, SecretPath, Stamp};
use crate::record::{Digest, DigestBuilder, ManualRows, RecordContext};
use crate::stored::levels;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

/// The kind of all rotation rows in the digest.
pub(super) const KIND: u8 = 128;

/// Schedules and approvals, which are public fields of plain types, and the rows of a deleted environment.
const MANUAL_ROWS: ManualRows = ManualRows { kind: KIND };

/// The rotation part of the state. It is a persistent data structure, so cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct RotationState {
    environments: OrdMap<EnvironmentName, EnvironmentRotations>,
    /// Returned for environments without rotation state.
    empty: Arc<EnvironmentRotations>,
}

/// One snapshot row of the rotation state. `Wish` is a queued rotation request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RotationRow {
    Connection(EnvironmentName, Arc<Connection>),
    Schedule(EnvironmentName, Arc<Schedule>),
    Wish(EnvironmentName, Arc<QueuedRotation>),
    Run(EnvironmentName, Arc<Run>),
    /// Which version was read for the first time, and when.
    Read(EnvironmentName, SecretId, u64, Stamp),
    /// The approvals that an emergency rotation needs. Invariant: not 0.
    Approvals(EnvironmentName, u32),
    Emergency(EnvironmentName, Arc<Emergency>),
    /// The version that was kept by cancelling a rotation, and when.
    Kept(EnvironmentName, SecretId, u64, Stamp),
    /// The generated version, and how to generate the next.
    Generated(EnvironmentName, SecretId, u64, Arc<Schedule>),
    /// Which versions were replaced in a rotation target.
    InTarget(EnvironmentName, SecretId, Range<u64>),
    /// The keys that a target has issued for a secret.
    Ledger(EnvironmentName, SecretId, Arc<KeyLedger>),
}

impl RotationState {
    /// The rotations of an environment.
    #[must_use]
    pub fn environment(&self, environment: &EnvironmentName) -> &EnvironmentRotations {
        self.environments.get(environment).unwrap_or(&self.empty)
    }

    /// All environments that have or had rotation state.
    pub fn environments(&self) -> impl Iterator<Item = (&EnvironmentName, &EnvironmentRotations)> {
        self.environments.iter()
    }

    /// Whether there are no rows, so that an older build can read the state.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows().next().is_none()
    }

    /// Whether an unpublished value is encrypted with this version of its environment's key.
    #[must_use]
    pub fn needs_key(&self, environment: &EnvironmentName, version: u32) -> bool {
        let mut candidates = self.environment(environment).unfinished().filter_map(|run| run.beginning.candidate.as_ref());
        candidates.any(|candidate| candidate.seal.key_version == version)
    }

    /// Folds an event.
    pub(crate) fn fold(
        &mut self,
        event: &RotationEvent,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let actor = || ctx.actor.cloned().ok_or("it changes something without an actor");
        match event {
            RotationEvent::ConnectionPut { environment, connection } => {
                let connection = Connection { updated: ctx.stamp, updated_by: actor()?, ..Connection::clone(connection) };
                self.upsert(environment, digest, RotationRow::Connection(environment.clone(), Arc::new(connection)));
                Ok(())
            }
            RotationEvent::ConnectionDeleted { environment, name } => {
                let connections = &mut self.environment_mut(environment).connections;
                connections.remove_in(environment, name, digest).map(drop).ok_or("its connection does not exist")
            }
            RotationEvent::ConnectionResumed { environment, name } => {
                let existing = self.environment(environment).connections.get(name).ok_or("its connection does not exist")?;
                let connection = Arc::new(Connection { is_paused: false, ..Connection::clone(existing) });
                self.upsert(environment, digest, RotationRow::Connection(environment.clone(), connection));
                Ok(())
            }
            RotationEvent::SchedulePut { environment, schedule } => {
                let schedule = Schedule { updated: ctx.stamp, updated_by: actor()?, ..Schedule::clone(schedule) };
                self.upsert(environment, digest, RotationRow::Schedule(environment.clone(), Arc::new(schedule)));
                Ok(())
            }
            RotationEvent::ScheduleDeleted { environment, target } => {
                let rotations = self.environment_mut(environment);
                let old = rotations.schedules.remove(target).ok_or("its schedule does not exist")?;
                rotations.after_read_count -= usize::from(matches!(old.when, When::AfterRead(_)));
                MANUAL_ROWS.subtract(&RotationRow::Schedule(environment.clone(), old), digest);
                Ok(())
            }
            RotationEvent::FirstRead { environment, secret, version, .. } => {
                self.upsert(environment, digest, RotationRow::Read(environment.clone(), *secret, *version, ctx.stamp));
                Ok(())
            }
            RotationEvent::Wanted { environment, secret, reason, is_emergency, .. } => {
                let cause = RotationCause { by: actor()?, reason: reason.clone(), is_emergency: *is_emergency };
                self.request(environment, *secret, cause, ctx, digest);
                Ok(())
            }
            RotationEvent::Unwanted { environment, secret, .. } => {
                self.dequeue(environment, *secret, digest);
                Ok(())
            }
            RotationEvent::RunBegun { environment, secret, beginning: start, .. } => {
                self.begin_run(environment, *secret, start, ctx, digest)
            }
            RotationEvent::RunStepped { environment, secret, run, step, .. } => {
                if *step == RunStep::Ended && levels::confirms_value_in_target(ctx.level) {
                    self.confirm_in_target(environment, *secret, digest);
                }
                self.apply_step(environment, *secret, *run, step, ctx.stamp, digest)
            }
            RotationEvent::GeneratorSet { environment, secret, version, schedule, .. } => {
                let schedule = Arc::new(Schedule::clone(schedule));
                self.upsert(environment, digest, RotationRow::Generated(environment.clone(), *secret, *version, schedule));
                Ok(())
            }
            event => self.fold_emergency(event, ctx, digest),
        }
    }

    fn begin_run(
        &mut self,
        environment: &EnvironmentName,
        secret: SecretId,
        start: &RunStart,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        if self.environment(environment).runs.contains_key(&secret) {
            return Err("its secret has a rotation already");
        }
        self.dequeue(environment, secret, digest);
        self.environment_mut(environment).cancelled.remove_in(environment, &secret, digest);
        let run = Run::new(ctx.seq.0, secret, start.clone(), ctx.stamp);
        self.upsert(environment, digest, RotationRow::Run(environment.clone(), Arc::new(run)));
        Ok(())
    }

    /// Records that a rotation published its new value as `version`.
    pub(crate) fn publish(
        &mut self,
        environment: &EnvironmentName,
        secret: SecretId,
        run: u64,
        version: u64,
        now: Stamp,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        self.change_run(environment, secret, run, digest, |run| {
            if !run.can_publish() {
                return Err("its rotation has no new value for readers");
            }
            run.publish(version, now);
            Ok(true)
        })?;
        let rotations = self.environment(environment);
        let is_issued = rotations.runs.get(&secret).is_some_and(|run| rotations.issuer_of(&run.beginning).is_some());
        if let Some(ledger) = rotations.ledgers.get(&secret).filter(|_| is_issued).map(|ledger| ledger.after_publish(version)) {
            self.upsert(environment, digest, RotationRow::Ledger(environment.clone(), secret, Arc::new(ledger)));
        }
        let generated = self.environment(environment).generated.get(&secret).filter(|(generated, _)| generated + 1 == version);
        if let Some((_, schedule)) = generated.cloned() {
            self.upsert(environment, digest, RotationRow::Generated(environment.clone(), secret, version, schedule));
        }
        Ok(())
    }

    /// The schedule that generated the latest generated version of `secret`.
    pub(crate) fn generator_of(&self, environment: &EnvironmentName, secret: SecretId) -> Option<Arc<Schedule>> {
        self.environment(environment).generated.get(&secret).map(|(_, schedule)| schedule.clone())
    }

    /// Copies the generator `schedule` to a new version that holds its generated value.
    pub(crate) fn inherit_generator(
        &mut self,
        schedule: &Schedule,
        environment: &EnvironmentName,
        path: &SecretPath,
        secret: SecretId,
        version: u64,
        digest: &mut Digest,
    ) {
        let schedule = Arc::new(Schedule { target: Target::Secret(path.clone()), ..Schedule::clone(schedule) });
        self.upsert(environment, digest, RotationRow::Generated(environment.clone(), secret, version, schedule));
    }

    /// Pauses all connections: a copy of a cluster must not change the original's targets, and their values are unknown after a
    /// restore.
    pub(crate) fn pause_connections(&mut self, digest: &mut Digest) {
        let connections = self
            .environments
            .iter()
            .flat_map(|(name, rotations)| rotations.connections.values().map(move |existing| (name, existing)));
        let paused =
            connections.map(|(name, existing)| (name.clone(), Connection { is_paused: true, ..Connection::clone(existing) }));
        for (name, connection) in paused.collect::<Vec<_>>() {
            self.upsert(&name, digest, RotationRow::Connection(name.clone(), Arc::new(connection)));
        }
    }

    pub(crate) fn remove_environment(&mut self, environment: &EnvironmentName, digest: &mut Digest) {
        let environments = self.environments.remove_with_key(environment).into_iter().collect();
        RotationState { environments, ..RotationState::default() }.rows().for_each(|row| MANUAL_ROWS.subtract(&row, digest));
    }

    pub(crate) fn pause_connection(
        &mut self,
        environment: &EnvironmentName,
        name: &str,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let existing = self.environment(environment).connections.get(name).ok_or("its connection does not exist")?;
        let paused = Arc::new(Connection { is_paused: true, ..Connection::clone(existing) });
        self.upsert(environment, digest, RotationRow::Connection(environment.clone(), paused));
        Ok(())
    }

    /// Expedites the secret's run, or queues a rotation if no run can still publish a value.
    fn request(
        &mut self,
        environment: &EnvironmentName,
        secret: SecretId,
        cause: RotationCause,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) {
        let is_active =
            |run: &&Arc<Run>| !run.is_published() && !(run.is_given_up && levels::queues_request_during_abort(ctx.level));
        let existing = self.environment(environment).runs.get(&secret).filter(is_active);
        let row = match existing {
            Some(run) => {
                let mut run = Run::clone(run);
                run.expedite(cause, ctx.stamp);
                RotationRow::Run(environment.clone(), Arc::new(run))
            }
            None => RotationRow::Wish(environment.clone(), Arc::new(QueuedRotation { secret, asked: cause, since: ctx.stamp })),
        };
        self.upsert(environment, digest, row);
    }

    fn dequeue(&mut self, environment: &EnvironmentName, secret: SecretId, digest: &mut Digest) {
        self.environment_mut(environment).queued.remove_in(environment, &secret, digest);
    }

    fn apply_step(
        &mut self,
        environment: &EnvironmentName,
        secret: SecretId,
        id: u64,
        step: &RunStep,
        now: Stamp,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let from = self.environment(environment).runs.get(&secret).map(|run| run.beginning.from);
        self.change_run(environment, secret, id, digest, |run| {
            if !run.allows(step) {
                return Err("it is no step that its rotation can take");
            }
            Ok(run.apply(step, now))
        })?;
        if let Some(ledger) = KeyLedger::after_step(self.environment(environment).ledgers.get(&secret).map(Arc::as_ref), step) {
            self.upsert(environment, digest, RotationRow::Ledger(environment.clone(), secret, Arc::new(ledger)));
        }
        if let (RunStep::Cancelled { .. }, Some(from)) = (step, from) {
            self.upsert(environment, digest, RotationRow::Kept(environment.clone(), secret, from, now));
        }
        Ok(())
    }

    /// Keeps the evidence that a rotation has changed its target, because the run is about to be removed.
    fn confirm_in_target(&mut self, environment: &EnvironmentName, secret: SecretId, digest: &mut Digest) {
        let rotations = self.environment(environment);
        let Some(run) = rotations.runs.get(&secret).filter(|run| run.beginning.account.is_some()) else { return };
        let earlier = rotations.in_target.get(&secret).filter(|versions| versions.end == run.beginning.from);
        let versions = earlier.map_or(run.beginning.from, |versions| versions.start)..run.version;
        self.upsert(environment, digest, RotationRow::InTarget(environment.clone(), secret, versions));
    }

    /// Applies `change` to a run, and removes the run if it returns `false`.
    fn change_run(
        &mut self,
        environment: &EnvironmentName,
        secret: SecretId,
        id: u64,
        digest: &mut Digest,
        change: impl FnOnce(&mut Run) -> Result<bool, &'static str>,
    ) -> Result<(), &'static str> {
        let existing = self.environment(environment).runs.get(&secret).filter(|run| run.id == id);
        let mut run = Run::clone(existing.ok_or("its rotation does not exist")?);
        if change(&mut run)? {
            self.upsert(environment, digest, RotationRow::Run(environment.clone(), Arc::new(run)));
            return Ok(());
        }
        let rotations = self.environment_mut(environment);
        rotations.unfinished.remove(&secret);
        rotations.revoking.remove(&secret);
        rotations.runs.remove_in(environment, &secret, digest);
        Ok(())
    }

    fn environment_mut(&mut self, environment: &EnvironmentName) -> &mut EnvironmentRotations {
        self.environments.entry(environment.clone()).or_default()
    }

    /// Inserts or replaces a row, and updates the digest.
    fn upsert(&mut self, environment: &EnvironmentName, digest: &mut Digest, row: RotationRow) {
        let rotations = self.environment_mut(environment);
        match row {
            RotationRow::Connection(_, row) => drop(rotations.connections.put_in(environment, row.name.clone(), row, digest)),
            RotationRow::Schedule(_, schedule) => {
                let after_read = |schedule: &Schedule| usize::from(matches!(schedule.when, When::AfterRead(_)));
                rotations.after_read_count += after_read(&schedule);
                MANUAL_ROWS.add(&RotationRow::Schedule(environment.clone(), schedule.clone()), digest);
                if let Some(old) = rotations.schedules.insert(schedule.target.clone(), schedule) {
                    rotations.after_read_count -= after_read(&old);
                    MANUAL_ROWS.subtract(&RotationRow::Schedule(environment.clone(), old), digest);
                }
            }
            RotationRow::Wish(_, queued) => drop(rotations.queued.put_in(environment, queued.secret, queued, digest)),
            RotationRow::Run(_, run) => {
                if run.is_published() {
                    rotations.unfinished.remove(&run.secret);
                } else {
                    rotations.unfinished.insert(run.secret);
                }
                if run.phase == Phase::Ending {
                    rotations.revoking.insert(run.secret);
                } else {
                    rotations.revoking.remove(&run.secret);
                }
                rotations.runs.put_in(environment, run.secret, run, digest);
            }
            RotationRow::Read(_, id, version, at) => drop(rotations.first_reads.put_in(environment, id, (version, at), digest)),
            RotationRow::Approvals(_, approvals) => {
                let row = |approvals| (approvals > 0).then(|| RotationRow::Approvals(environment.clone(), approvals));
                row(rotations.approvals).iter().for_each(|old| MANUAL_ROWS.subtract(old, digest));
                row(approvals).iter().for_each(|new| MANUAL_ROWS.add(new, digest));
                rotations.approvals = approvals;
            }
            RotationRow::Emergency(_, row) => drop(rotations.emergencies.put_in(environment, row.id, row, digest)),
            RotationRow::Kept(_, id, version, at) => drop(rotations.cancelled.put_in(environment, id, (version, at), digest)),
            RotationRow::InTarget(_, id, versions) => drop(rotations.in_target.put_in(environment, id, versions, digest)),
            RotationRow::Ledger(_, id, ledger) => drop(rotations.ledgers.put_in(environment, id, ledger, digest)),
            RotationRow::Generated(_, id, version, schedule) => {
                rotations.generated.put_in(environment, id, (version, schedule), digest);
            }
        }
    }

    /// Iterates over all snapshot rows.
    pub(crate) fn rows(&self) -> impl Iterator<Item = RotationRow> + '_ {
        self.environments.iter().flat_map(|(name, rotations)| {
            let connections = rotations.connections.values().map(|row| RotationRow::Connection(name.clone(), row.clone()));
            connections
                .chain(rotations.schedules.values().map(|row| RotationRow::Schedule(name.clone(), row.clone())))
                .chain(rotations.queued.values().map(|row| RotationRow::Wish(name.clone(), row.clone())))
                .chain(rotations.runs.values().map(|row| RotationRow::Run(name.clone(), row.clone())))
                .chain(
                    rotations
                        .first_reads
                        .iter()
                        .map(|(secret, (version, at))| RotationRow::Read(name.clone(), *secret, *version, *at)),
                )
                .chain((rotations.approvals > 0).then(|| RotationRow::Approvals(name.clone(), rotations.approvals)))
                .chain(rotations.emergencies.values().map(|row| RotationRow::Emergency(name.clone(), row.clone())))
                .chain(rotations.in_target.iter().map(|(secret, row)| RotationRow::InTarget(name.clone(), *secret, row.clone())))
                .chain(rotations.ledgers.iter().map(|(secret, row)| RotationRow::Ledger(name.clone(), *secret, row.clone())))
                .chain(
                    rotations
                        .cancelled
                        .iter()
                        .map(|(secret, (version, at))| RotationRow::Kept(name.clone(), *secret, *version, *at)),
                )
                .chain(
                    rotations
                        .generated
                        .iter()
                        .map(|(secret, (version, row))| RotationRow::Generated(name.clone(), *secret, *version, row.clone())),
                )
        })
    }

    /// Loads one row of a snapshot.
    pub(crate) fn load_row(&mut self, row: RotationRow) {
        let environment = match &row {
            RotationRow::Connection(name, _)
            | RotationRow::Schedule(name, _)
            | RotationRow::Wish(name, _)
            | RotationRow::Run(name, _)
            | RotationRow::Approvals(name, _)
            | RotationRow::Emergency(name, _)
            | RotationRow::Read(name, ..)
            | RotationRow::Generated(name, ..)
            | RotationRow::InTarget(name, ..)
            | RotationRow::Ledger(name, ..)
            | RotationRow::Kept(name, ..) => name.clone(),
        };
        self.upsert(&environment, &mut Digest::disabled(), row);
    }

    /// Adds all rows to a digest that is being recomputed.
    pub(crate) fn add_rows(&self, digest: &mut DigestBuilder) {
        self.rows().for_each(|row| digest.add(KIND, &row));
    }
}
