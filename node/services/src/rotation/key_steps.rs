//! Performs the steps of a rotation whose target issues the new key, such as AWS IAM. [`node_domain::rotation::next_action`]
//! decides which step comes next. A secret's ledger (`KeyLedger`) tracks which of the target's keys belong to it.

use super::credential::Credential;
use super::key_issuer::{key_in, open_issuer, with_key};
use super::readers::pending_readers;
use super::steps::{COMMIT_TIMEOUT, Job, SHORT_RETRY_MS, StepError, StepOutcome, next_check};
use super::target::{newest_value, read};
use super::{LeaderTerm, Rotator};
use node_adapters::generate::{Alphabet, Token};
use node_adapters::{Key, KeyIssuer};
use node_core::alert::NodeAlert;
use node_core::engine::View;
use node_core::engine::rules::Candidate;
use node_core::fault;
use node_domain::decide::SYSTEM_PRINCIPAL;
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::Stamp;
use node_domain::limits;
use node_domain::rotation::{
    Account, Action, Connection, KeyAction, KeyFacts, KeyLedger, KeyList, KeyTestResult, KeyValue, ListedKey, ObservedKeys,
    Phase, RotationSystemCommand, Run, RunStep, Schedule, SecretFacts, SystemKind, TargetObservations, next_action,
};
use node_domain::sealed::Sealed;
use node_domain::secret::Version;
use std::sync::Arc;

/// IAM is eventually consistent: a key that STS accepts may still be unknown to other services for a few seconds.
const IAM_PROPAGATION_MS: u64 = 10_000;
/// Maximum attempts to record the id of an issued key. If the target has no key labels, that record is the only proof of
/// ownership.
const RECORD_TRIES: usize = 3;

/// A rotation whose target issues keys, with its account and connection.
#[derive(Clone, Copy)]
pub(super) struct KeyRotation<'a> {
    pub(super) job: &'a Job<'a>,
    pub(super) run: &'a Run,
    pub(super) account: &'a Account,
    pub(super) connection: &'a Connection,
}

impl Rotator {
    /// Takes the next step.
    pub(super) async fn advance_key_rotation(
        &self,
        ctx: KeyRotation<'_>,
        facts: &SecretFacts,
        observed: &mut TargetObservations,
        term: &LeaderTerm,
    ) -> StepOutcome {
        let KeyRotation { job, run, .. } = ctx;
        let now = self.log_time();
        if run.phase == Phase::Grace && !facts.is_urgent && !facts.is_read_by_all {
            self.warn_of_readers(job, run, now).await;
        }
        let result = match next_action(run, facts, observed, now) {
            Action::Key(KeyAction::List) if run.phase == Phase::Waiting => {
                if let Err(outcome) = self.revalidate(job, run).await {
                    return *outcome;
                }
                match check_not_signing(job) {
                    Ok(()) => self.run_key_action(ctx, KeyAction::List, &mut observed.keys).await,
                    Err(why) => Err(StepError::Unsent(why)),
                }
            }
            Action::Key(action) => self.run_key_action(ctx, action, &mut observed.keys).await,
            Action::Record(RunStep::KeyRequested { ledger }) => match self.check_request(ctx, &ledger).await {
                Ok(()) => return self.record_step(job, run, RunStep::KeyRequested { ledger }).await,
                Err(why) => Err(StepError::Unsent(why)),
            },
            Action::Record(RunStep::Undone) if run.failed > run.since => return self.restart_after_undo(job, run).await,
            Action::Record(step) => return self.record_step(job, run, step).await,
            Action::Publish => match self.back_up_password(job, run).await {
                Ok(()) => return self.finish(job, run, None).await,
                Err(error) => Err(error),
            },
            _ if run.phase == Phase::Grace || now < run.retry_at() => {
                return StepOutcome::Wait(Some(next_check(run, observed, now)));
            }
            // The target has not caught up yet, or an earlier request may still arrive.
            _ => return self.retry_after(SHORT_RETRY_MS),
        };
        result.unwrap_or_else(|error| self.note_error(error, run, observed, term))
    }

    /// Raises one alert in the last quarter of the grace period if a reader still has only the old key.
    async fn warn_of_readers(&self, job: &Job<'_>, run: &Run, now: Stamp) {
        let environment = &job.item.environment;
        let path = &job.secret.path;
        let grace_ms = run.beginning.grace_ms.1;
        if grace_ms == 0 || now.plus_ms(grace_ms / 4) < run.grace_ends() {
            return;
        }
        let subject = limits::truncate(format!("{environment}:{path} readers behind"), limits::ALERT_SUBJECT_BYTES_MAX);
        let is_raised = job.view.state.guard().outbox.alerts().any(|alert| alert.subject == subject && alert.last >= run.since);
        if is_raised
            || pending_readers(&self.engine, job.view, environment, run, now).await.is_none_or(|readers| readers.is_empty())
        {
            return;
        }
        let text = format!(
            "the old key of {path} in {environment} is about to be revoked, but not all of its readers have the new one. Have them \
             read it again: `holdfast rotate status {path} -e {environment}` names them until the grace period ends"
        );
        let manual = "alerts.md#a-secret-does-not-change";
        let node_alert = NodeAlert { kind: AlertKind::Rotation, severity: Severity::Warning, subject, text, manual };
        node_alert.raise(&self.engine, "rotation").await;
    }

    /// Ends an undo that had been failing. The rotation has already waited for those failures, so it skips their backoff.
    async fn restart_after_undo(&self, job: &Job<'_>, run: &Run) -> StepOutcome {
        let outcome = self.record_step(job, run, RunStep::Undone).await;
        let StepOutcome::Recorded(view, _) = &outcome else { return outcome };
        let waiting = view.state.rotation().environment(&job.item.environment).runs.get(&run.secret).cloned();
        match waiting {
            Some(waiting) => self.record_step(job, &waiting, RunStep::Resumed).await,
            None => outcome,
        }
    }

    /// Returns the key ledger of a rotation's secret, if its target issues keys. A rotation that has not requested a key yet
    /// starts a new ledger if the target has changed.
    pub(super) fn key_facts(&self, job: &Job<'_>, run: &Run) -> Result<Option<KeyFacts>, String> {
        let (Some(connection), Some(account)) = (job.rotation.issuer_of(&run.beginning), &run.beginning.account) else {
            return Ok(None);
        };
        let applies = |ledger: &KeyLedger| {
            run.phase != Phase::Waiting || (ledger.account == *account && ledger.address == connection.address)
        };
        let ledger = match job.rotation.ledgers.get(&run.secret).filter(|ledger| applies(ledger)) {
            // The connection's address changed during a failing rotation. The same ids may belong to other keys at the new
            // address, so only labels prove ownership.
            Some(ledger) if ledger.address != connection.address => {
                KeyLedger { owned: Vec::new(), current: None, ..KeyLedger::clone(ledger) }
            }
            Some(ledger) => KeyLedger::clone(ledger),
            None => {
                let tag = Token { prefix: "holdfast-".to_owned(), length: 16, alphabet: Alphabet::Hex };
                let tag = String::from_utf8_lossy(tag.generate(self.engine.barrier.entropy())?.expose()).into_owned();
                KeyLedger::new(account.clone(), connection.address.clone(), tag)
            }
        };
        Ok(Some(KeyFacts { ledger, propagation_ms: if connection.kind == SystemKind::AwsIam { IAM_PROPAGATION_MS } else { 0 } }))
    }

    /// Refuses to request a key that could not be stored, or whose predecessor others depend on.
    async fn check_request(&self, ctx: KeyRotation<'_>, ledger: &KeyLedger) -> Result<(), String> {
        check_unshared(ctx, ledger)?;
        let current = self.current_value(ctx.job).await?;
        let trial = Key { id: "id".to_owned(), secret: "value".to_owned().into() };
        with_key(ctx.connection.kind, &current, ledger.current.is_some(), &trial).map(drop)
    }

    pub(super) async fn issuer(&self, job: &Job<'_>, connection: &Connection) -> Result<Box<dyn KeyIssuer>, String> {
        open_issuer(&self.engine, job.view, &job.item.environment, connection, &self.outgoing, &self.clock).await
    }

    /// Performs an action at the target, and stores the result in `observed`.
    async fn run_key_action(
        &self,
        ctx: KeyRotation<'_>,
        action: KeyAction,
        observed: &mut ObservedKeys,
    ) -> Result<StepOutcome, StepError> {
        let KeyRotation { job, run, account, connection } = ctx;
        let path = job.secret.path.as_str();
        let user = account.user.as_str();
        let issuer = self.issuer(job, connection).await.map_err(StepError::Unsent)?;
        match action {
            KeyAction::List => {
                let list = issuer.list(user).await.map_err(|error| StepError::Unsent(error.to_string()))?;
                let keys = list.keys.into_iter().map(|(id, label)| ListedKey { id, label }).collect();
                observed.listing = Some(KeyList { keys, limit: list.limit });
            }
            KeyAction::Test(value) => {
                let id = match self.key_to_test(ctx, value).await.map_err(StepError::Unsent)? {
                    Some(key) => issuer.test(user, &key).await.map_err(|error| StepError::Unsent(error.to_string()))?,
                    None => None,
                };
                observed.tested.push((value, id.map_or(KeyTestResult::Fails, KeyTestResult::Works)));
                fault::hold("rotation: tested", path).await;
            }
            KeyAction::Issue => {
                observed.may_issue = false;
                return self.issue(ctx, &*issuer).await;
            }
            KeyAction::Revoke(id) => {
                if run.phase != Phase::Undoing {
                    self.back_up_new_key(job, run).await?;
                }
                self.send("rotation: revoking", path, issuer.revoke(user, &id)).await?;
                observed.revoked = Some(id);
                observed.listing = None;
                fault::hold("rotation: revoked", path).await;
            }
        }
        Ok(StepOutcome::Observed)
    }

    /// Waits until the new key is backed up before the old one is revoked, because a restored cluster would otherwise serve a
    /// revoked key. An emergency skips the wait.
    async fn back_up_new_key(&self, job: &Job<'_>, run: &Run) -> Result<(), StepError> {
        let is_urgent = run.is_emergency() || job.rotation.is_urgent(run.secret);
        if is_urgent || self.engine.backup.save_within(job.view.state.stamp(), COMMIT_TIMEOUT).await {
            return Ok(());
        }
        Err(StepError::Unsent("the old key is kept until the new one is backed up: holdfast cluster health shows why".to_owned()))
    }

    /// Requests a key. Its id is recorded first, so that it is revoked if its value cannot be stored.
    async fn issue(&self, ctx: KeyRotation<'_>, issuer: &dyn KeyIssuer) -> Result<StepOutcome, StepError> {
        let KeyRotation { job, run, account, .. } = ctx;
        let ledger = job.rotation.ledgers.get(&run.secret).ok_or_else(|| StepError::Unsent("no key was requested".to_owned()))?;
        let path = job.secret.path.as_str();
        let label = ledger.label();
        let current = self.current_value(job).await.map_err(StepError::Unsent)?;
        let key = self.send("rotation: issuing", path, issuer.issue(&account.user, &label)).await?;
        fault::hold("rotation: issued", path).await;
        if ledger.before.contains(&key.id) || ledger.owned.contains(&key.id) {
            return Err(StepError::Refused(format!("the target returned the key {}, which existed before the request", key.id)));
        }
        let issued = RunStep::KeyIssued { label, id: key.id.clone() };
        let mut recorded = self.submit(step_command(job, run, issued.clone())).await;
        for _ in 1..RECORD_TRIES {
            if recorded.is_err() {
                recorded = self.submit(step_command(job, run, issued.clone())).await;
            }
        }
        let view = recorded.map_err(|_| StepError::NotLeader)?;
        metrics::counter!("holdfast_rotation_keys_total", "event" => "issued").increment(1);
        let sealed = self.seal_key(ctx, &view, &current, &key);
        Ok(self.store_key(ctx, &view, sealed).await)
    }

    /// Records the value of the issued key, or why it has to be revoked.
    async fn store_key(&self, ctx: KeyRotation<'_>, view: &Arc<View>, sealed: Result<Sealed, String>) -> StepOutcome {
        let job = ctx.job;
        let account = ctx.account.clone();
        let run = view.state.rotation().environment(&job.item.environment).runs.get(&job.secret.id);
        let Some(run) = run.filter(|run| run.id == ctx.run.id && run.phase == Phase::Setting) else {
            return StepOutcome::Recorded(view.clone(), TargetObservations::default());
        };
        let stored = match sealed {
            Ok(sealed) => self.submit(step_command(job, run, RunStep::Drawn { account, candidate: Box::new(sealed) })).await,
            Err(why) => Err(why),
        };
        match stored {
            Ok(view) => StepOutcome::Recorded(view, TargetObservations::default()),
            Err(why) => {
                self.record_step(job, run, RunStep::Refused { why: format!("the issued key cannot be stored: {why}") }).await
            }
        }
    }

    fn seal_key(&self, ctx: KeyRotation<'_>, view: &View, current: &Credential, key: &Key) -> Result<Sealed, String> {
        let environment = &ctx.job.item.environment;
        let secret = ctx.job.secret;
        let is_key = ctx.job.rotation.ledgers.get(&secret.id).is_some_and(|ledger| ledger.current.is_some());
        let (plaintext, structured) = with_key(ctx.connection.kind, current, is_key, key)?;
        let stored = key_in(ctx.connection.kind, &Credential::parse(plaintext.to_vec().into(), structured)?);
        if stored.is_none_or(|stored| stored.secret != key.secret) {
            return Err("it has the form of a connection string: keep it in a field named password".to_owned());
        }
        let candidate = Candidate { environment, path: &secret.path, kind: secret.about.kind, plaintext: &plaintext, structured };
        let checked = self.rules.check(&view.state.guard().rules, &candidate);
        let env = view.state.environment(environment).map_err(|rejection| rejection.to_string())?;
        let sealed = self.engine.barrier.seal(&env.metadata, &plaintext, structured).map_err(|error| error.to_string())?;
        Ok(Sealed { checked, ..sealed })
    }

    /// The current value, for its other fields. It does not leave the node.
    async fn current_value(&self, job: &Job<'_>) -> Result<Credential, String> {
        let version = newest_value(&job.secret.versions).ok_or("the secret has no value any more")?;
        read(&self.engine, &job.env.metadata, job.secret.id, version).await
    }

    /// `None`: that version is gone, or has no key.
    async fn key_to_test(&self, ctx: KeyRotation<'_>, value: KeyValue) -> Result<Option<Key>, String> {
        let KeyRotation { job, run, connection, .. } = ctx;
        let version: Option<&Version> = match value {
            KeyValue::New => return Ok(key_in(connection.kind, &self.candidate(job, run)?)),
            KeyValue::Current => newest_value(&job.secret.versions),
            KeyValue::Replaced => job.view.state.stored_version(&job.item.environment, job.secret.id, run.beginning.from),
        };
        let Some(version) = version else { return Ok(None) };
        Ok(key_in(connection.kind, &self.read_for(job, &connection.name, version).await?))
    }
}

fn check_not_signing(job: &Job<'_>) -> Result<(), String> {
    let signing = job.rotation.administered_by(&job.secret.path).find(|connection| connection.kind.is_webhook());
    let Some(webhook) = signing else { return Ok(()) };
    Err(format!("connection {} signs its requests with this secret: give it its own schedule, with `--never`", webhook.name))
}

/// Refuses to rotate a shared key. A user's request overrides that within one environment, but only an emergency does across
/// environments.
fn check_unshared(ctx: KeyRotation<'_>, ledger: &KeyLedger) -> Result<(), String> {
    let KeyRotation { job, run, .. } = ctx;
    if run.is_emergency() {
        return Ok(());
    }
    let holders = job.view.state.holders_of_key(&job.item.environment, job.secret, ledger);
    if holders.iter().any(|(environment, _)| **environment != job.item.environment) {
        let why = "a secret in another environment holds the same key, so its readers would be locked out: give each its own key";
        return Err(why.to_owned());
    }
    let is_requested = run.beginning.asked.as_ref().is_some_and(|request| request.by.as_str() != SYSTEM_PRINCIPAL);
    match holders.first() {
        Some((_, other)) if !is_requested => Err(format!(
            "{} holds the same key, so its readers would be locked out: give it its own key, or run `holdfast rotate now {}`",
            other.path, job.secret.path
        )),
        _ => Ok(()),
    }
}

/// Returns the account to rotate, if the schedule's connection issues keys. The user is never taken from the value, because its
/// writer could choose any.
pub(super) fn issuing_account(job: &Job<'_>, schedule: &Schedule) -> Option<Account> {
    let binding = schedule.outside.as_ref().filter(|binding| job.rotation.issuer(&binding.connection).is_some())?;
    let user = if binding.user.is_empty() { job.secret.path.to_string() } else { binding.user.clone() };
    Some(Account { connection: binding.connection.clone(), user, other: String::new() })
}

pub(super) fn step_command(job: &Job<'_>, run: &Run, step: RunStep) -> RotationSystemCommand {
    let environment = job.item.environment.clone();
    let newest = job.secret.newest;
    RotationSystemCommand::Step { environment, secret: run.secret, run: run.id, turn: run.turn, newest, step }
}
