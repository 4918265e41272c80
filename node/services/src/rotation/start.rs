//! Starts a rotation: checks that it may begin, determines the account in the target, and generates the new value.

use super::calendar::Calendar;
use super::credential::Credential;
use super::generator::ValueGenerator;
use super::key_steps::issuing_account;
use super::ownership::{SECOND_SUFFIX, check_not_admin, check_ownership, check_testable, is_named, proves_ownership};
use super::steps::{Job, LONG_RETRY_MS, SHORT_RETRY_MS, StepOutcome, not_yet_set};
use super::target::{earlier_values, newest_value, open_for_admin_rotation, open_target, read};
use super::{LeaderTerm, Rotator};
use node_adapters::{Login, RotationTarget};
use node_core::engine::rules::Candidate;
use node_core::fault;
use node_domain::decide::SYSTEM_PRINCIPAL;
use node_domain::ids::{SecretPath, Stamp, Times};
use node_domain::rotation::{
    Account, Connection, RotationSystemCommand, Run, RunStart, Schedule, Strategy, SystemKind, TargetObservations,
};
use node_domain::sealed::Sealed;
use node_domain::secret::{Secret, Version};
use std::sync::Arc;

/// With this many failing rotations for one target, more start only if it is reachable. This bounds the attempts against a
/// database that is down.
const PROBE_THRESHOLD: usize = 8;
/// With this many failing rotations for one target, only requested rotations start there.
const FAILING_MAX: usize = 100;
/// Maximum attempts to generate a value that passes the value rules.
const GENERATE_ATTEMPTS: usize = 16;

impl Rotator {
    pub(super) async fn begin(&self, job: &Job<'_>, term: &LeaderTerm) -> StepOutcome {
        let environment = job.item.environment.clone();
        let secret = job.item.secret;
        let queued = job.rotation.queued.get(&secret);
        let (Some(newest), Some(schedule)) = (job.secret.live(), job.rotation.schedule_on_request(job.secret)) else {
            if queued.is_none() {
                return StepOutcome::Wait(None);
            }
            let why = "the secret no longer has a value or a rotation schedule".to_owned();
            return self.record(RotationSystemCommand::Drop { environment, secret, why }, TargetObservations::default()).await;
        };
        if let Some(why) = job.view.state.objection_to_run(&environment, job.secret, queued.map(|queued| &queued.asked)) {
            if queued.is_none() {
                return self.retry_after(LONG_RETRY_MS);
            }
            let why = why.to_owned();
            return self.record(RotationSystemCommand::Drop { environment, secret, why }, TargetObservations::default()).await;
        }
        // The state may have changed since the secret was dequeued. A scheduled rotation must never start before it is due.
        let due =
            match queued.map(|queued| queued.since).map_or_else(|| due_now(job, schedule, self.clock.times(&job.view.state)), Ok)
            {
                Ok(due) => due,
                Err(later) => return StepOutcome::Wait(later),
            };
        if let Some(binding) = &schedule.outside {
            let connection = job.rotation.connections.get(&binding.connection).filter(|connection| !connection.is_paused);
            let Some(connection) = connection else { return self.retry_after(LONG_RETRY_MS) };
            if let Some(wait_ms) = self.backoff_ms(job, connection, term).await {
                return self.retry_after(wait_ms);
            }
            // Late requests from the previous rotation must not interfere with this one.
            if !term.is_settled(secret) {
                return self.retry_after(SHORT_RETRY_MS);
            }
        }
        let (account, candidate, failure) = self.initial_candidate(job, schedule, newest).await;
        let request = queued.map(|queued| queued.asked.clone());
        let skips_grace =
            schedule.strategy == Strategy::Immediate || request.as_ref().is_some_and(|request| request.is_emergency);
        let grace_ms = if skips_grace { (0, 0) } else { (schedule.grace_ms_min, schedule.grace_ms_max) };
        let is_local_only = account.is_none() && candidate.is_some();
        let start = Box::new(RunStart { from: newest.number, due, asked: request, grace_ms, account, candidate });
        let schedule = (schedule.target.clone(), schedule.version);
        let outcome = self
            .record(RotationSystemCommand::Begin { environment, secret, schedule, beginning: start, failure }, not_yet_set())
            .await;
        if is_local_only && matches!(outcome, StepOutcome::Recorded(..)) {
            self.note_rotated(due);
        }
        fault::hold("rotation: begun", job.secret.path.as_str()).await;
        outcome
    }

    /// Returns the account and the new value for a rotation, or why no value could be generated. If the target issues keys, the
    /// value is requested from it in a later step.
    async fn initial_candidate(
        &self,
        job: &Job<'_>,
        schedule: &Schedule,
        newest: &Version,
    ) -> (Option<Account>, Option<Box<Sealed>>, String) {
        if let Some(account) = issuing_account(job, schedule) {
            return (Some(account), None, String::new());
        }
        match self.prepare(job, schedule, newest).await {
            Ok((account, sealed)) => (account, Some(Box::new(sealed)), String::new()),
            Err(why) => {
                // The user is determined when generation is retried.
                let account = schedule.outside.as_ref().map(|binding| Account {
                    connection: binding.connection.clone(),
                    user: String::new(),
                    other: String::new(),
                });
                (account, None, why)
            }
        }
    }

    /// Returns how long to delay a rotation because others for the same target are failing. Below `FAILING_MAX`, individual
    /// failures (such as a wrong password) delay nothing while the target is reachable.
    async fn backoff_ms(&self, job: &Job<'_>, connection: &Connection, term: &LeaderTerm) -> Option<u64> {
        let is_same_target = |account: &Account| account.connection == connection.name;
        let is_failing = |run: &&Arc<Run>| run.failures > 0 && run.beginning.account.as_ref().is_some_and(is_same_target);
        let failing = job.rotation.unfinished().filter(is_failing).count();
        if failing < PROBE_THRESHOLD {
            return None;
        }
        let is_queued = job.rotation.queued.contains_key(&job.item.secret);
        if failing >= FAILING_MAX && !is_queued {
            return Some(LONG_RETRY_MS);
        }
        let system = (job.item.environment.clone(), connection.name.clone());
        match term.reachability.check(system, self.is_reachable(job, connection)).await {
            Some(true) => None,
            Some(false) => Some(LONG_RETRY_MS),
            None => Some(SHORT_RETRY_MS),
        }
    }

    /// Whether the target accepts the administrator's login.
    async fn is_reachable(&self, job: &Job<'_>, connection: &Connection) -> bool {
        if connection.kind.issues_keys() {
            let Ok(issuer) = self.issuer(job, connection).await else { return false };
            return issuer.check(&[]).await.is_ok();
        }
        match self.target(job, connection).await {
            Ok(target) => target.check(&[]).await.is_ok(),
            Err(_) => false,
        }
    }

    /// Returns the target of a connection, for rotating the job's secret.
    pub(super) async fn target(&self, job: &Job<'_>, connection: &Connection) -> Result<Box<dyn RotationTarget>, String> {
        let environment = &job.item.environment;
        let outgoing = &self.outgoing;
        let clock = &self.clock;
        if connection.admin.as_ref() == Some(&job.secret.path) {
            return open_for_admin_rotation(&self.engine, job.view, environment, connection, job.secret, outgoing, clock).await;
        }
        open_target(&self.engine, job.view, environment, connection, outgoing, clock).await
    }

    /// Generates a new value that passes the value rules, and encrypts it. Also returns the account in the target, if any.
    pub(super) async fn prepare(
        &self,
        job: &Job<'_>,
        schedule: &Schedule,
        newest: &Version,
    ) -> Result<(Option<Account>, Sealed), String> {
        if let Some(connection) = job.rotation.locked_out_by(schedule, &job.secret.path) {
            let name = &connection.name;
            return Err(format!(
                "connection {name} logs in with this secret, and its server would not get the new value: give this secret its \
                 own schedule, with `--connection {name}` or with `--never`"
            ));
        }
        let current = match &schedule.outside {
            Some(target) => self.read_for(job, &target.connection, newest).await?,
            None => read(&self.engine, &job.env.metadata, job.secret.id, newest).await?,
        };
        let account = resolve_account(schedule, &current, job)?;
        self.check_account(job, schedule, account.as_ref(), &current).await?;
        self.check_administrator(job, account.as_ref()).await?;
        self.check_shared(job, account.as_ref(), &current).await?;
        let user = account.as_ref().filter(|account| !account.other.is_empty()).map(|account| account.user.as_str());
        let kind = job.secret.about.kind;
        let rules = &job.view.state.guard().rules;
        let environment = &job.item.environment;
        let path = &job.secret.path;
        let applicable = || rules.rules_for(environment, path, kind).map(|rule| &**rule);
        let mut generator = ValueGenerator::new(&schedule.generator, kind, applicable());
        if account.is_some() && !generator.is_password() {
            return Err("a rotation target accepts a password or a token, not a key".to_owned());
        }
        let is_emergency =
            job.rotation.is_urgent(job.secret.id) || job.rotation.runs.get(&job.secret.id).is_some_and(|run| run.is_emergency());
        match &account {
            Some(account) if generator.uses_target_policy() => {
                let target = self.target(job, active_connection(job, account)?).await?;
                // If the system does not answer, setting the password fails next and says why.
                generator.policy = target.password_policy().await.ok().flatten();
            }
            // An emergency needs a value with a single credential, because any of several could be the leaked one.
            None if is_emergency && generator.is_password() => current.check_single()?,
            _ => {}
        }
        // The current form gives way to the target's password policy, and below to a value rule that rejects it.
        let kept =
            job.rotation.kept_generator(schedule, job.secret).filter(|_| generator.is_password() && generator.policy.is_none());
        // Schedules rely on the default length to replace short values with stronger ones.
        let kept = kept.map(|kept| ValueGenerator::new(kept, kind, applicable())).filter(|kept| !kept.is_shortened_default());
        let authority = self.read_ca(job, schedule).await?;
        let entropy = self.engine.barrier.entropy();
        // A clock jump can make a rotation due. Its certificate must still be valid when the clock is corrected.
        let from_unix = self.clock.retention_time().as_ms() / 1000;
        let now_unix = self.clock.now().as_ms() / 1000;
        let mut violation = String::new();
        for generator in kept.iter().chain([&generator]).flat_map(|generator| std::iter::repeat_n(generator, GENERATE_ATTEMPTS)) {
            let (plaintext, structured) = generator.renew(&current, user, authority.as_ref(), entropy, from_unix, now_unix)?;
            let candidate = Candidate { environment, path, kind, plaintext: &plaintext, structured };
            let checked = self.rules.check(rules, &candidate);
            if let Some((rule, why)) = checked.as_ref().and_then(|checked| checked.broken.as_ref()) {
                violation = format!("the value rule {rule} rejects the generated value: {why}");
                continue;
            }
            let sealed =
                self.engine.barrier.seal(&job.env.metadata, &plaintext, structured).map_err(|error| error.to_string())?;
            return Ok((account, Sealed { checked, ..sealed }));
        }
        Err(violation)
    }

    /// Ensures that the writer of a value can rotate only an account whose password they know, unless the schedule names it. Also
    /// refuses if the target cannot test the only user's login.
    async fn check_account(
        &self,
        job: &Job<'_>,
        schedule: &Schedule,
        account: Option<&Account>,
        current: &Credential,
    ) -> Result<(), String> {
        let (Some(binding), Some(account)) = (&schedule.outside, account) else { return Ok(()) };
        let is_named = is_named(binding, account);
        let is_single_user = account.other.is_empty();
        // With two users, the active one is untouched until the other has logged in.
        if is_named && !is_single_user {
            return Ok(());
        }
        let target = self.target(job, active_connection(job, account)?).await?;
        if is_named {
            return check_testable(&*target, account, current).await;
        }
        let checked = check_ownership(&*target, binding, account, current).await;
        if checked.is_err() && self.is_proven_by_earlier(job, &*target, account).await { Ok(()) } else { checked }
    }

    /// Refuses to change or disable Holdfast's own login at the target, unless this is the connection's admin secret.
    async fn check_administrator(&self, job: &Job<'_>, account: Option<&Account>) -> Result<(), String> {
        let Some(account) = account else { return Ok(()) };
        let connection = active_connection(job, account)?;
        // A webhook's admin secret is a signing key, not a login.
        let is_another = |path: &&SecretPath| **path != job.secret.path && connection.kind != SystemKind::Webhook;
        let secret = connection.admin.as_ref().filter(is_another).and_then(|path| job.env.secrets.get(path));
        let Some((secret, version)) = secret.and_then(|secret| Some((secret.id, newest_value(&secret.versions)?))) else {
            return Ok(());
        };
        check_not_admin(account, &read(&self.engine, &job.env.metadata, secret, version).await?)
    }

    /// Refuses a scheduled rotation of a login that another secret also holds, because that secret's readers would be locked out.
    /// A requested rotation proceeds.
    async fn check_shared(&self, job: &Job<'_>, account: Option<&Account>, current: &Credential) -> Result<(), String> {
        let run = job.rotation.runs.get(&job.secret.id);
        let is_queued = job.rotation.queued.contains_key(&job.secret.id);
        let is_requested = is_queued || run.is_some_and(|run| run.beginning.asked.is_some());
        let Some(account) = account.filter(|_| !is_requested) else { return Ok(()) };
        let is_of_another_system = |other: &Secret| {
            let target = job.rotation.schedule(other).and_then(|schedule| schedule.outside.as_ref());
            target.is_some_and(|target| target.connection != account.connection)
        };
        let others = job.view.state.same_values(&job.item.environment, job.secret);
        let shared = others.into_iter().find(|other| !is_of_another_system(other));
        let (Some(other), Some(password)) = (shared, current.password()) else { return Ok(()) };
        // With two users, the current value belongs to `other`.
        let user = if account.other.is_empty() { &account.user } else { &account.other };
        let target = self.target(job, active_connection(job, account)?).await?;
        // If the value does not log in, changing it locks no reader out.
        match target.test(&Login { user: user.clone(), password }).await {
            Ok(true) => Err(format!(
                "{} holds the same login, so its readers would be locked out: give it its own user, or run `holdfast rotate now \
                 {}`",
                other.path, job.secret.path
            )),
            _ => Ok(()),
        }
    }

    /// Whether an earlier version proves ownership of the account. Applies only if Holdfast generated the current value; one that
    /// a user wrote is theirs to correct.
    async fn is_proven_by_earlier(&self, job: &Job<'_>, target: &dyn RotationTarget, account: &Account) -> bool {
        let is_generated = |version: &Version| version.created_by.as_str() == SYSTEM_PRINCIPAL;
        if !job.secret.live().is_some_and(is_generated) {
            return false;
        }
        for version in earlier_values(&job.secret.versions) {
            let Ok(value) = self.read_for(job, &account.connection, version).await else { continue };
            match proves_ownership(&value, is_generated(version), target, account).await {
                Ok(false) => {}
                Ok(true) => return true,
                Err(_) => return false,
            }
        }
        false
    }

    /// Reads the CA secret that signs generated certificates, if the schedule names one.
    async fn read_ca(&self, job: &Job<'_>, schedule: &Schedule) -> Result<Option<Credential>, String> {
        let Some(path) = &schedule.generator.authority else { return Ok(None) };
        let found = job.env.secrets.get(path).and_then(|secret| Some((secret.id, secret.live()?)));
        let (secret, version) = found.ok_or_else(|| format!("the CA secret {path} has no value"))?;
        read(&self.engine, &job.env.metadata, secret, version).await.map(Some)
    }
}

/// Returns the account's connection, unless it is missing or paused.
fn active_connection<'a>(job: &Job<'a>, account: &Account) -> Result<&'a Connection, String> {
    let connection = job.rotation.connections.get(&account.connection).filter(|connection| !connection.is_paused);
    connection
        .map(|connection| &**connection)
        .ok_or_else(|| format!("connection {} is paused until it is checked", account.connection))
}

/// Returns when a scheduled rotation became due. If it cannot start yet, the error is the time to check again, if any.
fn due_now(job: &Job<'_>, schedule: &Schedule, times: Times) -> Result<Stamp, Option<Stamp>> {
    let calendar = Calendar::new(schedule).map_err(|_| None)?;
    let due = calendar.next_due(job.rotation, job.view.state.areas().posture.expiry(), job.secret).ok_or(None)?;
    let later = if due > times.log { Some(due) } else { calendar.closed_until(times) };
    if later.is_some() { Err(later) } else { Ok(due) }
}

/// Determines the account in the target whose password changes.
fn resolve_account(schedule: &Schedule, current: &Credential, job: &Job<'_>) -> Result<Option<Account>, String> {
    let Some(binding) = &schedule.outside else { return Ok(None) };
    let named = Some(binding.user.clone()).filter(|user| !user.is_empty());
    let value_user = current.user();
    let user = named.clone().or_else(|| value_user.clone()).unwrap_or_else(|| job.secret.path.to_string());
    let connection = binding.connection.clone();
    if schedule.strategy != Strategy::TwoUsers {
        // Proxies and some clouds route by a suffix, as in `app@server`. A webhook's users need not be what clients log in as.
        let is_same = |value_user: &String| {
            value_user.strip_prefix(&user).is_some_and(|rest| rest.is_empty() || rest.starts_with(['@', '.']))
        };
        let is_database = job.rotation.connections.get(&connection).is_some_and(|stored| stored.kind != SystemKind::Webhook);
        if is_database && value_user.as_ref().is_some_and(|value_user| !value_user.is_empty() && !is_same(value_user)) {
            return Err(format!(
                "the value names another user than {user}, whose password the schedule changes, so it would not log in. Correct the value or `--user`"
            ));
        }
        return Ok(Some(Account { connection, user, other: String::new() }));
    }
    let value_user = value_user.ok_or("the two-user strategy needs a value with the fields username and password")?;
    let first = named.unwrap_or_else(|| value_user.strip_suffix(SECOND_SUFFIX).unwrap_or(&value_user).to_owned());
    let second = if binding.second_user.is_empty() { format!("{first}{SECOND_SUFFIX}") } else { binding.second_user.clone() };
    let user = if value_user == first { second } else { first };
    Ok(Some(Account { connection, user, other: value_user }))
}
