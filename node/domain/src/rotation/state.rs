//! What all records so far amount to, as far as secrets change by themselves.

use super::connection::Connection;
use super::emergency::Emergency;
use super::environment::{Home, Wish};
use super::event::RotationEvent;
use super::ledger::KeyLedger;
use super::run::{Asked, Beginning, Phase, Run, RunStep};
use super::schedule::{Schedule, Target, When};
use crate::ids::{EnvironmentName, SecretId, SecretPath, Stamp};
use crate::operation::{CONTROLS_LEVEL, KEEPING_LEVEL};
use crate::record::{At, Digest};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

/// Kinds of rows in the digest: 128 to 135 are of rotation.
mod row {
    pub(super) const PIECE: u8 = 128;
}

/// The part of the state that is about rotation. A persistent structure: a clone costs nothing.
#[derive(Clone, Debug, Default)]
pub struct RotationState {
    homes: OrdMap<EnvironmentName, Home>,
    /// What is asked of an environment that has none.
    nothing: Arc<Home>,
}

/// One piece of it in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RotationPiece {
    Connection(EnvironmentName, Arc<Connection>),
    Schedule(EnvironmentName, Arc<Schedule>),
    Wish(EnvironmentName, Arc<Wish>),
    Run(EnvironmentName, Arc<Run>),
    /// Which version was read for the first time, and when.
    Read(EnvironmentName, SecretId, u64, Stamp),
    /// How many others have to approve an emergency. Invariant: not 0.
    Approvals(EnvironmentName, u32),
    Emergency(EnvironmentName, Arc<Emergency>),
    /// Which version somebody has kept by cancelling a rotation, and when.
    Kept(EnvironmentName, SecretId, u64, Stamp),
    /// Which version was generated, and how the next one is.
    Generated(EnvironmentName, SecretId, u64, Arc<Schedule>),
    /// Which versions were replaced in a rotation target.
    InTarget(EnvironmentName, SecretId, Range<u64>),
    /// The keys that a target has issued for a secret.
    Ledger(EnvironmentName, SecretId, Arc<KeyLedger>),
}

impl RotationState {
    /// The rotations of an environment.
    #[must_use]
    pub fn of(&self, environment: &EnvironmentName) -> &Home {
        self.homes.get(environment).unwrap_or(&self.nothing)
    }

    /// Environments in which there are any, or were.
    pub fn homes(&self) -> impl Iterator<Item = (&EnvironmentName, &Home)> {
        self.homes.iter()
    }

    /// Whether there is nothing at all: an older build can read such a state.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pieces().next().is_none()
    }

    /// Whether a new value that waits is sealed by this version of its environment's key.
    #[must_use]
    pub fn needs_key(&self, environment: &EnvironmentName, version: u32) -> bool {
        let mut candidates = self.of(environment).unfinished().filter_map(|run| run.beginning.candidate.as_ref());
        candidates.any(|candidate| candidate.seal.key_version == version)
    }

    /// Folds an event.
    pub(crate) fn fold(&mut self, event: &RotationEvent, at: &At<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        let actor = || at.actor.cloned().ok_or("it changes something without an actor");
        match event {
            RotationEvent::ConnectionPut { environment, connection } => {
                let connection = Connection { updated: at.stamp, updated_by: actor()?, ..Connection::clone(connection) };
                self.swap(environment, digest, RotationPiece::Connection(environment.clone(), Arc::new(connection)));
                Ok(())
            }
            RotationEvent::ConnectionDeleted { environment, name } => {
                let gone = self.home(environment).connections.remove(name).ok_or("its connection does not exist")?;
                digest.subtract(row::PIECE, &RotationPiece::Connection(environment.clone(), gone));
                Ok(())
            }
            RotationEvent::ConnectionResumed { environment, name } => {
                let known = self.of(environment).connections.get(name).ok_or("its connection does not exist")?;
                let connection = Arc::new(Connection { is_paused: false, ..Connection::clone(known) });
                self.swap(environment, digest, RotationPiece::Connection(environment.clone(), connection));
                Ok(())
            }
            RotationEvent::SchedulePut { environment, schedule } => {
                let schedule = Schedule { updated: at.stamp, updated_by: actor()?, ..Schedule::clone(schedule) };
                self.swap(environment, digest, RotationPiece::Schedule(environment.clone(), Arc::new(schedule)));
                Ok(())
            }
            RotationEvent::ScheduleDeleted { environment, target } => {
                let home = self.home(environment);
                let gone = home.schedules.remove(target).ok_or("its schedule does not exist")?;
                home.of_reads -= usize::from(matches!(gone.when, When::AfterRead(_)));
                digest.subtract(row::PIECE, &RotationPiece::Schedule(environment.clone(), gone));
                Ok(())
            }
            RotationEvent::FirstRead { environment, secret, version, .. } => {
                self.swap(environment, digest, RotationPiece::Read(environment.clone(), *secret, *version, at.stamp));
                Ok(())
            }
            RotationEvent::Wanted { environment, secret, reason, is_emergency, .. } => {
                let asked = Asked { by: actor()?, reason: reason.clone(), is_emergency: *is_emergency };
                self.want(environment, *secret, asked, at, digest);
                Ok(())
            }
            RotationEvent::Unwanted { environment, secret, .. } => {
                self.fulfil(environment, *secret, digest);
                Ok(())
            }
            RotationEvent::RunBegun { environment, secret, beginning, .. } => {
                if self.of(environment).runs.contains_key(secret) {
                    return Err("its secret has a rotation already");
                }
                self.fulfil(environment, *secret, digest);
                self.let_go(environment, *secret, digest);
                let run = Run::new(at.seq.0, *secret, Beginning::clone(beginning), at.stamp);
                self.swap(environment, digest, RotationPiece::Run(environment.clone(), Arc::new(run)));
                Ok(())
            }
            RotationEvent::RunStepped { environment, secret, run, step, .. } => {
                if *step == RunStep::Ended && at.level >= CONTROLS_LEVEL {
                    self.confirm_in_target(environment, *secret, digest);
                }
                self.step(environment, (*secret, *run), step, at.stamp, digest)
            }
            RotationEvent::GeneratorSet { environment, secret, version, schedule, .. } => {
                let schedule = Arc::new(Schedule::clone(schedule));
                self.swap(environment, digest, RotationPiece::Generated(environment.clone(), *secret, *version, schedule));
                Ok(())
            }
            event => self.fold_emergency(event, at, digest),
        }
    }

    fn fold_emergency(&mut self, event: &RotationEvent, at: &At<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            RotationEvent::ApprovalsSet { environment, approvals }
            | RotationEvent::AllApprovalsSet { environment, emergencies: approvals, .. } => {
                let piece = |approvals| RotationPiece::Approvals(environment.clone(), approvals);
                let known = std::mem::replace(&mut self.home(environment).approvals, *approvals);
                if known > 0 {
                    digest.subtract(row::PIECE, &piece(known));
                }
                if *approvals > 0 {
                    digest.add(row::PIECE, &piece(*approvals));
                }
                Ok(())
            }
            RotationEvent::EmergencyAsked { environment, emergency } => {
                let waiting = self.of(environment).emergencies.values();
                let over: Vec<u64> = waiting.filter(|old| at.stamp >= old.expires()).map(|old| old.id).collect();
                over.into_iter().try_for_each(|old| self.end_emergency(environment, old, digest))?;
                let emergency = Emergency { asked: at.stamp, ..Emergency::clone(emergency) };
                self.swap(environment, digest, RotationPiece::Emergency(environment.clone(), Arc::new(emergency)));
                Ok(())
            }
            RotationEvent::EmergencyApproved { environment, emergency, is_enough: false } => {
                let known = self.of(environment).emergencies.get(emergency).ok_or("its emergency does not exist")?;
                let mut emergency = Emergency::clone(known);
                emergency.approved_by.push(at.actor.cloned().ok_or("it approves an emergency but has no actor")?);
                self.swap(environment, digest, RotationPiece::Emergency(environment.clone(), Arc::new(emergency)));
                Ok(())
            }
            RotationEvent::EmergencyApproved { environment, emergency, is_enough: true }
            | RotationEvent::EmergencyRejected { environment, emergency, .. } => {
                self.end_emergency(environment, *emergency, digest)
            }
            _ => Err("it is nothing that happens to an emergency"),
        }
    }

    fn end_emergency(&mut self, environment: &EnvironmentName, id: u64, digest: &mut Digest) -> Result<(), &'static str> {
        let gone = self.home(environment).emergencies.remove(&id).ok_or("its emergency does not exist")?;
        digest.subtract(row::PIECE, &RotationPiece::Emergency(environment.clone(), gone));
        Ok(())
    }

    /// Readers have the new value: a version says so that this rotation made.
    pub(crate) fn finish(
        &mut self,
        environment: &EnvironmentName,
        run: (SecretId, u64),
        version: u64,
        now: Stamp,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        self.change_run(environment, run, digest, |run| {
            if !run.allows_finish() {
                return Err("its rotation has no new value for readers");
            }
            run.finish(version, now);
            Ok(true)
        })?;
        let home = self.of(environment);
        let is_issued = home.runs.get(&run.0).is_some_and(|run| home.issuer_of(&run.beginning).is_some());
        if let Some(ledger) = home.ledgers.get(&run.0).filter(|_| is_issued).map(|ledger| ledger.published(version)) {
            self.swap(environment, digest, RotationPiece::Ledger(environment.clone(), run.0, Arc::new(ledger)));
        }
        let generated = self.of(environment).generated.get(&run.0).filter(|(generated, _)| generated + 1 == version);
        if let Some((_, schedule)) = generated.cloned() {
            self.swap(environment, digest, RotationPiece::Generated(environment.clone(), run.0, version, schedule));
        }
        Ok(())
    }

    /// A new version has a generated value of the secret `source`.
    pub(crate) fn inherit_generator(
        &mut self,
        (home, source): (&EnvironmentName, SecretId),
        (environment, path): (&EnvironmentName, &SecretPath),
        (secret, version): (SecretId, u64),
        digest: &mut Digest,
    ) {
        let Some((_, schedule)) = self.of(home).generated.get(&source) else { return };
        let schedule = Arc::new(Schedule { target: Target::Secret(path.clone()), ..Schedule::clone(schedule) });
        self.swap(environment, digest, RotationPiece::Generated(environment.clone(), secret, version, schedule));
    }

    /// A copy of a cluster must not change the systems of the real one, and after a restore nobody knows which values those have.
    pub(crate) fn pause_connections(&mut self, digest: &mut Digest) {
        let connections = self.homes.iter().flat_map(|(name, home)| home.connections.values().map(move |known| (name, known)));
        let paused = connections.map(|(name, known)| (name.clone(), Connection { is_paused: true, ..Connection::clone(known) }));
        for (name, connection) in paused.collect::<Vec<_>>() {
            self.swap(&name, digest, RotationPiece::Connection(name.clone(), Arc::new(connection)));
        }
    }

    pub(crate) fn remove_environment(&mut self, environment: &EnvironmentName, digest: &mut Digest) {
        let homes = self.homes.remove_with_key(environment).into_iter().collect();
        RotationState { homes, ..RotationState::default() }.pieces().for_each(|piece| digest.subtract(row::PIECE, &piece));
    }

    pub(crate) fn pause_connection(
        &mut self,
        environment: &EnvironmentName,
        name: &str,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let known = self.of(environment).connections.get(name).ok_or("its connection does not exist")?;
        let paused = Arc::new(Connection { is_paused: true, ..Connection::clone(known) });
        self.swap(environment, digest, RotationPiece::Connection(environment.clone(), paused));
        Ok(())
    }

    /// A rotation that waits is tried at once. Where there is none, or it brings readers no new value any more, another one is wanted.
    fn want(&mut self, environment: &EnvironmentName, secret: SecretId, asked: Asked, at: &At<'_>, digest: &mut Digest) {
        // Below that level a wish joins a rotation that is given up, too, and ends with it.
        let is_tried = |run: &&Arc<Run>| !run.is_finished() && (!run.is_given_up || at.level < KEEPING_LEVEL);
        let known = self.of(environment).runs.get(&secret).filter(is_tried);
        let piece = match known {
            Some(run) => {
                let mut run = Run::clone(run);
                run.hurry(asked, at.stamp);
                RotationPiece::Run(environment.clone(), Arc::new(run))
            }
            None => RotationPiece::Wish(environment.clone(), Arc::new(Wish { secret, asked, since: at.stamp })),
        };
        self.swap(environment, digest, piece);
    }

    fn fulfil(&mut self, environment: &EnvironmentName, secret: SecretId, digest: &mut Digest) {
        if let Some(gone) = self.home(environment).wishes.remove(&secret) {
            digest.subtract(row::PIECE, &RotationPiece::Wish(environment.clone(), gone));
        }
    }

    fn step(
        &mut self,
        environment: &EnvironmentName,
        (secret, id): (SecretId, u64),
        step: &RunStep,
        now: Stamp,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let from = self.of(environment).runs.get(&secret).map(|run| run.beginning.from);
        self.change_run(environment, (secret, id), digest, |run| {
            if !run.allows(step) {
                return Err("it is no step that its rotation can take");
            }
            Ok(run.follow(step, now))
        })?;
        if let Some(ledger) = KeyLedger::after(self.of(environment).ledgers.get(&secret).map(Arc::as_ref), step) {
            self.swap(environment, digest, RotationPiece::Ledger(environment.clone(), secret, Arc::new(ledger)));
        }
        if let (RunStep::Cancelled { .. }, Some(from)) = (step, from) {
            self.swap(environment, digest, RotationPiece::Kept(environment.clone(), secret, from, now));
        }
        Ok(())
    }

    /// Keeps the evidence that a rotation has changed its target, because the run is about to be removed.
    fn confirm_in_target(&mut self, environment: &EnvironmentName, secret: SecretId, digest: &mut Digest) {
        let home = self.of(environment);
        let Some(run) = home.runs.get(&secret).filter(|run| run.beginning.account.is_some()) else { return };
        let earlier = home.in_target.get(&secret).filter(|versions| versions.end == run.beginning.from);
        let versions = earlier.map_or(run.beginning.from, |versions| versions.start)..run.version;
        self.swap(environment, digest, RotationPiece::InTarget(environment.clone(), secret, versions));
    }

    /// Nobody keeps the current value any more.
    fn let_go(&mut self, environment: &EnvironmentName, secret: SecretId, digest: &mut Digest) {
        if let Some((version, at)) = self.home(environment).kept.remove(&secret) {
            digest.subtract(row::PIECE, &RotationPiece::Kept(environment.clone(), secret, version, at));
        }
    }

    /// Changes a run, which goes where `change` says that it does not stay.
    fn change_run(
        &mut self,
        environment: &EnvironmentName,
        (secret, id): (SecretId, u64),
        digest: &mut Digest,
        change: impl FnOnce(&mut Run) -> Result<bool, &'static str>,
    ) -> Result<(), &'static str> {
        let known = self.of(environment).runs.get(&secret).filter(|run| run.id == id);
        let mut run = Run::clone(known.ok_or("its rotation does not exist")?);
        if change(&mut run)? {
            self.swap(environment, digest, RotationPiece::Run(environment.clone(), Arc::new(run)));
            return Ok(());
        }
        let home = self.home(environment);
        home.unfinished.remove(&secret);
        home.ending.remove(&secret);
        if let Some(gone) = home.runs.remove(&secret) {
            digest.subtract(row::PIECE, &RotationPiece::Run(environment.clone(), gone));
        }
        Ok(())
    }

    fn home(&mut self, environment: &EnvironmentName) -> &mut Home {
        self.homes.entry(environment.clone()).or_default()
    }

    /// Puts a row in, and takes out the one that stood in its place.
    fn swap(&mut self, environment: &EnvironmentName, digest: &mut Digest, piece: RotationPiece) {
        digest.add(row::PIECE, &piece);
        if let Some(gone) = self.place(environment, piece) {
            digest.subtract(row::PIECE, &gone);
        }
    }

    /// The row that stood in its place.
    fn place(&mut self, environment: &EnvironmentName, piece: RotationPiece) -> Option<RotationPiece> {
        let home = self.home(environment);
        let name = || environment.clone();
        match piece {
            RotationPiece::Connection(_, connection) => {
                let gone = home.connections.insert(connection.name.clone(), connection);
                gone.map(|gone| RotationPiece::Connection(name(), gone))
            }
            RotationPiece::Schedule(_, schedule) => {
                let is_of_reads = |schedule: &Schedule| usize::from(matches!(schedule.when, When::AfterRead(_)));
                home.of_reads += is_of_reads(&schedule);
                let gone = home.schedules.insert(schedule.target.clone(), schedule)?;
                home.of_reads -= is_of_reads(&gone);
                Some(RotationPiece::Schedule(name(), gone))
            }
            RotationPiece::Wish(_, wish) => {
                let gone = home.wishes.insert(wish.secret, wish);
                gone.map(|gone| RotationPiece::Wish(name(), gone))
            }
            RotationPiece::Run(_, run) => {
                if run.is_finished() {
                    home.unfinished.remove(&run.secret);
                } else {
                    home.unfinished.insert(run.secret);
                }
                if run.phase == Phase::Ending {
                    home.ending.insert(run.secret);
                } else {
                    home.ending.remove(&run.secret);
                }
                let gone = home.runs.insert(run.secret, run);
                gone.map(|gone| RotationPiece::Run(name(), gone))
            }
            RotationPiece::Read(_, secret, version, at) => {
                let gone = home.reads.insert(secret, (version, at));
                gone.map(|(version, at)| RotationPiece::Read(name(), secret, version, at))
            }
            RotationPiece::Approvals(_, approvals) => {
                home.approvals = approvals;
                None
            }
            RotationPiece::Emergency(_, emergency) => {
                let gone = home.emergencies.insert(emergency.id, emergency);
                gone.map(|gone| RotationPiece::Emergency(name(), gone))
            }
            RotationPiece::Kept(_, secret, version, at) => {
                let gone = home.kept.insert(secret, (version, at));
                gone.map(|(version, at)| RotationPiece::Kept(name(), secret, version, at))
            }
            RotationPiece::InTarget(_, secret, versions) => {
                let gone = home.in_target.insert(secret, versions);
                gone.map(|versions| RotationPiece::InTarget(name(), secret, versions))
            }
            RotationPiece::Ledger(_, secret, ledger) => {
                home.ledgers.insert(secret, ledger).map(|gone| RotationPiece::Ledger(name(), secret, gone))
            }
            RotationPiece::Generated(_, secret, version, schedule) => {
                let gone = home.generated.insert(secret, (version, schedule));
                gone.map(|(version, schedule)| RotationPiece::Generated(name(), secret, version, schedule))
            }
        }
    }

    /// All pieces, lazily.
    pub(crate) fn pieces(&self) -> impl Iterator<Item = RotationPiece> + '_ {
        self.homes.iter().flat_map(|(name, home)| {
            let connections = home.connections.values().map(|row| RotationPiece::Connection(name.clone(), row.clone()));
            connections
                .chain(home.schedules.values().map(|row| RotationPiece::Schedule(name.clone(), row.clone())))
                .chain(home.wishes.values().map(|row| RotationPiece::Wish(name.clone(), row.clone())))
                .chain(home.runs.values().map(|row| RotationPiece::Run(name.clone(), row.clone())))
                .chain(home.reads.iter().map(|(secret, (version, at))| RotationPiece::Read(name.clone(), *secret, *version, *at)))
                .chain((home.approvals > 0).then(|| RotationPiece::Approvals(name.clone(), home.approvals)))
                .chain(home.emergencies.values().map(|row| RotationPiece::Emergency(name.clone(), row.clone())))
                .chain(home.in_target.iter().map(|(secret, row)| RotationPiece::InTarget(name.clone(), *secret, row.clone())))
                .chain(home.ledgers.iter().map(|(secret, row)| RotationPiece::Ledger(name.clone(), *secret, row.clone())))
                .chain(home.kept.iter().map(|(secret, (version, at))| RotationPiece::Kept(name.clone(), *secret, *version, *at)))
                .chain(
                    home.generated
                        .iter()
                        .map(|(secret, (version, row))| RotationPiece::Generated(name.clone(), *secret, *version, row.clone())),
                )
        })
    }

    /// Takes in one piece of a snapshot.
    pub(crate) fn take(&mut self, piece: RotationPiece) {
        let environment = match &piece {
            RotationPiece::Connection(name, _)
            | RotationPiece::Schedule(name, _)
            | RotationPiece::Wish(name, _)
            | RotationPiece::Run(name, _)
            | RotationPiece::Approvals(name, _)
            | RotationPiece::Emergency(name, _)
            | RotationPiece::Read(name, ..)
            | RotationPiece::Generated(name, ..)
            | RotationPiece::InTarget(name, ..)
            | RotationPiece::Ledger(name, ..)
            | RotationPiece::Kept(name, ..) => name.clone(),
        };
        self.place(&environment, piece);
    }

    /// Adds all rows to a digest that is computed anew.
    pub(crate) fn add_rows(&self, digest: &mut Digest) {
        self.pieces().for_each(|piece| digest.add(row::PIECE, &piece));
    }
}
