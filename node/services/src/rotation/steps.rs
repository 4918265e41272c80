//! Advances one secret's rotation: determines the next step, performs it, and records it.

use super::calendar::Calendar;
use super::credential::Credential;
use super::key_steps::{KeyRotation, issuing_account, step_command};
use super::ownership::credential_user;
use super::queue::DueRotation;
use super::readers::pending_readers;
use super::sessions::ends_sessions_first;
use super::target::{newest_value, read, read_for, with_deadline};
use super::verification::template_user;
use super::{LeaderTerm, Rotator};
use node_adapters::{Login, TargetError, TargetFuture};
use node_core::engine::View;
use node_core::fault;
use node_domain::Command;
use node_domain::command::SystemCommand;
use node_domain::decide::Purpose;
use node_domain::ids::{ConnectionName, Stamp};
use node_domain::rotation::{
    Account, Action, Connection, EnvironmentRotations, ObservedKeys, Phase, RotationSystemCommand, Run, RunStep, Schedule,
    SecretFacts, TargetObservations, WhichPassword, next_action,
};
use node_domain::sealed::Sealed;
use node_domain::secret::{Secret, Version};
use node_domain::state::Environment;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a record may take to commit.
pub(super) const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before each scheduled rotation, which gives priority to reads and writes of other secrets.
const PACING_DELAY: Duration = Duration::from_millis(50);
/// Retry delay after the state has changed, or a record did not commit.
pub(super) const SHORT_RETRY_MS: u64 = 1_000;
/// Retry delay when an operator has to act first.
pub(super) const LONG_RETRY_MS: u64 = 60_000;
/// Lets the adapter's own timeout fire first, because its error is more specific.
const SLACK: Duration = Duration::from_millis(100);
const OTHER_TARGET: &str = "its schedule now names a different rotation target";

/// The secret being rotated, as of one view of the state.
pub(super) struct Job<'a> {
    pub(super) item: &'a DueRotation,
    pub(super) view: &'a Arc<View>,
    pub(super) env: &'a Environment,
    pub(super) rotation: &'a EnvironmentRotations,
    pub(super) secret: &'a Arc<Secret>,
}

/// Why a step at the target did not succeed.
pub(super) enum StepError {
    /// This node may no longer be the leader.
    NotLeader,
    /// No request that changes the target was sent.
    Unsent(String),
    /// The target rejected the request.
    Refused(String),
    /// The request got no response, and may still take effect.
    Unanswered(String),
}

/// The outcome of one step.
pub(super) enum StepOutcome {
    /// The step was committed. Carries the new view, and the observations with which the next step starts.
    Recorded(Arc<View>, TargetObservations),
    /// The observations of the target were updated, and nothing had to be recorded.
    Observed,
    /// Nothing to do until this time, if any, or until the state changes.
    Wait(Option<Stamp>),
}

impl Rotator {
    /// Runs all steps that are currently possible for a secret. Returns when to process it again, unless the state changes first.
    pub(super) async fn process(&self, item: DueRotation, term: &LeaderTerm) -> (DueRotation, Option<Stamp>) {
        if !item.has_priority {
            tokio::time::sleep(PACING_DELAY).await;
        }
        let mut view = self.engine.view();
        let mut observed = TargetObservations::default();
        loop {
            let outcome = {
                let Ok(env) = view.state.environment(&item.environment) else { return (item, None) };
                let Some(secret) = env.secret_by_id(item.secret) else { return (item, None) };
                let rotation = view.state.rotation().environment(&item.environment);
                let job = Job { item: &item, view: &view, env, rotation, secret };
                match rotation.runs.get(&item.secret) {
                    Some(run) => self.advance(&job, run, &mut observed, term).await,
                    None => self.begin(&job, term).await,
                }
            };
            match outcome {
                StepOutcome::Recorded(next, initial) => {
                    view = next;
                    observed = initial;
                }
                StepOutcome::Observed => {}
                StepOutcome::Wait(retry_at) => return (item, retry_at),
            }
        }
    }

    pub(super) fn retry_after(&self, ms: u64) -> StepOutcome {
        StepOutcome::Wait(Some(self.log_time().plus_ms(ms)))
    }

    /// Commits a step. Schedules a retry if that fails, as after a change of leader or state.
    pub(super) async fn record(&self, command: RotationSystemCommand, initial: TargetObservations) -> StepOutcome {
        match self.submit(command).await {
            // The next step must be decided from a view that includes this record.
            Ok(view) => StepOutcome::Recorded(view, initial),
            Err(why) => {
                tracing::debug!(why, "a step of a rotation was not recorded; the rotation will be checked again");
                self.retry_after(SHORT_RETRY_MS)
            }
        }
    }

    /// Submits a command. Returns the view after it, or why it may not have been applied.
    pub(super) async fn submit(&self, step: RotationSystemCommand) -> Result<Arc<View>, String> {
        let command = Command::System(Box::new(SystemCommand::Rotation(Box::new(step))));
        let (decided, view) =
            self.engine.submit_local("rotation", command, COMMIT_TIMEOUT).await.map_err(|lost| lost.to_string())?;
        decided.answer.map(|_| view).map_err(|rejection| rejection.to_string())
    }

    async fn advance(&self, job: &Job<'_>, run: &Arc<Run>, observed: &mut TargetObservations, term: &LeaderTerm) -> StepOutcome {
        let account = run.beginning.account.as_ref();
        let connection = account.and_then(|account| job.rotation.connections.get(&account.connection));
        if account.is_some() && connection.is_none_or(|connection| connection.is_paused) {
            // The target may already have the new password, which readers need as soon as the connection is resumed.
            return self.retry_after(if run.phase == Phase::Setting { SHORT_RETRY_MS } else { LONG_RETRY_MS });
        }
        observed.is_quiet = term.is_settled(run.secret);
        force_set_if_unconfirmed(run, observed);
        let facts = match self.facts(job, run).await {
            Ok(facts) => facts,
            Err(why) => {
                tracing::warn!(secret = %job.secret.path, why, "a rotation is waiting for a value that this node cannot decrypt");
                return self.retry_after(SHORT_RETRY_MS);
            }
        };
        if let (Some(account), Some(connection), true) = (account, connection, facts.keys.is_some()) {
            return self.advance_key_rotation(KeyRotation { job, run, account, connection }, &facts, observed, term).await;
        }
        let now = self.log_time();
        match next_action(run, &facts, observed, now) {
            Action::Wait => StepOutcome::Wait(Some(next_check(run, observed, now))),
            Action::Generate => self.generate(job, run).await,
            Action::Publish => self.finish(job, run, None).await,
            Action::Record(step) if step != RunStep::Ended || account.is_none() => self.record_step(job, run, step).await,
            effect => {
                let is_end = effect == Action::Record(RunStep::Ended);
                let (Some(account), Some(connection)) = (account, connection) else { return self.retry_after(LONG_RETRY_MS) };
                match self.run_action(job, run, account, connection, effect, observed).await {
                    Ok(()) if is_end => self.record_step(job, run, RunStep::Ended).await,
                    Ok(()) => StepOutcome::Observed,
                    Err(error) => self.note_error(error, run, observed, term),
                }
            }
        }
    }

    /// Stores a step's error for the next decision.
    pub(super) fn note_error(
        &self,
        error: StepError,
        run: &Run,
        observed: &mut TargetObservations,
        term: &LeaderTerm,
    ) -> StepOutcome {
        observed.failure = Some(match error {
            StepError::NotLeader => return self.retry_after(SHORT_RETRY_MS),
            StepError::Unsent(why) => (why, false),
            StepError::Refused(why) => (why, true),
            StepError::Unanswered(why) => {
                term.mark_unsettled(run.secret);
                (why, false)
            }
        });
        StepOutcome::Observed
    }

    /// Performs an action at the target.
    async fn run_action(
        &self,
        job: &Job<'_>,
        run: &Arc<Run>,
        account: &Account,
        connection: &Connection,
        effect: Action,
        observed: &mut TargetObservations,
    ) -> Result<(), StepError> {
        let path = job.secret.path.as_str();
        let target = self.target(job, connection).await.map_err(StepError::Unsent)?;
        if ends_sessions_first(run, connection.kind, observed) {
            self.end_sessions_first(path, account, &*target).await;
            observed.have_sessions_ended = true;
        }
        match effect {
            Action::Test(which) => {
                let login = self.login(job, run, account, which).await.map_err(StepError::Unsent)?;
                // These calls change no password even if they arrive late, so they need no leader lease.
                let works = target.test(&login).await.map_err(|error| StepError::Unsent(error.to_string()))?;
                if works && may_be_unsaved(run, observed) {
                    target.persist(&login).await.map_err(|error| StepError::Unsent(error.to_string()))?;
                }
                observed.works = Some(works);
                fault::hold("rotation: tested", path).await;
            }
            Action::Set(which) => {
                let login = self.login(job, run, account, which).await.map_err(StepError::Unsent)?;
                let template = match which {
                    WhichPassword::New => {
                        template_user(&*target, job.rotation.schedule(job.secret).map(Arc::as_ref), account).await
                    }
                    WhichPassword::Current => Ok(None),
                };
                let template = template.map_err(|error| StepError::Unsent(error.to_string()))?;
                if which == WhichPassword::New {
                    self.back_up_password(job, run).await?;
                }
                self.send("rotation: setting", path, target.set_password(&login, template)).await?;
                observed.was_set = true;
                observed.works = None;
                fault::hold("rotation: set", path).await;
            }
            Action::DisableUser(user) => {
                self.send("rotation: shutting out", path, target.lock_user(&user)).await?;
                for exposed in exposed_users(run, account, &user) {
                    self.send("rotation: ending sessions", path, target.end_sessions(exposed)).await?;
                }
                observed.disabled_users.push(user);
                fault::hold("rotation: shut out", path).await;
            }
            Action::EndSessions(user) => {
                self.send("rotation: ending sessions", path, target.end_sessions(&user)).await?;
                observed.have_sessions_ended = true;
            }
            Action::Record(RunStep::Ended) => {
                if run.is_emergency() {
                    self.end_replica_sessions(job, run, account, connection, &*target).await?;
                }
                self.verify_revoked(job, run, account, &*target).await?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Backs up the new value before it takes effect, because a restored cluster would otherwise be locked out. If the backup
    /// fails, a scheduled rotation is postponed, but a requested or emergency one proceeds.
    pub(super) async fn back_up_password(&self, job: &Job<'_>, run: &Run) -> Result<(), StepError> {
        let backup = &self.engine.backup;
        let stamp = job.view.state.stamp();
        let is_urgent = run.is_emergency() || job.rotation.is_urgent(run.secret);
        let is_saved = if is_urgent { backup.save_through(stamp).await } else { backup.save_within(stamp, COMMIT_TIMEOUT).await };
        if is_saved {
            return Ok(());
        }
        if !is_urgent && run.beginning.asked.is_none() {
            return Err(StepError::Unsent("the new password cannot be backed up: holdfast cluster health shows why".to_owned()));
        }
        tracing::warn!(secret = %job.secret.path, "a new password is set before it is in the backup location");
        Ok(())
    }

    /// Sends a change to the target, but only within the leader lease. A request that is delayed past its deadline is dropped,
    /// because it could undo the next leader's work.
    pub(super) async fn send<T>(&self, point: &str, path: &str, effect: TargetFuture<'_, T>) -> Result<T, StepError> {
        let deadline = Instant::now() + TargetError::TIMEOUT + SLACK;
        if !self.has_leader_lease().await {
            return Err(StepError::NotLeader);
        }
        fault::hold(point, path).await;
        with_deadline(deadline, effect).await.map_err(|error| match error {
            TargetError::Refused(why) => StepError::Refused(why),
            TargetError::Unavailable(why) => StepError::Unanswered(why),
        })
    }

    /// A version of the job's secret that may be sent to this connection.
    pub(super) async fn read_for(&self, job: &Job<'_>, name: &ConnectionName, version: &Version) -> Result<Credential, String> {
        let connection = job.rotation.connections.get(name).ok_or_else(|| format!("connection {name} does not exist"))?;
        read_for(connection, &self.engine, &job.env.metadata, job.secret.id, version).await
    }

    /// The new value, which readers do not have yet.
    pub(super) fn candidate(&self, job: &Job<'_>, run: &Run) -> Result<Credential, String> {
        let candidate = run.beginning.candidate.as_ref().ok_or("there is no new value")?;
        let payload = candidate.payload.as_ref().ok_or("the new value is empty")?;
        let plaintext = self.engine.barrier.open(&job.env.metadata, Purpose::Rotation.clearance(&candidate.seal), payload);
        Credential::parse(plaintext.map_err(|error| error.to_string())?, candidate.seal.structured)
    }

    pub(super) async fn login(&self, job: &Job<'_>, run: &Run, account: &Account, which: WhichPassword) -> Result<Login, String> {
        let credential = match which {
            WhichPassword::New => self.candidate(job, run)?,
            WhichPassword::Current => {
                let version = newest_value(&job.secret.versions).ok_or("the secret has no value any more")?;
                self.read_for(job, &account.connection, version).await?
            }
        };
        let password = credential.password().ok_or("the value has no password")?;
        let user = if which == WhichPassword::New { Some(account.user.clone()) } else { credential_user(account, &credential) };
        Ok(Login { user: user.ok_or("the value names a user that belongs to another rotation")?, password })
    }

    async fn facts(&self, job: &Job<'_>, run: &Arc<Run>) -> Result<SecretFacts, String> {
        let mut facts = SecretFacts {
            newest: job.secret.newest,
            is_deleted: job.secret.live().is_none(),
            is_urgent: job.rotation.is_urgent(run.secret),
            is_missing_in_store: job
                .view
                .state
                .areas()
                .stores
                .of(&job.item.environment)
                .unsynced_stores(job.secret)
                .next()
                .is_some(),
            keys: self.key_facts(job, run)?,
            ..SecretFacts::default()
        };
        if let Some(account) = &run.beginning.account
            && facts.keys.is_none()
            && let Some(version) = newest_value(&job.secret.versions)
        {
            let current = read(&self.engine, &job.env.metadata, job.secret.id, version).await?;
            facts.user = credential_user(account, &current);
        }
        let now = self.log_time();
        let may_end = run.phase == Phase::Grace && now >= run.since.plus_ms(run.beginning.grace_ms.0) && now < run.grace_ends();
        if may_end && !facts.is_urgent {
            let waiting = pending_readers(&self.engine, job.view, &job.item.environment, run, now).await;
            // A schedule whose maximum grace period was shortened no longer waits for readers.
            let is_cut_short =
                job.rotation.schedule(job.secret).is_some_and(|schedule| now >= run.since.plus_ms(schedule.grace_ms_max));
            facts.is_read_by_all = is_cut_short || waiting.is_some_and(|waiting| waiting.is_empty());
        }
        Ok(facts)
    }

    /// Returns the current version and schedule of a waiting rotation. If it is abandoned or must wait for its window, returns
    /// that outcome as the error.
    pub(super) async fn revalidate<'a>(&self, job: &Job<'a>, run: &Run) -> Result<(&'a Version, &'a Schedule), Box<StepOutcome>> {
        let give_up = |why: &str| self.record_step(job, run, RunStep::GivenUp { why: why.to_owned() });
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
        // A retried scheduled rotation must respect the schedule's current window.
        if run.beginning.asked.is_none() {
            let times = self.clock.times(&job.view.state);
            if let Some(opens) = Calendar::new(schedule).ok().and_then(|calendar| calendar.closed_until(times)) {
                return Err(Box::new(StepOutcome::Wait(Some(opens))));
            }
        }
        Ok((newest, schedule.as_ref()))
    }

    async fn generate(&self, job: &Job<'_>, run: &Arc<Run>) -> StepOutcome {
        let (newest, schedule) = match self.revalidate(job, run).await {
            Ok(wanted) => wanted,
            Err(outcome) => return *outcome,
        };
        match self.prepare(job, schedule, newest).await {
            Ok((Some(account), sealed)) if run.beginning.account.is_some() => {
                self.record_step(job, run, RunStep::Drawn { account, candidate: Box::new(sealed) }).await
            }
            Ok((None, sealed)) if run.beginning.account.is_none() => self.finish(job, run, Some(Box::new(sealed))).await,
            Ok(_) => self.record_step(job, run, RunStep::GivenUp { why: OTHER_TARGET.to_owned() }).await,
            Err(why) => self.record_step(job, run, RunStep::Failed { why }).await,
        }
    }

    pub(super) async fn record_step(&self, job: &Job<'_>, run: &Run, step: RunStep) -> StepOutcome {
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
        let initial = match step {
            RunStep::Drawn { .. } => not_yet_set(),
            RunStep::KeyRequested { .. } => TargetObservations {
                keys: ObservedKeys { may_issue: true, ..ObservedKeys::default() },
                ..TargetObservations::default()
            },
            _ => TargetObservations::default(),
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
        let outcome = self.record(step_command(job, run, step), initial).await;
        fault::hold(point, job.secret.path.as_str()).await;
        outcome
    }

    pub(super) async fn finish(&self, job: &Job<'_>, run: &Run, sealed: Option<Box<Sealed>>) -> StepOutcome {
        let environment = job.item.environment.clone();
        let secret = run.secret;
        let command = RotationSystemCommand::Finish { environment, secret, run: run.id, turn: run.turn, sealed };
        let outcome = self.record(command, TargetObservations::default()).await;
        if matches!(outcome, StepOutcome::Recorded(..)) {
            self.note_rotated(run.beginning.due);
        }
        fault::hold("rotation: finished", job.secret.path.as_str()).await;
        outcome
    }

    pub(super) fn note_rotated(&self, due: Stamp) {
        // Readers are about to use the new value.
        self.engine.backup.expedite(self.engine.view().state.stamp());
        let late = Duration::from_micros(self.log_time().0.saturating_sub(due.0));
        metrics::counter!("holdfast_rotations_total", "outcome" => "changed").increment(1);
        metrics::histogram!("holdfast_rotation_lateness_seconds").record(late);
    }
}

/// Returns the observations for a newly generated value. The target cannot have it yet, so it needs no login test.
pub(super) fn not_yet_set() -> TargetObservations {
    TargetObservations { works: Some(false), ..TargetObservations::default() }
}

/// With two users, an interrupted attempt can leave the next user able to log in but without permissions. So a login proves
/// nothing, and a leader that has not set the password itself sets it again.
fn force_set_if_unconfirmed(run: &Run, observed: &mut TargetObservations) {
    let has_two_users = run.beginning.account.as_ref().is_some_and(|account| !account.other.is_empty());
    if run.phase == Phase::Setting && has_two_users && !observed.was_set {
        observed.works = Some(false);
    }
}

/// Whether a password that works may have been set by an earlier attempt that failed to save it.
///
/// The current password is in doubt only after a failure within this phase. Otherwise a target that refused the rotation because
/// it cannot save would block the rollback, too.
fn may_be_unsaved(run: &Run, observed: &TargetObservations) -> bool {
    !observed.was_set && (run.phase == Phase::Setting || run.failed > run.since)
}

/// Returns the users to disconnect when `disabled` is locked out. In an emergency an attacker may hold a session, even as the
/// other user, from when it was last active.
fn exposed_users<'a>(run: &Run, account: &'a Account, disabled: &str) -> Vec<&'a str> {
    let is_exposed = |user: &&str| run.is_emergency() && !user.is_empty() && (run.is_published() || *user == disabled);
    [account.other.as_str(), account.user.as_str()].into_iter().filter(is_exposed).collect()
}

/// Returns when to check an idle rotation again.
pub(super) fn next_check(run: &Run, observed: &TargetObservations, now: Stamp) -> Stamp {
    let soon = now.plus_ms(SHORT_RETRY_MS);
    if run.phase != Phase::Grace {
        // After its retry backoff, a rotation can only be waiting for the other user's minimum grace period.
        let other_ends = run.since.plus_ms(run.beginning.grace_ms.0);
        let next = if now < run.retry_at() { run.retry_at() } else { other_ends };
        return if observed.is_quiet { next.max(soon) } else { soon };
    }
    // The longer the readers take, the less often they are checked.
    let waited_ms = now.0.saturating_sub(run.since.0) / 1000;
    run.grace_ends().min(now.plus_ms((waited_ms / 8).max(LONG_RETRY_MS))).max(soon)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::{ConnectionName, PrincipalName, SecretId};
    use node_domain::rotation::{RotationCause, RunStart, SystemKind};

    /// `app` has its turn next. The user before it is `other`; empty: there is no other.
    fn run(phase: Phase, other: &str) -> Run {
        let connection = ConnectionName::parse("orders-db").unwrap();
        let account = Some(Account { connection, user: "app".into(), other: other.into() });
        let now = Stamp(0);
        let last_failure = String::new();
        Run {
            id: 1,
            secret: SecretId(1),
            beginning: RunStart { from: 1, due: now, asked: None, grace_ms: (0, 0), account, candidate: None },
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
        let facts = SecretFacts { newest: 1, ..SecretFacts::default() };
        let comes_next = |other: &str, mut seen: TargetObservations| {
            let run = run(Phase::Setting, other);
            force_set_if_unconfirmed(&run, &mut seen);
            next_action(&run, &facts, &seen, Stamp(1))
        };
        assert_eq!(comes_next("app_next", TargetObservations::default()), Action::Set(WhichPassword::New));
        assert_eq!(
            comes_next("", TargetObservations::default()),
            Action::Test(WhichPassword::New),
            "the only user keeps its rights"
        );
        let done = || TargetObservations { was_set: true, ..TargetObservations::default() };
        assert_eq!(comes_next("app_next", done()), Action::Test(WhichPassword::New));
        assert_eq!(comes_next("app_next", TargetObservations { works: Some(true), ..done() }), Action::Publish);
    }

    #[test]
    fn a_password_from_an_earlier_attempt_has_to_be_saved() {
        let found = TargetObservations::default();
        let set = TargetObservations { was_set: true, ..TargetObservations::default() };
        assert!(may_be_unsaved(&run(Phase::Setting, ""), &found));
        assert!(!may_be_unsaved(&run(Phase::Setting, ""), &set));
        for phase in [Phase::Undoing, Phase::Ending] {
            let first = run(phase, "");
            assert!(!may_be_unsaved(&first, &found));
            assert!(may_be_unsaved(&Run { failed: Stamp(1), ..first }, &found));
        }
    }

    #[test]
    fn only_an_emergency_ends_sessions_first_and_not_after_a_refusal() {
        let ends = |run: &Run| ends_sessions_first(run, SystemKind::Postgres, &TargetObservations::default());
        let mut run = run(Phase::Setting, "");
        assert!(!ends(&run));
        run.beginning.asked =
            Some(RotationCause { by: PrincipalName::parse("ana").unwrap(), reason: "leak".into(), is_emergency: true });
        assert!(ends(&run) && !ends_sessions_first(&run, SystemKind::Webhook, &TargetObservations::default()));
        assert!(ends(&Run { failures: 1, failed: Stamp(1), ..run.clone() }), "the target was busy");
        assert!(!ends(&Run { failures: 1, since: Stamp(1), ..run.clone() }), "it refused the previous password");
        assert!(!ends(&Run { phase: Phase::Undoing, ..run }));
    }

    #[test]
    fn an_emergency_ends_the_sessions_of_both_users_that_take_turns() {
        let asked =
            RotationCause { by: PrincipalName::parse("ana").unwrap(), reason: "a laptop is gone".into(), is_emergency: true };
        let ended = |run: &Run, shut_out: &str| exposed_users(run, run.beginning.account.as_ref().unwrap(), shut_out).join(" ");
        let mut run = run(Phase::Ending, "app_next");
        assert_eq!(ended(&run, "app_next"), "", "nobody else knows a password");
        run.beginning.asked = Some(asked);
        assert_eq!(ended(&run, "app_next"), "app_next app");
        run.phase = Phase::Undoing;
        assert_eq!(ended(&run, "app"), "app", "readers keep the other one, with its sessions");
    }
}
