//! The head: the committed state and all that the leader has decided since. Decisions are made here, one after the other.

use crate::areas::AreaUpkeep;
use crate::batch::Decision;
use crate::command::{Attempt, Command, Upkeep};
use crate::decide::areas::break_glass;
use crate::decide::concurrent_edits::{self, LastWrites};
use crate::decide::guard::alerts::Recent;
use crate::decide::{
    Answer, Context, FOUNDER, authenticate, check_size, decide_as, disclosure, guard, identity, is_a_use, refusal, vault_actions,
};
use crate::event::Event;
use crate::identity::{IdentityEvent, user_principal};
use crate::ids::{Accessor, PrincipalName, RequestId, Revision, Stamp, Times, TokenHash};
use crate::operation::ROLE_IDS_LEVEL;
use crate::record::Digest;
use crate::rejection::Rejection;
use crate::role_ids;
use crate::state::{FinalAnswer, Misfit, State};
use crate::token::Token;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// Who asks, as the door found out: what does not depend on the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ask {
    /// Keyed hash of the token shown.
    pub credential: Option<TokenHash>,
    /// The caller's request id.
    pub request: RequestId,
    /// Keyed hash of the request's content.
    pub fingerprint: u64,
    /// `node/address` of the caller.
    pub source: String,
    /// The address by itself, where it is known: what conditions are judged on.
    pub address: Option<IpAddr>,
}

impl Ask {
    /// What is known of the request when it is decided at this time.
    #[must_use]
    pub fn at(&self, times: Times) -> Context {
        let Times { log: stamp, clock, retention } = times;
        let Ask { credential, request, fingerprint, address, .. } = *self;
        Context { clock, retention, credential, address, request, fingerprint, ..Context::at(stamp) }
    }
}

impl State {
    /// The answer to this request, if it changed nothing and never will.
    #[must_use]
    pub fn final_answer(&self, ask: &Ask, attempt: Attempt) -> Option<&FinalAnswer> {
        let context = Context { attempt, ..ask.at(Times::at(self.stamp())) };
        self.final_answers.find(context.answer_key()?, self.stamp())
    }

    /// Whether the request would be answered from a receipt or a final answer. It searches all receipts.
    #[must_use]
    pub fn has_answered(&self, ask: &Ask) -> bool {
        self.final_answer(ask, Attempt::default()).is_some() || self.receipts.find(&ask.request).is_some()
    }
}

/// A state that runs ahead of what is committed.
#[derive(Clone, Debug)]
pub struct Head {
    pub(crate) state: State,
    recent: Recent,
    last_writes: LastWrites,
}

impl Head {
    /// A head that starts at a committed state.
    #[must_use]
    pub fn new(committed: State) -> Head {
        // Nobody asks for its digest, which costs each change two hashes; and each request looks for a receipt.
        let (digest, receipts) = (Digest::idle(), committed.receipts.clone().with_places());
        let last_writes = LastWrites::starting_at(committed.revision());
        Head { state: State { digest, receipts, ..committed }, recent: Recent::default(), last_writes }
    }

    /// The state that its decisions would lead to. It has no digest.
    #[must_use]
    pub fn into_state(self) -> State {
        self.state
    }

    /// The revision that the next decision rests on.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.state.revision()
    }

    /// Builds the same state again from `committed` and the decisions made since, so that the two share their memory. Each applies every
    /// change by itself, so all that was written since the last call exists twice.
    ///
    /// `committed` must be a state that this head has passed through. Returns `false`, and changes nothing, if `pending` does not lead from
    /// there to the head's newest record.
    #[must_use]
    pub fn rebase<'a>(&mut self, committed: &State, pending: impl IntoIterator<Item = &'a Decision>) -> bool {
        let mut state = State { digest: Digest::idle(), ..committed.clone() };
        let fits = pending.into_iter().all(|decision| state.apply(decision).is_ok());
        if !fits || (state.revision, state.stamp) != (self.state.revision, self.state.stamp) {
            return false;
        }
        state.receipts.take_places(&mut self.state.receipts);
        self.state = state;
        true
    }

    /// As [`Head::decide_at`], while the clock agrees with the log.
    ///
    /// # Errors
    /// The same.
    pub fn decide(&mut self, log: Stamp, ask: Ask, command: Command) -> Result<(Decision, Result<Answer, Rejection>), Misfit> {
        self.decide_at(Times::at(log.max(Stamp(self.state.stamp().0 + 1))), ask, command)
    }

    /// Decides one request and moves on by what was decided; a refusal is decided and moved on by too.
    ///
    /// The stamp is later than every stamp before it even where the clock went back.
    ///
    /// # Errors
    /// When what was decided does not fit the state it was decided on: a bug, and the node must stop.
    pub fn decide_at(
        &mut self,
        times: Times,
        ask: Ask,
        command: Command,
    ) -> Result<(Decision, Result<Answer, Rejection>), Misfit> {
        let stamp = times.log.max(Stamp(self.state.stamp().0 + 1));
        let (context, command) = ask.at(Times { log: stamp, ..times }).of(command);
        let (read, command) = concurrent_edits::split_condition(&self.state, command);
        let shown = context.credential.as_ref().and_then(|hash| self.state.token(hash)).cloned();
        let token = authenticate(&self.state, &context, &command).ok().cloned();
        // A refusal quotes the command, so keep what it needs; cloning costs reference counts, not payloads.
        let quoted = command.clone();
        let decided = decide_as(&self.state, &context, token.as_ref(), command).and_then(check_size);
        let decided = decided.and_then(|decided| self.last_writes.check(read, &quoted, &decided.0).map(|()| decided));
        let (mut events, answer) = match decided.map_err(Rejection::quotable) {
            Ok((events, answer)) => (events, Ok(answer)),
            Err(rejection) => (self.refused(&context, &quoted, &rejection), Err(rejection)),
        };
        // Whatever led here, a record quotes no token: neither of a part that was refused, nor of an alert somebody wrote.
        events.iter_mut().for_each(Event::make_quotable);
        if let Some(token) = &token {
            disclosure::consequences(&self.state, &context, token, &mut events);
        }
        events.extend(vault_actions::records(&self.state, &events));
        let counted = token.as_deref().filter(|_| is_a_use(&quoted, answer.as_ref().err()));
        events.extend(counted.and_then(identity::login::used));
        events.extend(guard::alerts::of_decision(&self.state, &context, token.as_deref(), &mut self.recent, &events));
        let actor = actor(&quoted, token.as_deref(), &events);
        let mut source = break_glass::tagged_source(&self.state, shown.as_deref(), ask.source);
        if self.state.members().level() >= ROLE_IDS_LEVEL && events.iter().any(|event| role_ids::masked(event).is_some()) {
            source.insert(0, role_ids::FLAG);
        }
        let decision = Decision {
            stamp,
            actor,
            // A token that has ended, or is shown from where it does not count, is named all the same.
            accessor: made(&events).or_else(|| shown.map(|token| token.accessor)),
            policies: self.state.policies_changed(),
            request: ask.request,
            fingerprint: context.recorded_fingerprint(&self.state, token.is_some(), &events),
            source,
            events,
        };
        self.state.apply(&decision)?;
        self.last_writes.note(&decision.events, self.state.revision());
        Ok((decision, answer))
    }

    /// The record of a refusal, and what goes with it.
    fn refused(&self, context: &Context, command: &Command, rejection: &Rejection) -> Vec<Event> {
        let mut events = vec![refusal(command, rejection)];
        if let Event::Refused { operation, subject, .. } = &mut events[0] {
            if let Command::Login(login) = command
                && let Some(machine) = identity::login::machine_of(&self.state, login)
            {
                *subject = machine.to_string();
            }
            // Members of an older release read the record, too.
            *operation = operation.as_known_at(self.state.members().level());
        }
        if matches!(rejection, Rejection::AgainstRule { .. }) {
            events.extend(guard::inspection::looked_into(&self.state, command, rejection));
        }
        if let Command::Login(login) = command {
            events.extend(identity::login::refused(&self.state, context, login));
        }
        events
    }
}

/// The token that was made by logging in just now.
fn made(events: &[Event]) -> Option<Accessor> {
    events.iter().filter(|event| event.is_login()).find_map(Event::new_token).map(|token| token.accessor)
}

/// The actor of the record: a store or webhook, the cluster itself, the principal that just logged in, or the owner of the token.
fn actor(command: &Command, token: Option<&Token>, events: &[Event]) -> Option<PrincipalName> {
    if let Command::Upkeep(upkeep) = command
        && let Some(integration) = match &**upkeep {
            Upkeep::Area(AreaUpkeep::Stores(upkeep)) => upkeep.actor(),
            Upkeep::Rotation(upkeep) => upkeep.actor(),
            _ => None,
        }
    {
        return Some(integration);
    }
    match command {
        Command::Found(_) | Command::FoundAtLevel { .. } | Command::Upkeep(_) => PrincipalName::parse(FOUNDER).ok(),
        Command::Login(_) => events.iter().find_map(|event| match event {
            // An invitation was accepted.
            Event::Identity(IdentityEvent::UserPasswordSet { name, .. }) => Some(user_principal(name)),
            event => event.new_token().map(|token| token.principal.clone()),
        }),
        _ => token.map(|token| token.principal.clone()),
    }
}
