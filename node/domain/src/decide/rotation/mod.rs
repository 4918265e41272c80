//! Decides rotation commands: connections, schedules and on-demand rotations.

pub(super) mod copies;
pub(super) mod custody;
mod detachment;
mod emergency;
mod generated;
mod key_issuers;
mod moves;
mod system_command;
mod target_access;
mod visibility;

pub(super) use system_command::system_command;

use super::{CommandReply, DecideResult, RequestContext};
use crate::areas::exposures::ExposureCause;
use crate::decide::quota;
use crate::event::Event;
use crate::ids::{ConnectionName, EnvironmentName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::redaction::contains_token;
use crate::rejection::{ObjectKind, Rejection};
use crate::rotation::{Connection, RotationCommand, RotationEvent, Run, RunStep, Schedule, Target, TargetBinding};
use crate::secret::{Secret, SecretMetadata};
use crate::state::{ExposureView, State};
use custody::{Custody, Origin, Trigger};
use std::sync::Arc;

impl RequestContext<'_> {
    pub(super) fn decide_rotation(&self, command: RotationCommand) -> DecideResult {
        match command {
            RotationCommand::CheckConnection { environment, name, admin } => self.check_connection(environment, &name, admin),
            RotationCommand::PutConnection { environment, connection } => self.put_connection(environment, *connection),
            RotationCommand::ResumeConnection { environment, name } => {
                self.find_connection(&environment, &name)?;
                done(RotationEvent::ConnectionResumed { environment, name })
            }
            RotationCommand::DeleteConnection { environment, name } => self.delete_connection(environment, name),
            RotationCommand::ListConnections { environment } => self.list_governed(environment, Operation::ConnectionList),
            RotationCommand::PutSchedule { environment, schedule } => self.put_schedule(environment, *schedule),
            RotationCommand::DeleteSchedule { environment, target } => {
                self.permit_governance(&environment, target.prefix())?;
                let existing = self.state.rotation.environment(&environment).schedules.get(&target);
                existing.ok_or_else(|| Rejection::missing(ObjectKind::RotationSchedule, &target))?;
                done(RotationEvent::ScheduleDeleted { environment, target })
            }
            RotationCommand::ListSchedules { environment } => self.list_governed(environment, Operation::ScheduleList),
            RotationCommand::Now { environment, paths, reason, is_emergency } => {
                self.rotate_now(&environment, paths, &reason, is_emergency)
            }
            RotationCommand::Status { environment, prefix } => self.list(environment, prefix, Operation::RotationStatus),
            RotationCommand::Resume { environment, path } => self.resume_run(environment, path),
            RotationCommand::Cancel { environment, path } => self.cancel_run(environment, path),
            RotationCommand::SetApprovals { environment, approvals } => self.set_emergency_approvals(environment, approvals),
            RotationCommand::SetAllApprovals { environment, promotions, emergencies } => {
                self.set_all_approvals(environment, promotions, emergencies)
            }
            RotationCommand::SetGenerator { environment, path, version, generator } => {
                self.set_generator(environment, path, version, *generator)
            }
            RotationCommand::Approve { environment, emergency } => self.approve_emergency(&environment, emergency),
            RotationCommand::Reject { environment, emergency, reason } => self.reject_emergency(environment, emergency, reason),
        }
    }

    /// Requires `governance` on `subject`, in an environment that exists and is unsealed.
    pub(in crate::decide) fn permit_governance(&self, environment: &EnvironmentName, subject: &str) -> Result<(), Rejection> {
        let permit = self.state.authorize(&self.access(), Capability::Governance, Some(environment), subject);
        self.check_governance(environment, subject, permit.map(drop))
    }

    /// Like `permit_governance`, for a connection.
    pub(in crate::decide) fn permit_connection(
        &self,
        environment: &EnvironmentName,
        name: &ConnectionName,
    ) -> Result<(), Rejection> {
        let permit = self.state.authorize_connection(&self.access(), environment, name.as_str());
        self.check_governance(environment, name.as_str(), permit)
    }

    fn check_governance(
        &self,
        environment: &EnvironmentName,
        subject: &str,
        permit: Result<(), Rejection>,
    ) -> Result<(), Rejection> {
        permit.map_err(|rejection| self.classify_denial(environment, subject, rejection))?;
        self.state.environment(environment)?;
        self.state.check_unsealed_at(environment, subject)
    }

    /// Needs `governance` on any path in the environment. The API layer filters the list.
    fn list_governed(&self, environment: EnvironmentName, operation: Operation) -> DecideResult {
        let permit = self.state.authorize_under(&self.access(), Capability::Governance, &environment, String::new());
        permit.map_err(|rejection| self.classify_denial(&environment, "", rejection))?;
        self.state.environment(&environment)?;
        Ok((vec![Event::Observed { operation, environment: Some(environment), subject: String::new() }], CommandReply::Done))
    }

    fn find_connection(&self, environment: &EnvironmentName, name: &ConnectionName) -> Result<&Arc<Connection>, Rejection> {
        self.permit_connection(environment, name)?;
        let existing = self.state.rotation.environment(environment).connections.get(name);
        existing.ok_or_else(|| Rejection::missing(ObjectKind::Connection, name))
    }

    /// Returns the administrator's secret, with which the node tests the login. It is recorded as the caller's read.
    fn check_connection(&self, environment: EnvironmentName, name: &ConnectionName, admin: Option<SecretPath>) -> DecideResult {
        self.permit_connection(&environment, name)?;
        let mut events = Vec::new();
        let mut readable = Vec::new();
        if let Some(admin) = admin {
            let (event, found) = self.read_one(environment.clone(), admin, None, 0)?;
            events.push(event);
            readable.push(Ok(found));
        }
        let operation = Operation::ConnectionCheck;
        let subject = name.to_string();
        events.push(Event::Observed { operation, environment: Some(environment), subject });
        Ok((events, CommandReply::Readable(readable)))
    }

    /// `connection.is_paused` means that the login was not tested, so a paused connection stays paused.
    fn put_connection(&self, environment: EnvironmentName, connection: Connection) -> DecideResult {
        self.permit_connection(&environment, &connection.name)?;
        connection.check()?;
        self.state.check_connection_kind(&environment, &connection)?;
        if [&connection.address, &connection.database].into_iter().any(|text| contains_token(text)) {
            return Err(Rejection::invalid(
                "the address contains what looks like a token, which would be recorded in the journal: remove it",
            ));
        }
        let read = connection.admin.clone().map(|admin| self.read_one(environment.clone(), admin, None, 0)).transpose()?;
        // Record the read, because the password will go to an address that the caller chose. If the login was tested,
        // `check_connection` has already recorded it.
        let read = read.filter(|_| connection.is_paused).map(|(event, _)| event);
        let connections = &self.state.rotation.environment(&environment).connections;
        let old = connections.get(&connection.name);
        self.permit_redirect(&environment, &connection.name)?;
        if old.is_none() {
            self.permit_waiting_roles(&environment, &connection.name)?;
        }
        if old.is_none() && connections.len() >= limits::CONNECTIONS_MAX {
            return Err(Rejection::Limit(format!("{environment} has {} connections already", limits::CONNECTIONS_MAX)));
        }
        let version = old.map_or(1, |old| old.version + 1);
        let is_paused = connection.is_paused && old.is_some_and(|old| old.is_paused);
        let put =
            RotationEvent::ConnectionPut { environment, connection: Box::new(Connection { version, is_paused, ..connection }) };
        Ok((read.into_iter().chain([Event::Rotation(put)]).collect(), CommandReply::Done))
    }

    fn delete_connection(&self, environment: EnvironmentName, name: ConnectionName) -> DecideResult {
        self.find_connection(&environment, &name)?;
        if let Some(found) = self.state.user_of_connection(&environment, &name) {
            let path = format!("connection {name}");
            return Err(Rejection::Conflict { path, found: format!("in use by {found}"), expected: "unused".into() });
        }
        done(RotationEvent::ConnectionDeleted { environment, name })
    }

    fn put_schedule(&self, environment: EnvironmentName, schedule: Schedule) -> DecideResult {
        self.permit_governance(&environment, schedule.target.prefix())?;
        let single_path = if let Target::Secret(path) = &schedule.target { Some(path) } else { None };
        let existing = single_path.and_then(|path| self.state.environment(&environment).ok()?.secret(path).ok());
        schedule.check(existing.map(|secret| secret.about.kind))?;
        if let Some(remote) = &schedule.outside {
            key_issuers::check_schedule(&schedule, self.permit_connection_admin(&environment, &remote.connection)?)?;
        }
        self.permit_rotation(&environment, &schedule.target, schedule.outside.is_some())?;
        if let Some(authority) = &schedule.generator.authority {
            // Having the CA sign certificates is equivalent to holding its key.
            self.permit(Capability::Read, &environment, authority.clone())?;
        }
        self.state.check_detachment(&environment, &schedule)?;
        let rotation = self.state.rotation.environment(&environment);
        existing.map_or(Ok(()), |secret| rotation.check_consent(&schedule, secret))?;
        let schedules = &rotation.schedules;
        let old = schedules.get(&schedule.target);
        if old.is_none() {
            quota::SCHEDULES.check_folder(schedules.len(), schedule.target.prefix(), schedules.keys().map(Target::prefix))?;
        }
        let version = old.map_or(1, |old| old.version + 1);
        done(RotationEvent::SchedulePut { environment, schedule: Box::new(Schedule { version, ..schedule }) })
    }

    /// A schedule writes on behalf of its author, who needs `update` on all its secrets, and `read` if new values are sent to a
    /// rotation target.
    fn permit_rotation(&self, environment: &EnvironmentName, target: &Target, is_sent: bool) -> Result<(), Rejection> {
        for capability in [Some(Capability::Update), is_sent.then_some(Capability::Read)].into_iter().flatten() {
            if let Target::Secret(path) = target {
                self.permit(capability, environment, path.clone())?;
                continue;
            }
            let permit = self.state.authorize_all_under(&self.access(), capability, environment, target.prefix());
            permit.map_err(|rejection| self.classify_denial(environment, target.prefix(), rejection))?;
        }
        Ok(())
    }

    /// Requires `update` for a metadata change that affects automatic rotation: a new type can change the schedule, and a stored
    /// TTL of 0 exempts a secret from a folder's or type's schedule. Rejects a TTL of 0 whose only effect is that exemption.
    pub(in crate::decide) fn permit_rescheduling(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        after: &SecretMetadata,
    ) -> Result<(), Rejection> {
        let rotation = self.state.rotation.environment(environment);
        let kind = after.kind;
        let target_of = |kind| rotation.schedule_for(&secret.path, kind).map(|schedule| &schedule.target);
        let is_rescheduled = target_of(kind).is_some() && target_of(kind) != target_of(secret.about.kind);
        let is_repinned = (after.ttl_ms == Some(0)) != (secret.about.ttl_ms == Some(0))
            && rotation.schedule(secret).is_some_and(|schedule| !schedule.is_single_secret());
        if is_repinned && secret.about.ttl_ms.is_none() {
            return Err(Rejection::invalid(format!(
                "{0} has no TTL to remove. To exempt it from rotation, run `holdfast rotate schedule create {0} --never`",
                secret.path
            )));
        }
        let why = match (is_rescheduled, is_repinned) {
            (true, _) => "; a rotation schedule replaces values of that type",
            (_, true) => "; a TTL of 0 decides whether a rotation schedule replaces this value",
            _ => return Ok(()),
        };
        let with_hint = |rejection: Rejection| rejection.with_detail(why);
        self.permit(Capability::Update, environment, secret.path.clone()).map(drop).map_err(with_hint)
    }

    /// Changing a connection redirects the values that use it, including current ones, so the caller needs access to all of them.
    fn permit_redirect(&self, environment: &EnvironmentName, name: &ConnectionName) -> Result<(), Rejection> {
        let rotation = self.state.rotation.environment(environment);
        // A substitute system would report leased users as removed while they still exist.
        if let Some(existing) =
            rotation.connections.get(name).filter(|_| self.state.areas.leases.dependent_of(environment, name).is_some())
        {
            self.permit_connection_admin(environment, &existing.name)?;
        }
        let is_affected = |schedule: &&Arc<Schedule>| schedule.outside.as_ref().is_some_and(|remote| remote.connection == *name);
        for schedule in rotation.schedules.values().filter(is_affected) {
            self.permit_rotation(environment, &schedule.target, true)?;
        }
        for run in rotation.runs.values().filter(|run| uses_connection(run, name)) {
            if let Some(secret) = self.state.environment(environment)?.secret_by_id(run.secret) {
                self.permit_rotation(environment, &Target::Secret(secret.path.clone()), true)?;
            }
        }
        Ok(())
    }

    /// Replies with each secret's current version, or 0 if it is not rotated.
    fn rotate_now(
        &self,
        environment: &EnvironmentName,
        paths: Vec<SecretPath>,
        reason: &str,
        is_emergency: bool,
    ) -> DecideResult {
        if paths.is_empty() || paths.len() > limits::ROTATE_NOW_MAX {
            return Err(Rejection::invalid(format!("name 1 to {} secrets to rotate now", limits::ROTATE_NOW_MAX)));
        }
        if reason.len() > limits::TEXT_BYTES_MAX || (is_emergency && reason.trim().is_empty()) {
            return Err(Rejection::invalid(format!(
                "an emergency rotation needs a reason of at most {} bytes",
                limits::TEXT_BYTES_MAX
            )));
        }
        let (mut events, versions) = self.request_rotations(environment, &paths, reason, is_emergency, Capability::Update)?;
        if is_emergency && self.state.rotation.environment(environment).approvals > 0 {
            return self.request_approval(environment, reason, paths, events, versions);
        }
        events.extend(is_emergency.then(|| self.emergency_started_alert(environment, &versions, reason)).flatten());
        Ok((events, CommandReply::Versions(versions)))
    }

    /// Returns the rotation request events, and each secret's current version. A secret that cannot be rotated, or on which the
    /// caller lacks `capability`, gets a refusal and a 0 instead. Fails if all do.
    fn request_rotations(
        &self,
        environment: &EnvironmentName,
        paths: &[SecretPath],
        reason: &str,
        is_emergency: bool,
        capability: Capability,
    ) -> Result<(Vec<Event>, Vec<u64>), Rejection> {
        let mut events = Vec::with_capacity(paths.len());
        let mut first_refusal = None;
        let mut versions = Vec::with_capacity(paths.len());
        let mut leaked = Vec::new();
        for path in paths {
            let found = self.permit(capability, environment, path.clone());
            match found.and_then(|_| self.state.may_rotate_now(environment, path, is_emergency)) {
                Ok(secret) => {
                    versions.push(secret.newest);
                    leaked.extend(is_emergency.then_some(&**secret));
                    events.extend(self.state.abandon_stale_run(environment, secret));
                    let environment = environment.clone();
                    let path = path.clone();
                    let reason = reason.to_owned();
                    let wanted = RotationEvent::Wanted { environment, path, secret: secret.id, reason, is_emergency };
                    events.push(Event::Rotation(wanted));
                }
                Err(rejection) => {
                    let operation = Operation::RotationNow;
                    let subject = path.to_string();
                    let rejection = rejection.sanitize();
                    first_refusal.get_or_insert_with(|| rejection.clone());
                    versions.push(0);
                    events.push(Event::Refused { operation, environment: environment.to_string(), subject, rejection });
                }
            }
        }
        events.extend(super::areas::exposures::emergency_exposure(self.state, environment, &leaked));
        match first_refusal {
            Some(rejection) if versions.iter().all(|version| *version == 0) => Err(rejection),
            _ => Ok((events, versions)),
        }
    }

    fn resume_run(&self, environment: EnvironmentName, path: SecretPath) -> DecideResult {
        let (path, run) = self.run_of(&environment, path)?;
        if !run.allows(&RunStep::Resumed) {
            return Err(Rejection::Conflict {
                path: format!("the rotation of {path}"),
                found: "running".into(),
                expected: "stopped after a failure".into(),
            });
        }
        let secret = run.secret;
        let run = run.id;
        done(RotationEvent::RunStepped { environment, path, secret, run, step: RunStep::Resumed })
    }

    fn cancel_run(&self, environment: EnvironmentName, path: SecretPath) -> DecideResult {
        let (path, run) = self.run_of(&environment, path)?;
        let why = format!("{} cancelled it", self.token.principal);
        let step = RunStep::Cancelled { why };
        if !run.allows(&step) {
            let found = if run.is_published() { format!("v{} already", run.version) } else { "already finishing".into() };
            return Err(Rejection::Conflict { path: format!("the rotation of {path}"), found, expected: "in progress".into() });
        }
        let secret = run.secret;
        let run = run.id;
        done(RotationEvent::RunStepped { environment, path, secret, run, step })
    }

    fn run_of(&self, environment: &EnvironmentName, path: SecretPath) -> Result<(SecretPath, &Arc<Run>), Rejection> {
        let path = self.permit(Capability::Update, environment, path)?.subject;
        let secret = self.state.environment(environment)?.secret(&path)?;
        let run = self.state.rotation.environment(environment).runs.get(&secret.id);
        let run = run.ok_or_else(|| Rejection::not_found("rotation of", &path))?;
        Ok((path, run))
    }
}

fn uses_connection(run: &Run, name: &ConnectionName) -> bool {
    run.beginning.account.as_ref().is_some_and(|account| account.connection == *name)
}

impl State {
    /// Describes what uses a connection, and so prevents its deletion.
    pub(in crate::decide) fn user_of_connection(&self, environment: &EnvironmentName, name: &ConnectionName) -> Option<String> {
        let rotation = self.rotation.environment(environment);
        let uses = |remote: &Option<TargetBinding>| remote.as_ref().is_some_and(|remote| remote.connection == *name);
        if let Some(schedule) = rotation.schedules.values().find(|schedule| uses(&schedule.outside)) {
            return Some(format!("the rotation schedule for {}", schedule.target));
        }
        if rotation.runs.values().any(|run| uses_connection(run, name)) {
            return Some("a rotation".to_owned());
        }
        self.areas.leases.dependent_of(environment, name)
    }

    /// Abandons a rotation whose secret has since been overwritten, so that the new request starts a fresh one.
    fn abandon_stale_run(&self, environment: &EnvironmentName, secret: &Secret) -> Option<Event> {
        let run = self.rotation.environment(environment).runs.get(&secret.id)?;
        let step = RunStep::GivenUp { why: format!("v{} was written during the rotation", secret.newest) };
        let is_stale = run.beginning.from != secret.newest && run.allows(&step);
        is_stale.then(|| {
            let environment = environment.clone();
            let path = secret.path.clone();
            Event::Rotation(RotationEvent::RunStepped { environment, path, secret: secret.id, run: run.id, step })
        })
    }

    /// Checks that a secret can be rotated now, regardless of the caller's permissions.
    ///
    /// # Errors
    /// If it has no value or schedule, is pulled from a store or protected, has lost its connection, or was entered. For a
    /// normal rotation, also during an emergency rotation or a grace period. A value that a leaver knows is accepted during a
    /// grace period, and its rotation starts when that ends.
    pub fn may_rotate_now(
        &self,
        environment: &EnvironmentName,
        path: &SecretPath,
        is_emergency: bool,
    ) -> Result<&Arc<Secret>, Rejection> {
        let secret = self.environment(environment)?.secret(path)?;
        secret.readable(None)?;
        super::areas::stores::check_not_pulled(self, environment, path)?;
        let rotation = self.rotation.environment(environment);
        rotation.schedule_on_request(secret).ok_or_else(|| Rejection::missing(ObjectKind::RotationSchedule, path))?;
        super::areas::changes::check_rotation(self, environment, secret)?;
        if rotation.custody(secret) == Custody::External(Origin::Disconnected) {
            return Err(Rejection::invalid(format!(
                "{path} was rotated through a connection that it no longer has, and the rotation target would reject a new value: \
                 give its schedule a connection, or write a value with `holdfast put --generate` if the target no longer uses it"
            )));
        }
        if let Some(why) = self.objection(Trigger::Named, environment, secret) {
            return Err(Rejection::invalid(format!(
                "{path} is not replaced with a random value, because {why}: replace it where it was issued and store it with \
                 `holdfast put`, or give its schedule `--connection` or `--generate`"
            )));
        }
        let is_active_emergency = |run: &Arc<Run>| run.is_emergency() && !run.is_published() && !run.is_given_up;
        if !is_emergency && (rotation.is_urgent(secret.id) || rotation.runs.get(&secret.id).is_some_and(is_active_emergency)) {
            return Err(Rejection::Conflict {
                path: path.to_string(),
                found: "in an emergency rotation".into(),
                expected: "done with it first: a normal rotation would keep the old value valid for longer".into(),
            });
        }
        let run = rotation.runs.get(&secret.id).filter(|run| run.is_published() && !is_emergency);
        match run.filter(|_| !self.is_known_to_leaver(environment, secret)) {
            None => Ok(secret),
            Some(run) => Err(Rejection::Conflict {
                path: path.to_string(),
                found: format!("v{} with the previous value still in its grace period", run.version),
                expected: "past the grace period: only an emergency rotation ends it early".into(),
            }),
        }
    }

    /// Whether an offboarding has an open exposure of the current value.
    fn is_known_to_leaver(&self, environment: &EnvironmentName, secret: &Secret) -> bool {
        let exposures = ExposureView::unrestricted(self).for_secret(environment, secret);
        exposures.iter().any(|exposed| {
            matches!(exposed.cause, ExposureCause::Leaver(_)) && exposed.is_open() && exposed.location.is_current()
        })
    }
}

fn done(event: RotationEvent) -> DecideResult {
    Ok((vec![Event::Rotation(event)], CommandReply::Done))
}
