//! One secret at a time: what comes next for it, done, and recorded.

use super::calendar::Calendar;
use super::credential::Credential;
use super::key_steps::{Issuing, issuing_account, step_of};
use super::ownership::user_of;
use super::queue::Item;
use super::readers::waits_for;
use super::target::{in_time, newest_value, read, read_for};
use super::verification::model;
use super::{Rotator, Term};
use node_adapters::{Answer, Fault, Login};
use node_core::engine::View;
use node_core::fault;
use node_domain::Command;
use node_domain::command::Upkeep;
use node_domain::decide::Purpose;
use node_domain::ids::{ConnectionName, Stamp};
use node_domain::rotation::{
    Account, Action, Connection, Facts, Home, KeysSeen, Phase, RotationUpkeep, Run, RunStep, Schedule, Seen, Whose, next,
};
use node_domain::sealed::Sealed;
use node_domain::secret::{Secret, Version};
use node_domain::state::Environment;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a record may take to commit.
pub(super) const PATIENCE: Duration = Duration::from_secs(10);
/// Scheduled rotations are begun no faster than this, each of those at a time: readers and writers of other secrets come first.
const PACE: Duration = Duration::from_millis(50);
/// How soon to look again where the state has moved, or a record did not commit.
pub(super) const SOON_MS: u64 = 1_000;
/// How soon to look again where people have to do something first.
pub(super) const LATER_MS: u64 = 60_000;
/// The limit of a call comes first: it says more than that of whoever sends it.
const SLACK: Duration = Duration::from_millis(100);
const OTHER_TARGET: &str = "its schedule now names a different rotation target";

/// A secret on the bench, as one state has it.
pub(super) struct Job<'a> {
    pub(super) item: &'a Item,
    pub(super) view: &'a Arc<View>,
    pub(super) home: &'a Environment,
    pub(super) rotation: &'a Home,
    pub(super) secret: &'a Arc<Secret>,
}

/// Why an outside system has not done what it was asked.
pub(super) enum Trouble {
    /// Another node may lead, so that nothing was sent.
    Deposed,
    /// Nothing was sent that changes anything.
    Unsent(String),
    /// It said no.
    Refused(String),
    /// It may do it yet.
    Lost(String),
}

/// What became of one step.
pub(super) enum Moved {
    /// It is recorded, and the state has moved on. The new value was sent to nobody yet where this says so.
    On(Arc<View>, Seen),
    /// Something was seen outside, and nothing had to be recorded.
    Seen,
    /// There is nothing to do before then, or before the state changes.
    Rest(Option<Stamp>),
}

impl Rotator {
    /// Does for a secret what can be done now; and when to look again, unless the state changes before.
    pub(super) async fn look(&self, item: Item, term: &Term) -> (Item, Option<Stamp>) {
        if !item.is_pressing {
            tokio::time::sleep(PACE).await;
        }
        let (mut view, mut seen) = (self.engine.view(), Seen::default());
        loop {
            let moved = {
                let Ok(home) = view.state.environment(&item.environment) else { return (item, None) };
                let Some(secret) = home.secret_by_id(item.secret) else { return (item, None) };
                let rotation = view.state.rotation().of(&item.environment);
                let job = Job { item: &item, view: &view, home, rotation, secret };
                match rotation.runs.get(&item.secret) {
                    Some(run) => self.go_on(&job, run, &mut seen, term).await,
                    None => self.begin(&job, term).await,
                }
            };
            match moved {
                Moved::On(next, fresh) => (view, seen) = (next, fresh),
                Moved::Seen => {}
                Moved::Rest(again) => return (item, again),
            }
        }
    }

    pub(super) fn later(&self, ms: u64) -> Moved {
        Moved::Rest(Some(self.log_time().plus_ms(ms)))
    }

    /// Has the cluster record something, if this node leads still and the state has not moved.
    pub(super) async fn record(&self, upkeep: RotationUpkeep, fresh: Seen) -> Moved {
        match self.submit(upkeep).await {
            // What this node decides next rests on what was recorded.
            Ok(view) => Moved::On(view, fresh),
            Err(why) => {
                tracing::debug!(why, "a step of a rotation was not recorded; the rotation will be checked again");
                self.later(SOON_MS)
            }
        }
    }

    /// The state after a record, or why there may be no such record.
    pub(super) async fn submit(&self, upkeep: RotationUpkeep) -> Result<Arc<View>, String> {
        let command = Command::Upkeep(Box::new(Upkeep::Rotation(Box::new(upkeep))));
        let (decided, view) = self.engine.submit_here("rotation", command, PATIENCE).await.map_err(|lost| lost.to_string())?;
        decided.answer.map(|_| view).map_err(|rejection| rejection.to_string())
    }

    async fn go_on(&self, job: &Job<'_>, run: &Arc<Run>, seen: &mut Seen, term: &Term) -> Moved {
        let account = run.beginning.account.as_ref();
        let connection = account.and_then(|account| job.rotation.connections.get(&account.connection));
        if account.is_some() && connection.is_none_or(|connection| connection.is_paused) {
            // The target may already have the new password, which readers need as soon as the connection is resumed.
            return self.later(if run.phase == Phase::Setting { SOON_MS } else { LATER_MS });
        }
        seen.is_quiet = term.is_quiet(run.secret);
        doubt_rights(run, seen);
        let facts = match self.facts(job, run).await {
            Ok(facts) => facts,
            Err(why) => {
                tracing::warn!(secret = %job.secret.path, why, "a rotation is waiting for a value that this node cannot decrypt");
                return self.later(SOON_MS);
            }
        };
        if let (Some(account), Some(connection), true) = (account, connection, facts.keys.is_some()) {
            return self.go_on_issuing(Issuing { job, run, account, connection }, &facts, seen, term).await;
        }
        let now = self.log_time();
        match next(run, &facts, seen, now) {
            Action::Rest => Moved::Rest(Some(next_look(run, seen, now))),
            Action::Draw => self.draw(job, run).await,
            Action::Finish => self.finish(job, run, None).await,
            Action::Record(step) if step != RunStep::Ended || account.is_none() => self.step(job, run, step).await,
            effect => {
                let is_end = effect == Action::Record(RunStep::Ended);
                let (Some(account), Some(connection)) = (account, connection) else { return self.later(LATER_MS) };
                match self.act(job, (run, account, connection), effect, seen).await {
                    Ok(()) if is_end => self.step(job, run, RunStep::Ended).await,
                    Ok(()) => Moved::Seen,
                    Err(trouble) => self.note(trouble, run, seen, term),
                }
            }
        }
    }

    /// Keeps what went wrong outside for the next decision.
    pub(super) fn note(&self, trouble: Trouble, run: &Run, seen: &mut Seen, term: &Term) -> Moved {
        seen.trouble = Some(match trouble {
            Trouble::Deposed => return self.later(SOON_MS),
            Trouble::Unsent(why) => (why, false),
            Trouble::Refused(why) => (why, true),
            Trouble::Lost(why) => {
                term.make_noisy(run.secret);
                (why, false)
            }
        });
        Moved::Seen
    }

    /// Asks the outside system.
    async fn act(
        &self,
        job: &Job<'_>,
        (run, account, connection): (&Arc<Run>, &Account, &Connection),
        effect: Action,
        seen: &mut Seen,
    ) -> Result<(), Trouble> {
        let who = job.secret.path.as_str();
        let outside = self.reach(job, connection).await.map_err(Trouble::Unsent)?;
        match effect {
            Action::Test(whose) => {
                let login = self.login(job, run, account, whose).await.map_err(Trouble::Unsent)?;
                // A question changes nothing, however late it is answered.
                seen.works = Some(outside.test(&login).await.map_err(|fault| Trouble::Unsent(fault.to_string()))?);
                fault::hold("rotation: tested", who).await;
            }
            Action::Set(whose) => {
                let login = self.login(job, run, account, whose).await.map_err(Trouble::Unsent)?;
                let like = match whose {
                    Whose::New => model(&*outside, job.rotation.schedule(job.secret).map(Arc::as_ref), account).await,
                    Whose::Current => Ok(None),
                };
                let like = like.map_err(|fault| Trouble::Unsent(fault.to_string()))?;
                if whose == Whose::New {
                    self.back_up_password(job, run).await?;
                }
                self.send(("rotation: setting", who), outside.set(&login, like)).await?;
                (seen.was_set, seen.works) = (true, None);
                fault::hold("rotation: set", who).await;
            }
            Action::ShutOut(user) => {
                self.send(("rotation: shutting out", who), outside.shut_out(&user)).await?;
                for known in known_by_others(run, account, &user) {
                    self.send(("rotation: ending sessions", who), outside.end_sessions(known)).await?;
                }
                seen.shut_out.push(user);
                fault::hold("rotation: shut out", who).await;
            }
            Action::EndSessions(user) => {
                self.send(("rotation: ending sessions", who), outside.end_sessions(&user)).await?;
                seen.have_sessions_ended = true;
            }
            Action::Record(RunStep::Ended) => {
                if run.is_emergency() {
                    self.end_replica_sessions(job, (run, account, connection), &*outside).await?;
                }
                self.verify_end(job, run, account, &*outside).await?;
            }
            _ => {}
        }
        Ok(())
    }

    /// A password that is set but in no backup would lock a restored cluster out. Only a scheduled rotation is postponed for that.
    pub(super) async fn back_up_password(&self, job: &Job<'_>, run: &Run) -> Result<(), Trouble> {
        let (backup, stamp) = (&self.engine.backup, job.view.state.stamp());
        let is_urgent = run.is_emergency() || job.rotation.is_urgent(run.secret);
        let is_saved = if is_urgent { backup.save_through(stamp).await } else { backup.save_within(stamp, PATIENCE).await };
        if is_saved {
            return Ok(());
        }
        if !is_urgent && run.beginning.asked.is_none() {
            return Err(Trouble::Unsent("the new password cannot be backed up: holdfast cluster health shows why".to_owned()));
        }
        tracing::warn!(secret = %job.secret.path, "a new password is set before it is in the backup location");
        Ok(())
    }

    /// Has something changed outside, if no other node can lead at this moment. What is held up here is not sent: it could undo what the next
    /// leader has done.
    pub(super) async fn send<T>(&self, (point, who): (&str, &str), effect: Answer<'_, T>) -> Result<T, Trouble> {
        let until = Instant::now() + Fault::LIMIT + SLACK;
        if !self.is_confirmed().await {
            return Err(Trouble::Deposed);
        }
        fault::hold(point, who).await;
        in_time(until, effect).await.map_err(|fault| match fault {
            Fault::Refused(why) => Trouble::Refused(why),
            Fault::Away(why) => Trouble::Lost(why),
        })
    }

    /// A version of the job's secret that may be sent to this connection.
    pub(super) async fn read_for(&self, job: &Job<'_>, name: &ConnectionName, version: &Version) -> Result<Credential, String> {
        let connection = job.rotation.connections.get(name).ok_or_else(|| format!("connection {name} does not exist"))?;
        read_for(connection, &self.engine, &job.home.about, job.secret.id, version).await
    }

    /// The new value, which readers do not have yet.
    pub(super) fn candidate(&self, job: &Job<'_>, run: &Run) -> Result<Credential, String> {
        let candidate = run.beginning.candidate.as_ref().ok_or("there is no new value")?;
        let payload = candidate.payload.as_ref().ok_or("the new value is empty")?;
        let opened = self.engine.sealing.open(&job.home.about, Purpose::Rotation.clearance(&candidate.seal), payload);
        Credential::read(opened.map_err(|error| error.to_string())?, candidate.seal.structured)
    }

    pub(super) async fn login(&self, job: &Job<'_>, run: &Run, account: &Account, whose: Whose) -> Result<Login, String> {
        let credential = match whose {
            Whose::New => self.candidate(job, run)?,
            Whose::Current => {
                let version = newest_value(&job.secret.versions).ok_or("the secret has no value any more")?;
                self.read_for(job, &account.connection, version).await?
            }
        };
        let password = credential.password().ok_or("the value has no password")?;
        let user = if whose == Whose::New { Some(account.user.clone()) } else { user_of(account, &credential) };
        Ok(Login { user: user.ok_or("the value names a user that belongs to another rotation")?, password })
    }

    async fn facts(&self, job: &Job<'_>, run: &Arc<Run>) -> Result<Facts, String> {
        let mut facts = Facts {
            newest: job.secret.newest,
            is_deleted: job.secret.live().is_none(),
            is_urgent: job.rotation.is_urgent(run.secret),
            is_missing_in_store: job.view.state.areas().stores.of(&job.item.environment).lacking(job.secret).next().is_some(),
            keys: self.key_facts(job, run)?,
            ..Facts::default()
        };
        if let Some(account) = &run.beginning.account
            && facts.keys.is_none()
            && let Some(version) = newest_value(&job.secret.versions)
        {
            let current = read(&self.engine, &job.home.about, job.secret.id, version).await?;
            facts.user = user_of(account, &current);
        }
        let now = self.log_time();
        let may_end = run.phase == Phase::Grace && now >= run.since.plus_ms(run.beginning.grace_ms.0) && now < run.grace_ends();
        if may_end && !facts.is_urgent {
            let waiting = waits_for(&self.engine, job.view, &job.item.environment, run, now).await;
            // A schedule whose maximum grace period was shortened no longer waits for readers.
            let is_cut_short =
                job.rotation.schedule(job.secret).is_some_and(|schedule| now >= run.since.plus_ms(schedule.grace_ms_max));
            facts.is_read_by_all = is_cut_short || waiting.is_some_and(|waiting| waiting.is_empty());
        }
        Ok(facts)
    }

    /// The value and the schedule of a waiting rotation, or what has become of it instead.
    pub(super) async fn still_wanted<'a>(&self, job: &Job<'a>, run: &Run) -> Result<(&'a Version, &'a Schedule), Box<Moved>> {
        let give_up = |why: &str| self.step(job, run, RunStep::GivenUp { why: why.to_owned() });
        let (Some(newest), Some(schedule)) = (job.secret.live(), job.rotation.schedule_on_request(job.secret)) else {
            return Err(Box::new(give_up("the secret no longer has a value or a rotation schedule").await));
        };
        if let Some(why) = job.view.state.objection_to_run(&job.item.environment, job.secret, run.beginning.asked.as_ref()) {
            return Err(Box::new(give_up(why).await));
        }
        let issuing = run.beginning.account.as_ref().filter(|_| job.rotation.issuer_of(&run.beginning).is_some());
        if issuing_account(job, schedule).as_ref() != issuing {
            return Err(Box::new(give_up(OTHER_TARGET).await));
        }
        // A scheduled change that is tried again obeys its schedule as it is now.
        if run.beginning.asked.is_none() {
            let times = self.clock.times(&job.view.state);
            if let Some(opens) = Calendar::of(schedule).ok().and_then(|calendar| calendar.closed_until(times)) {
                return Err(Box::new(Moved::Rest(Some(opens))));
            }
        }
        Ok((newest, schedule.as_ref()))
    }

    async fn draw(&self, job: &Job<'_>, run: &Arc<Run>) -> Moved {
        let (newest, schedule) = match self.still_wanted(job, run).await {
            Ok(wanted) => wanted,
            Err(moved) => return *moved,
        };
        match self.prepare(job, schedule, newest).await {
            Ok((Some(account), sealed)) if run.beginning.account.is_some() => {
                self.step(job, run, RunStep::Drawn { account, candidate: Box::new(sealed) }).await
            }
            Ok((None, sealed)) if run.beginning.account.is_none() => self.finish(job, run, Some(Box::new(sealed))).await,
            Ok(_) => self.step(job, run, RunStep::GivenUp { why: OTHER_TARGET.to_owned() }).await,
            Err(why) => self.step(job, run, RunStep::Failed { why }).await,
        }
    }

    pub(super) async fn step(&self, job: &Job<'_>, run: &Run, step: RunStep) -> Moved {
        match &step {
            RunStep::Failed { why } | RunStep::Refused { why } => {
                metrics::counter!("holdfast_rotations_total", "outcome" => "failed").increment(1);
                tracing::warn!(environment = %job.item.environment, secret = %job.secret.path, why, "a rotation failed; it will be retried");
            }
            RunStep::GivenUp { .. } => metrics::counter!("holdfast_rotations_total", "outcome" => "given-up").increment(1),
            RunStep::KeyRevoked { .. } => metrics::counter!("holdfast_rotation_keys_total", "event" => "revoked").increment(1),
            RunStep::KeysLeft { .. } => metrics::counter!("holdfast_rotation_keys_total", "event" => "left").increment(1),
            _ => {}
        }
        let fresh = match step {
            RunStep::Drawn { .. } => unsent(),
            RunStep::KeyRequested { .. } => Seen { keys: KeysSeen { may_issue: true, ..KeysSeen::default() }, ..Seen::default() },
            _ => Seen::default(),
        };
        let point = match &step {
            RunStep::Drawn { .. } => "rotation: drawn",
            RunStep::Failed { .. } => "rotation: failed",
            RunStep::Refused { .. } => "rotation: refused",
            RunStep::GivenUp { .. } | RunStep::Cancelled { .. } => "rotation: given up",
            RunStep::Undone => "rotation: undone",
            RunStep::Ending => "rotation: ending",
            RunStep::Ended => "rotation: ended",
            RunStep::Resumed => "rotation: resumed",
            RunStep::KeyRequested { .. } => "rotation: key requested",
            RunStep::KeyIssued { .. } | RunStep::KeyRevoked { .. } | RunStep::KeysLeft { .. } => "rotation: key recorded",
        };
        let moved = self.record(step_of(job, run, step), fresh).await;
        fault::hold(point, job.secret.path.as_str()).await;
        moved
    }

    pub(super) async fn finish(&self, job: &Job<'_>, run: &Run, sealed: Option<Box<Sealed>>) -> Moved {
        let (environment, secret) = (job.item.environment.clone(), run.secret);
        let upkeep = RotationUpkeep::Finish { environment, secret, run: run.id, turn: run.turn, sealed };
        let moved = self.record(upkeep, Seen::default()).await;
        if matches!(moved, Moved::On(..)) {
            self.count_changed(run.beginning.due);
        }
        fault::hold("rotation: finished", job.secret.path.as_str()).await;
        moved
    }

    pub(super) fn count_changed(&self, due: Stamp) {
        // Readers are about to use the new value.
        self.engine.backup.expedite(self.engine.view().state.stamp());
        let late = Duration::from_micros(self.log_time().0.saturating_sub(due.0));
        metrics::counter!("holdfast_rotations_total", "outcome" => "changed").increment(1);
        metrics::histogram!("holdfast_rotation_lateness_seconds").record(late);
    }
}

/// What is known of a value that was drawn just now: nobody outside has heard of it, so that nobody has to be asked.
pub(super) fn unsent() -> Seen {
    Seen { works: Some(false), ..Seen::default() }
}

/// The next of two users may log in and still lack rights, where whoever set its password has not finished. So a login says nothing, and it is
/// set again by a leader that has not seen that done.
fn doubt_rights(run: &Run, seen: &mut Seen) {
    let takes_turns = run.beginning.account.as_ref().is_some_and(|account| !account.other.is_empty());
    if run.phase == Phase::Setting && takes_turns && !seen.was_set {
        seen.works = Some(false);
    }
}

/// Whose sessions end as this user is shut out: in an emergency somebody may be in by a password that he knows. That is also true of the other of
/// two users, whose sessions go on since its last turn.
fn known_by_others<'a>(run: &Run, account: &'a Account, shut_out: &str) -> Vec<&'a str> {
    let is_known = |user: &&str| run.is_emergency() && !user.is_empty() && (run.is_finished() || *user == shut_out);
    [account.other.as_str(), account.user.as_str()].into_iter().filter(is_known).collect()
}

/// When to look again at a rotation that has nothing to do.
pub(super) fn next_look(run: &Run, seen: &Seen, now: Stamp) -> Stamp {
    let soon = now.plus_ms(SOON_MS);
    if run.phase != Phase::Grace {
        // What is tried already waits for the end of the other of two users.
        let other_ends = run.since.plus_ms(run.beginning.grace_ms.0);
        let next = if now < run.tried_from() { run.tried_from() } else { other_ends };
        return if seen.is_quiet { next.max(soon) } else { soon };
    }
    // The longer its readers take, the less often they are looked for.
    let waited_ms = now.0.saturating_sub(run.since.0) / 1000;
    run.grace_ends().min(now.plus_ms((waited_ms / 8).max(LATER_MS))).max(soon)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::{ConnectionName, PrincipalName, SecretId};
    use node_domain::rotation::{Asked, Beginning};

    /// `app` has its turn next. The user before it is `other`; empty: there is no other.
    fn run(phase: Phase, other: &str) -> Run {
        let connection = ConnectionName::parse("orders-db").unwrap();
        let account = Some(Account { connection, user: "app".into(), other: other.into() });
        let (now, last_failure) = (Stamp(0), String::new());
        Run {
            id: 1,
            secret: SecretId(1),
            beginning: Beginning { from: 1, due: now, asked: None, grace_ms: (0, 0), account, candidate: None },
            begun: now,
            phase,
            since: now,
            turn: 0,
            version: 0,
            is_given_up: false,
            failures: 0,
            last_failure,
            failed: now,
            next_try: now,
        }
    }

    #[test]
    fn the_next_of_two_users_is_set_again_by_a_leader_that_has_not_seen_it_done() {
        let facts = Facts { newest: 1, ..Facts::default() };
        let comes_next = |other: &str, mut seen: Seen| {
            let run = run(Phase::Setting, other);
            doubt_rights(&run, &mut seen);
            next(&run, &facts, &seen, Stamp(1))
        };
        assert_eq!(comes_next("app_next", Seen::default()), Action::Set(Whose::New));
        assert_eq!(comes_next("", Seen::default()), Action::Test(Whose::New), "the only user keeps its rights");
        let done = || Seen { was_set: true, ..Seen::default() };
        assert_eq!(comes_next("app_next", done()), Action::Test(Whose::New));
        assert_eq!(comes_next("app_next", Seen { works: Some(true), ..done() }), Action::Finish);
    }

    #[test]
    fn an_emergency_ends_the_sessions_of_both_users_that_take_turns() {
        let asked = Asked { by: PrincipalName::parse("ana").unwrap(), reason: "a laptop is gone".into(), is_emergency: true };
        let ended = |run: &Run, shut_out: &str| known_by_others(run, run.beginning.account.as_ref().unwrap(), shut_out).join(" ");
        let mut run = run(Phase::Ending, "app_next");
        assert_eq!(ended(&run, "app_next"), "", "nobody else knows a password");
        run.beginning.asked = Some(asked);
        assert_eq!(ended(&run, "app_next"), "app_next app");
        run.phase = Phase::Undoing;
        assert_eq!(ended(&run, "app"), "app", "readers keep the other one, with its sessions");
    }
}
