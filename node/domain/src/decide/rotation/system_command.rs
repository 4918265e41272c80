//! Decides the leader's rotation steps. The leader planned them on an older state and may repeat them, so every precondition is
//! checked again.

use crate::decide::disclosure::{Gate, Recipient};
use crate::decide::guard::Incoming;
use crate::decide::secrets::check_sealed;
use crate::decide::{CommandReply, Context, DecideResult, SYSTEM_PRINCIPAL};
use crate::event::{Cause, Event};
use crate::ids::{EnvironmentName, PrincipalName, Revision, SecretId, SecretPath, Stamp};
use crate::limits;
use crate::rejection::{ObjectKind, Rejection};
use crate::rotation::{RotationEvent, RotationSystemCommand, Run, RunStart, RunStep, Target};
use crate::sealed::Sealed;
use crate::secret::{MetadataPatch, Secret, VersionState};
use crate::state::State;
use std::sync::Arc;

/// The secret that a rotation step applies to, with the current state and time.
struct RunContext<'a> {
    state: &'a State,
    environment: &'a EnvironmentName,
    secret: &'a Arc<Secret>,
    now: Stamp,
}

pub(in crate::decide) fn system_command(state: &State, context: &Context, command: &RotationSystemCommand) -> DecideResult {
    let ctx = |environment, id| RunContext::new(state, environment, id, context.stamp);
    let events = match command {
        RotationSystemCommand::Begin { environment, secret, schedule, beginning: start, failure } => {
            ctx(environment, *secret)?.begin(schedule, start, failure)?
        }
        // Skips the staleness checks: the target has already issued this key, so it must be recorded for the secret.
        RotationSystemCommand::Step { environment, secret, run, step: step @ RunStep::KeyIssued { label, .. }, .. } => {
            let ctx = ctx(environment, *secret)?;
            ctx.step(ctx.run_awaiting_key(*run, label)?, step)?
        }
        RotationSystemCommand::Step { environment, secret, run, turn, newest, step } => {
            let ctx = ctx(environment, *secret)?;
            let run = ctx.run(*run, *turn)?;
            // The step is based on the previous value, which was overwritten while it was being sent to the target.
            if ctx.secret.newest != *newest {
                return Err(ctx.conflict(format!("v{}", ctx.secret.newest), format!("v{newest}")));
            }
            ctx.step(run, step)?
        }
        RotationSystemCommand::Finish { environment, secret, run, turn, sealed } => {
            let ctx = ctx(environment, *secret)?;
            let run = ctx.run(*run, *turn)?;
            ctx.finish(run, sealed.as_deref())?
        }
        RotationSystemCommand::Disclose { environment, secret, version, .. } => {
            return ctx(environment, *secret)?.disclose(*version);
        }
        RotationSystemCommand::Drop { environment, secret, why } => {
            let ctx = ctx(environment, *secret)?;
            let is_requested = state.rotation.environment(environment).queued.contains_key(secret);
            if !is_requested {
                return Err(Rejection::not_found("rotation request for", &ctx.secret.path));
            }
            let environment = environment.clone();
            let path = ctx.secret.path.clone();
            let why = truncate(why);
            vec![Event::Rotation(RotationEvent::Unwanted { environment, path, secret: *secret, why })]
        }
    };
    Ok((events, CommandReply::Done))
}

fn truncate(text: &str) -> String {
    limits::truncate(text.to_owned(), limits::ALERT_TEXT_BYTES_MAX)
}

impl<'a> RunContext<'a> {
    fn new(state: &'a State, environment: &'a EnvironmentName, id: SecretId, now: Stamp) -> Result<RunContext<'a>, Rejection> {
        state.keys.check_unsealed(environment)?;
        let found = state.environment(environment)?.secret_by_id(id);
        let secret = found.ok_or_else(|| Rejection::missing(ObjectKind::Secret, id.0))?;
        Ok(RunContext { state, environment, secret, now })
    }

    fn conflict(&self, found: impl Into<String>, expected: impl Into<String>) -> Rejection {
        Rejection::Conflict { path: self.secret.path.to_string(), found: found.into(), expected: expected.into() }
    }

    fn run(&self, id: u64, turn: u32) -> Result<&'a Run, Rejection> {
        let run = self.state.rotation.environment(self.environment).runs.get(&self.secret.id);
        let run = run.filter(|run| run.id == id).ok_or_else(|| Rejection::not_found("rotation", id))?;
        if run.turn == turn {
            Ok(run)
        } else {
            Err(self.conflict(format!("step {} of its rotation", run.turn), format!("{turn}")))
        }
    }

    /// Returns the rotation if it has requested a key under this label and has not recorded one yet.
    fn run_awaiting_key(&self, id: u64, label: &str) -> Result<&'a Run, Rejection> {
        let rotation = self.state.rotation.environment(self.environment);
        let is_open =
            rotation.ledgers.get(&self.secret.id).is_some_and(|ledger| ledger.issued.is_none() && ledger.label() == label);
        let run = rotation.runs.get(&self.secret.id).filter(|run| run.id == id && is_open);
        run.map(Arc::as_ref).ok_or_else(|| Rejection::not_found("open request for a key of rotation", id))
    }

    /// Records a read of a version by an integration. Deleted versions are allowed, because a rotation tries them to find out
    /// which value its target accepts.
    fn disclose(&self, number: u64) -> DecideResult {
        let admitted = Gate::new(self.state, self.now, Recipient::Integration).admit(self.environment, &self.secret.path)?;
        let version = self.state.stored_version(self.environment, self.secret.id, number);
        let version = version.ok_or_else(|| Rejection::not_found("value of", format!("{} v{number}", self.secret.path)))?;
        let (record, readable) = admitted.disclose(version, Revision(self.state.revision.0 + 1));
        Ok((vec![record], CommandReply::Readable(vec![Ok(readable)])))
    }

    fn check_newest(&self, from: u64) -> Result<(), Rejection> {
        let newest = self.secret.readable(None)?.number;
        if newest == from { Ok(()) } else { Err(self.conflict(format!("v{newest}"), format!("v{from}"))) }
    }

    fn begin(&self, schedule: &(Target, u64), start: &RunStart, failure: &str) -> Result<Vec<Event>, Rejection> {
        self.check_newest(start.from)?;
        crate::decide::areas::stores::check_not_pulled(self.state, self.environment, &self.secret.path)?;
        let rotation = self.state.rotation.environment(self.environment);
        if rotation.runs.contains_key(&self.secret.id) {
            return Err(Rejection::Exists { what: "rotation of".into(), name: self.secret.path.to_string() });
        }
        let current = rotation.schedule_on_request(self.secret).map(|current| (&current.target, current.version));
        if current != Some((&schedule.0, schedule.1)) {
            return Err(self.conflict("on another schedule", "on the one that made it due"));
        }
        if start.asked != rotation.queued.get(&self.secret.id).map(|request| request.asked.clone()) {
            return Err(self.conflict("subject to other rotation requests", "subject to those that started this rotation"));
        }
        if let Some(why) = self.state.objection_to_run(self.environment, self.secret, start.asked.as_ref()) {
            return Err(Rejection::invalid(format!("{} is not rotated automatically: {why}", self.secret.path)));
        }
        // Requested rotations have a higher limit, so that scheduled ones that keep failing cannot block an emergency.
        let max = limits::UNFINISHED_RUNS_MAX + if start.asked.is_some() { limits::REQUESTED_RUNS_MAX } else { 0 };
        if rotation.unfinished().len() >= max {
            return Err(Rejection::Limit(format!("{max} rotations are already in progress there")));
        }
        if let Some(account) = &start.account {
            let connection = rotation.connections.get(&account.connection);
            let connection = connection.ok_or_else(|| Rejection::missing(ObjectKind::Connection, &account.connection))?;
            if connection.is_paused {
                return Err(self.conflict(format!("on connection {}, which is paused", connection.name), "on a checked one"));
            }
        }
        let has_no_target = start.account.is_none();
        let (recorded, immediate) = match &start.candidate {
            Some(sealed) if has_no_target => (RunStart { candidate: None, ..start.clone() }, Some(sealed)),
            _ => (start.clone(), None),
        };
        let mut events = Vec::with_capacity(2);
        if let Some(sealed) = &recorded.candidate {
            events.extend(self.check_candidate(sealed)?);
        }
        let (environment, path, secret) = self.names();
        events.insert(
            0,
            Event::Rotation(RotationEvent::RunBegun {
                environment,
                path,
                secret,
                beginning: Box::new(without_rule_check(recorded)),
            }),
        );
        let run = self.state.revision.0 + 1;
        match immediate {
            Some(sealed) => events.extend(self.add_checked_version(run, sealed, events.len())?),
            // The target issues the new key in a later step.
            None if failure.is_empty() && rotation.issuer_of(start).is_some() => {}
            None if start.candidate.is_none() => {
                let step = RunStep::Failed { why: truncate(failure) };
                events.push(self.step_event(run, step));
            }
            None => {}
        }
        Ok(events)
    }

    fn step(&self, run: &Run, step: &RunStep) -> Result<Vec<Event>, Rejection> {
        if !run.allows(step) {
            return Err(self.conflict("in another step of its rotation", "in the step before this one"));
        }
        let mut events = Vec::with_capacity(2);
        let step = match step {
            RunStep::Drawn { account, candidate } => {
                self.check_newest(run.beginning.from)?;
                events.extend(self.check_candidate(candidate)?);
                let candidate = Box::new(Sealed { checked: None, ..Sealed::clone(candidate) });
                RunStep::Drawn { account: account.clone(), candidate }
            }
            RunStep::Failed { why } => RunStep::Failed { why: truncate(why) },
            RunStep::Refused { why } => RunStep::Refused { why: truncate(why) },
            RunStep::GivenUp { why } => RunStep::GivenUp { why: truncate(why) },
            RunStep::Ended => {
                events.extend(self.delete_old_version(run.beginning.from));
                RunStep::Ended
            }
            plain => plain.clone(),
        };
        events.push(self.step_event(run.id, step));
        Ok(events)
    }

    fn finish(&self, run: &Run, given: Option<&Sealed>) -> Result<Vec<Event>, Rejection> {
        if !run.can_publish() {
            return Err(self.conflict("in another step of its rotation", "ready to publish the new value"));
        }
        self.check_newest(run.beginning.from)?;
        match (&run.beginning.candidate, given) {
            // The target has already accepted the value, so it is too late for a value rule to reject it.
            (Some(candidate), None) => Ok(vec![self.version_event(run.id, Sealed::clone(candidate), 0)]),
            (None, Some(sealed)) => self.add_checked_version(run.id, sealed, 0),
            _ => Err(Rejection::invalid(
                "a rotation must publish exactly one new value: the pending one, or one that no rotation target has to accept",
            )),
        }
    }

    /// Soft-deletes a version if it is still live and not the newest.
    fn delete_old_version(&self, number: u64) -> Option<Event> {
        let is_live = self.secret.version(number).is_some_and(|version| version.state == VersionState::Live);
        let (environment, path, secret) = self.names();
        (is_live && number != self.secret.newest).then(|| Event::SecretVersionsDeleted {
            environment,
            path,
            secret,
            versions: vec![number],
        })
    }

    fn names(&self) -> (EnvironmentName, SecretPath, SecretId) {
        (self.environment.clone(), self.secret.path.clone(), self.secret.id)
    }

    fn step_event(&self, run: u64, step: RunStep) -> Event {
        let (environment, path, secret) = self.names();
        Event::Rotation(RotationEvent::RunStepped { environment, path, secret, run, step })
    }

    /// Checks a new value against the size limit and the value rules, like a written one. Returns a rule's alert, if any.
    fn check_candidate(&self, sealed: &Sealed) -> Result<Option<Event>, Rejection> {
        check_sealed(sealed, &self.state.environment(self.environment)?.metadata.keys)?;
        if sealed.payload_bytes() > limits::CANDIDATE_BYTES_MAX {
            return Err(Rejection::Limit(format!("a new value has {} bytes at most", limits::CANDIDATE_BYTES_MAX)));
        }
        let incoming = Incoming {
            environment: self.environment,
            path: &self.secret.path,
            kind: self.secret.about.kind,
            checked: sealed.checked.as_deref(),
            reuse: sealed.reuse.whole(),
            created: self.now,
            expires: self.secret.about.expiry(self.now),
        };
        self.state.check_value_rules(SYSTEM_PRINCIPAL, &incoming)
    }

    /// Validates and adds a version that no rotation target had to accept.
    fn add_checked_version(&self, run: u64, sealed: &Sealed, event_index: usize) -> Result<Vec<Event>, Rejection> {
        let alert = self.check_candidate(sealed)?;
        Ok(std::iter::once(self.version_event(run, sealed.clone(), event_index)).chain(alert).collect())
    }

    fn version_event(&self, run: u64, sealed: Sealed, event_index: usize) -> Event {
        let (environment, path, secret) = self.names();
        let env = self.state.environment(&environment).expect("the secret was found in its environment");
        let version = env.next_version(&path);
        let own_stamp = Stamp(self.now.0 + event_index as u64);
        let oldest = (version + 1).saturating_sub(self.secret.about.versions_kept());
        // However frequent, rotations never prune a recently used version.
        let cluster = PrincipalName::parse(SYSTEM_PRINCIPAL).into_iter().collect();
        let spared = self.secret.protected_below(oldest, &cluster, own_stamp);
        Event::SecretVersionAdded {
            environment,
            path,
            secret,
            version,
            sealed: Sealed { checked: None, ..sealed },
            expires: self.secret.about.expiry(self.now),
            oldest_kept: spared.unwrap_or(oldest),
            about: MetadataPatch::default(),
            cause: Cause::Rotation { run },
        }
    }
}

/// Drops the result of the value rule check, which only the leader needs.
fn without_rule_check(start: RunStart) -> RunStart {
    let candidate = start.candidate.map(|sealed| Box::new(Sealed { checked: None, ..*sealed }));
    RunStart { candidate, ..start }
}
