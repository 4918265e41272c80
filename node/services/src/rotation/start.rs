//! The beginning of a rotation: whether it may begin, whose password changes outside, and what the new value is.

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

/// Rotations that wait for one outside system: of a thousand secrets in a database that is away, so many are tried.
const PROBE_THRESHOLD: usize = 8;
/// Rotations that fail in one outside system though it answers: past so many, only those begin there that somebody asks for.
const FAILING_MAX: usize = 100;
/// How often a value is drawn again that a rule for values refuses.
const GENERATE_ATTEMPTS: usize = 16;

impl Rotator {
    pub(super) async fn begin(&self, job: &Job<'_>, term: &LeaderTerm) -> StepOutcome {
        let (environment, secret) = (job.item.environment.clone(), job.item.secret);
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
        // The state may have moved since it was put on the bench: what nobody asked for begins when it is due, and never sooner.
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
            // What was sent for its last rotation must not meet this one.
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

    /// The account and the new value that a rotation begins with, or why it has no value. A target that issues keys is asked later.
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
                // Whose it is there is found out when it is drawn again.
                let account = schedule.outside.as_ref().map(|binding| Account {
                    connection: binding.connection.clone(),
                    user: String::new(),
                    other: String::new(),
                });
                (account, None, why)
            }
        }
    }

    /// How long a rotation has to wait because of others that wait for the same outside system. Those that fail for reasons of their own, such
    /// as a value that does not log in, hold up no other while the system answers.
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

    /// Whether an outside system lets its administrator in.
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

    /// The system behind a connection, for what is done about a secret.
    pub(super) async fn target(&self, job: &Job<'_>, connection: &Connection) -> Result<Box<dyn RotationTarget>, String> {
        let (environment, outgoing, clock) = (&job.item.environment, &self.outgoing, &self.clock);
        if connection.admin.as_ref() == Some(&job.secret.path) {
            let system = (environment, connection, &**job.secret);
            return open_for_admin_rotation(&self.engine, job.view, system, outgoing, clock).await;
        }
        open_target(&self.engine, job.view, (environment, connection), outgoing, clock).await
    }

    /// A new value for a secret, sealed and held against the rules for values, and whose it is outside.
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
        let (environment, path) = (&job.item.environment, &job.secret.path);
        let applicable = rules.rules_for(environment, path, kind).map(|rule| &**rule);
        let mut generator = ValueGenerator::new(&schedule.generator, kind, applicable);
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
            // Nothing says which of several credentials has leaked.
            None if is_emergency && generator.is_password() => current.check_single()?,
            _ => {}
        }
        let authority = self.read_ca(job, schedule).await?;
        let entropy = self.engine.barrier.entropy();
        // A clock jump can make a rotation due. Its certificate must still be valid when the clock is corrected.
        let times_unix = (self.clock.retention_time().as_ms() / 1000, self.clock.now().as_ms() / 1000);
        let mut violation = String::new();
        for _ in 0..GENERATE_ATTEMPTS {
            let (plaintext, structured) = generator.renew((&current, user), authority.as_ref(), entropy, times_unix)?;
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

    /// Whoever writes a value has no other password changed than one that he knows, unless the schedule says whose. No password changes where
    /// nobody could find out whether it logs in.
    async fn check_account(
        &self,
        job: &Job<'_>,
        schedule: &Schedule,
        account: Option<&Account>,
        current: &Credential,
    ) -> Result<(), String> {
        let (Some(binding), Some(account)) = (&schedule.outside, account) else { return Ok(()) };
        let (is_named, is_single_user) = (is_named(binding, account), account.other.is_empty());
        // Of two users, the one that readers have stays as it is until the next one has logged in.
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

    /// Refuses to change or end the login by which Holdfast gets in there, unless this is the administrator's own secret.
    async fn check_administrator(&self, job: &Job<'_>, account: Option<&Account>) -> Result<(), String> {
        let Some(account) = account else { return Ok(()) };
        let connection = active_connection(job, account)?;
        // The secret of a webhook has a key for signatures, and nobody logs in by it.
        let is_another = |path: &&SecretPath| **path != job.secret.path && connection.kind != SystemKind::Webhook;
        let secret = connection.admin.as_ref().filter(is_another).and_then(|path| job.env.secrets.get(path));
        let Some((secret, version)) = secret.and_then(|secret| Some((secret.id, newest_value(&secret.versions)?))) else {
            return Ok(());
        };
        check_not_admin(account, &read(&self.engine, &job.env.metadata, secret, version).await?)
    }

    /// Refuses to change a login by itself that another secret has, too: whoever reads that one would be shut out. Whoever asks for the change has
    /// it all the same.
    async fn check_shared(&self, job: &Job<'_>, account: Option<&Account>, current: &Credential) -> Result<(), String> {
        let (run, is_queued) = (job.rotation.runs.get(&job.secret.id), job.rotation.queued.contains_key(&job.secret.id));
        let is_requested = is_queued || run.is_some_and(|run| run.beginning.asked.is_some());
        let Some(account) = account.filter(|_| !is_requested) else { return Ok(()) };
        let is_of_another_system = |other: &Secret| {
            let target = job.rotation.schedule(other).and_then(|schedule| schedule.outside.as_ref());
            target.is_some_and(|target| target.connection != account.connection)
        };
        let others = job.view.state.same_values(&job.item.environment, job.secret);
        let shared = others.into_iter().find(|other| !is_of_another_system(other));
        let (Some(other), Some(password)) = (shared, current.password()) else { return Ok(()) };
        // Of two users, the value is about the one that has had its turn.
        let user = if account.other.is_empty() { &account.user } else { &account.other };
        let target = self.target(job, active_connection(job, account)?).await?;
        // Where the value does not log in, its change shuts nobody out.
        match target.test(&Login { user: user.clone(), password }).await {
            Ok(true) => Err(format!(
                "{} holds the same login, so its readers would be locked out: give it its own user, or run `holdfast rotate now \
                 {}`",
                other.path, job.secret.path
            )),
            _ => Ok(()),
        }
    }

    /// Whether an outside system knows an earlier value of a secret that Holdfast has changed. What somebody has written is his to correct.
    async fn is_proven_by_earlier(&self, job: &Job<'_>, target: &dyn RotationTarget, account: &Account) -> bool {
        let is_generated = |version: &Version| version.created_by.as_str() == SYSTEM_PRINCIPAL;
        if !job.secret.live().is_some_and(is_generated) {
            return false;
        }
        for version in earlier_values(&job.secret.versions) {
            let Ok(value) = self.read_for(job, &account.connection, version).await else { continue };
            match proves_ownership((&value, is_generated(version)), target, account).await {
                Ok(false) => {}
                Ok(true) => return true,
                Err(_) => return false,
            }
        }
        false
    }

    /// What signs certificates, where the schedule names it.
    async fn read_ca(&self, job: &Job<'_>, schedule: &Schedule) -> Result<Option<Credential>, String> {
        let Some(path) = &schedule.generator.authority else { return Ok(None) };
        let found = job.env.secrets.get(path).and_then(|secret| Some((secret.id, secret.live()?)));
        let (secret, version) = found.ok_or_else(|| format!("the CA secret {path} has no value"))?;
        read(&self.engine, &job.env.metadata, secret, version).await.map(Some)
    }
}

/// The connection to the system in which a password changes.
fn active_connection<'a>(job: &Job<'a>, account: &Account) -> Result<&'a Connection, String> {
    let connection = job.rotation.connections.get(&account.connection).filter(|connection| !connection.is_paused);
    connection
        .map(|connection| &**connection)
        .ok_or_else(|| format!("connection {} is paused until it is checked", account.connection))
}

/// Since when a secret is due that nobody asked for; or when it may be.
fn due_now(job: &Job<'_>, schedule: &Schedule, times: Times) -> Result<Stamp, Option<Stamp>> {
    let calendar = Calendar::new(schedule).map_err(|_| None)?;
    let due = calendar.next_due(job.rotation, job.view.state.areas().posture.expiry(), job.secret).ok_or(None)?;
    let later = if due > times.log { Some(due) } else { calendar.closed_until(times) };
    if later.is_some() { Err(later) } else { Ok(due) }
}

/// Whose password changes outside.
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
