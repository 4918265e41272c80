//! What the node that leads does for secrets that change by themselves. It has decided on an older state, and perhaps for the second time:
//! what it took for granted is looked at again.

use crate::decide::disclosure::{Gate, Recipient};
use crate::decide::guard::Incoming;
use crate::decide::secrets::check_sealed;
use crate::decide::{Answer, Context, Decided, FOUNDER};
use crate::event::{Cause, Event};
use crate::ids::{EnvironmentName, PrincipalName, Revision, SecretId, SecretPath, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::rotation::{Beginning, RotationEvent, RotationUpkeep, Run, RunStep, Target};
use crate::sealed::Sealed;
use crate::secret::{AboutChange, Secret, VersionState};
use crate::state::State;
use std::sync::Arc;

/// A secret as it stands, and what is about to happen to it.
struct Bench<'a> {
    state: &'a State,
    environment: &'a EnvironmentName,
    secret: &'a Arc<Secret>,
    now: Stamp,
}

pub(in crate::decide) fn upkeep(state: &State, context: &Context, command: &RotationUpkeep) -> Decided {
    state.check_rotation_level()?;
    let bench = |environment, id| Bench::at(state, environment, id, context.stamp);
    let events = match command {
        RotationUpkeep::Begin { environment, secret, schedule, beginning, failure } => {
            bench(environment, *secret)?.begin(schedule, beginning, failure)?
        }
        // Whatever has happened since the request, this key exists and belongs to the secret.
        RotationUpkeep::Step { environment, secret, run, step: step @ RunStep::KeyIssued { label, .. }, .. } => {
            let bench = bench(environment, *secret)?;
            bench.step(bench.requester(*run, label)?, step)?
        }
        RotationUpkeep::Step { environment, secret, run, turn, newest, step } => {
            let bench = bench(environment, *secret)?;
            let run = bench.run(*run, *turn)?;
            // Somebody put a value while the outside system got the one before it: the step rests on that.
            if bench.secret.newest != *newest {
                return Err(bench.moved(format!("v{}", bench.secret.newest), format!("v{newest}")));
            }
            bench.step(run, step)?
        }
        RotationUpkeep::Finish { environment, secret, run, turn, sealed } => {
            let bench = bench(environment, *secret)?;
            let run = bench.run(*run, *turn)?;
            bench.finish(run, sealed.as_deref())?
        }
        RotationUpkeep::Disclose { environment, secret, version, .. } => return bench(environment, *secret)?.disclose(*version),
        RotationUpkeep::Drop { environment, secret, why } => {
            let bench = bench(environment, *secret)?;
            let wished = state.rotation.of(environment).wishes.contains_key(secret);
            if !wished {
                return Err(Rejection::not_found("rotation request for", &bench.secret.path));
            }
            let (environment, path, why) = (environment.clone(), bench.secret.path.clone(), brief(why));
            vec![Event::Rotation(RotationEvent::Unwanted { environment, path, secret: *secret, why })]
        }
    };
    Ok((events, Answer::Done))
}

fn brief(text: &str) -> String {
    limits::cut(text.to_owned(), limits::ALERT_TEXT_BYTES_MAX)
}

impl<'a> Bench<'a> {
    fn at(state: &'a State, environment: &'a EnvironmentName, id: SecretId, now: Stamp) -> Result<Bench<'a>, Rejection> {
        state.keys.check_open(environment)?;
        let found = state.environment(environment)?.secret_by_id(id);
        let secret = found.ok_or_else(|| Rejection::not_found("secret", id.0))?;
        Ok(Bench { state, environment, secret, now })
    }

    fn moved(&self, found: impl Into<String>, expected: impl Into<String>) -> Rejection {
        Rejection::Conflict { path: self.secret.path.to_string(), found: found.into(), expected: expected.into() }
    }

    fn run(&self, id: u64, turn: u32) -> Result<&'a Run, Rejection> {
        let run = self.state.rotation.of(self.environment).runs.get(&self.secret.id);
        let run = run.filter(|run| run.id == id).ok_or_else(|| Rejection::not_found("rotation", id))?;
        if run.turn == turn { Ok(run) } else { Err(self.moved(format!("step {} of its rotation", run.turn), format!("{turn}"))) }
    }

    /// The rotation whose request with this label has no answer yet.
    fn requester(&self, id: u64, label: &str) -> Result<&'a Run, Rejection> {
        let home = self.state.rotation.of(self.environment);
        let is_open = home.ledgers.get(&self.secret.id).is_some_and(|ledger| ledger.issued.is_none() && ledger.label() == label);
        let run = home.runs.get(&self.secret.id).filter(|run| run.id == id && is_open);
        run.map(Arc::as_ref).ok_or_else(|| Rejection::not_found("open request for a key of rotation", id))
    }

    /// A deleted version passes too: a rotation tries it to find out what its target accepts.
    fn disclose(&self, number: u64) -> Decided {
        let admitted = Gate::new(self.state, self.now, Recipient::Integration).admit(self.environment, &self.secret.path)?;
        let version = self.state.held_version(self.environment, self.secret.id, number);
        let version = version.ok_or_else(|| Rejection::not_found("value of", format!("{} v{number}", self.secret.path)))?;
        let (record, readable) = admitted.disclose(version, Revision(self.state.revision.0 + 1));
        Ok((vec![record], Answer::Readable(vec![Ok(readable)])))
    }

    fn check_newest(&self, from: u64) -> Result<(), Rejection> {
        let newest = self.secret.readable(None)?.number;
        if newest == from { Ok(()) } else { Err(self.moved(format!("v{newest}"), format!("v{from}"))) }
    }

    fn begin(&self, schedule: &(Target, u64), beginning: &Beginning, failure: &str) -> Result<Vec<Event>, Rejection> {
        self.check_newest(beginning.from)?;
        crate::decide::areas::stores::check_not_pulled(self.state, self.environment, &self.secret.path)?;
        let home = self.state.rotation.of(self.environment);
        if home.runs.contains_key(&self.secret.id) {
            return Err(Rejection::Exists { what: "rotation of".into(), name: self.secret.path.to_string() });
        }
        let known = home.schedule_on_request(self.secret).map(|known| (&known.target, known.version));
        if known != Some((&schedule.0, schedule.1)) {
            return Err(self.moved("on another schedule", "on the one that made it due"));
        }
        if beginning.asked != home.wishes.get(&self.secret.id).map(|wish| wish.asked.clone()) {
            return Err(self.moved("subject to other rotation requests", "subject to those that started this rotation"));
        }
        if let Some(why) = self.state.objection_to_run(self.environment, self.secret, beginning.asked.as_ref()) {
            return Err(Rejection::invalid(format!("{} is not rotated automatically: {why}", self.secret.path)));
        }
        // Requested rotations have a higher limit, so that scheduled ones that keep failing cannot block an emergency.
        let most = limits::UNFINISHED_RUNS_MAX + if beginning.asked.is_some() { limits::ASKED_RUNS_MAX } else { 0 };
        if home.unfinished().len() >= most {
            return Err(Rejection::Limit(format!("{most} rotations are already in progress there")));
        }
        if let Some(account) = &beginning.account {
            let connection = home.connections.get(&account.connection);
            let connection = connection.ok_or_else(|| Rejection::not_found("connection", &account.connection))?;
            if connection.is_paused {
                return Err(self.moved(format!("on connection {}, which is paused", connection.name), "on a checked one"));
            }
        }
        let is_alone = beginning.account.is_none();
        let (begun, given) = match &beginning.candidate {
            Some(sealed) if is_alone => (Beginning { candidate: None, ..beginning.clone() }, Some(sealed)),
            _ => (beginning.clone(), None),
        };
        let mut events = Vec::with_capacity(2);
        if let Some(sealed) = &begun.candidate {
            events.extend(self.check_candidate(sealed)?);
        }
        let (environment, path, secret) = self.names();
        events.insert(
            0,
            Event::Rotation(RotationEvent::RunBegun { environment, path, secret, beginning: Box::new(unchecked(begun)) }),
        );
        let run = self.state.revision.0 + 1;
        match given {
            Some(sealed) => events.extend(self.version(run, sealed, events.len())?),
            // The target is asked for the value in a step of its own.
            None if failure.is_empty() && home.issuer_of(beginning).is_some() => {}
            None if beginning.candidate.is_none() => {
                let step = RunStep::Failed { why: brief(failure) };
                events.push(self.stepped(run, step));
            }
            None => {}
        }
        Ok(events)
    }

    fn step(&self, run: &Run, step: &RunStep) -> Result<Vec<Event>, Rejection> {
        if !run.allows(step) {
            return Err(self.moved("in another step of its rotation", "in the step before this one"));
        }
        let mut events = Vec::with_capacity(2);
        let step = match step {
            RunStep::Drawn { account, candidate } => {
                self.check_newest(run.beginning.from)?;
                events.extend(self.check_candidate(candidate)?);
                let candidate = Box::new(Sealed { checked: None, ..Sealed::clone(candidate) });
                RunStep::Drawn { account: account.clone(), candidate }
            }
            RunStep::Failed { why } => RunStep::Failed { why: brief(why) },
            RunStep::Refused { why } => RunStep::Refused { why: brief(why) },
            RunStep::GivenUp { why } => RunStep::GivenUp { why: brief(why) },
            RunStep::Ended => {
                events.extend(self.hide(run.beginning.from));
                RunStep::Ended
            }
            plain => plain.clone(),
        };
        events.push(self.stepped(run.id, step));
        Ok(events)
    }

    fn finish(&self, run: &Run, given: Option<&Sealed>) -> Result<Vec<Event>, Rejection> {
        if !run.allows_finish() {
            return Err(self.moved("in another step of its rotation", "ready to publish the new value"));
        }
        self.check_newest(run.beginning.from)?;
        match (&run.beginning.candidate, given) {
            // The outside system has it: no rule can take it back any more.
            (Some(candidate), None) => Ok(vec![self.added(run.id, Sealed::clone(candidate), 0)]),
            (None, Some(sealed)) => self.version(run.id, sealed, 0),
            _ => Err(Rejection::invalid(
                "a rotation must publish exactly one new value: the pending one, or one that no rotation target has to accept",
            )),
        }
    }

    /// The old version, where it can be read still and readers get another one.
    fn hide(&self, number: u64) -> Option<Event> {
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

    fn stepped(&self, run: u64, step: RunStep) -> Event {
        let (environment, path, secret) = self.names();
        Event::Rotation(RotationEvent::RunStepped { environment, path, secret, run, step })
    }

    /// A new value obeys the rules for values, as one that somebody puts; what goes with it.
    fn check_candidate(&self, sealed: &Sealed) -> Result<Option<Event>, Rejection> {
        check_sealed(sealed, &self.state.environment(self.environment)?.about.keys)?;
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
        self.state.check_value_rules(FOUNDER, &incoming)
    }

    /// A new version that no outside system had to accept.
    fn version(&self, run: u64, sealed: &Sealed, at: usize) -> Result<Vec<Event>, Rejection> {
        let alert = self.check_candidate(sealed)?;
        Ok(std::iter::once(self.added(run, sealed.clone(), at)).chain(alert).collect())
    }

    fn added(&self, run: u64, sealed: Sealed, at: usize) -> Event {
        let (environment, path, secret) = self.names();
        let home = self.state.environment(&environment).expect("the secret was found in its environment");
        let (version, own_stamp) = (home.next_version(&path), Stamp(self.now.0 + at as u64));
        let oldest = (version + 1).saturating_sub(self.secret.about.versions_kept());
        // It pushes out nothing that was in use lately, however often it comes.
        let founder = PrincipalName::parse(FOUNDER).into_iter().collect();
        let spared = self.secret.spared_below(oldest, &founder, own_stamp);
        Event::SecretVersionAdded {
            environment,
            path,
            secret,
            version,
            sealed: Sealed { checked: None, ..sealed },
            expires: self.secret.about.expiry(self.now),
            oldest_kept: spared.unwrap_or(oldest),
            about: AboutChange::default(),
            cause: Cause::Rotation { run },
        }
    }
}

/// What the rules said is only on the way to the leader.
fn unchecked(beginning: Beginning) -> Beginning {
    let candidate = beginning.candidate.map(|sealed| Box::new(Sealed { checked: None, ..*sealed }));
    Beginning { candidate, ..beginning }
}
