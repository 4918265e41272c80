//! The leader's speculative state: the committed state plus all decisions made since. Requests are decided here, one at a time.

use crate::areas::AreaSystemCommand;
use crate::batch::Decision;
use crate::command::{Attempt, Command, SystemCommand};
use crate::decide::areas::{break_glass, refused_notice_records};
use crate::decide::concurrent_edits::{self, LastWrites};
use crate::decide::guard::alerts::RecentDenials;
use crate::decide::{
    CommandReply, Context, SYSTEM_PRINCIPAL, authenticate, check_size, decide_as, disclosure, guard, identity, is_token_use,
    refusal, vault_actions,
};
use crate::event::Event;
use crate::identity::{IdentityEvent, user_principal};
use crate::ids::{Accessor, PrincipalName, RequestId, Revision, Stamp, Times, TokenHash};
use crate::record::Digest;
use crate::rejection::Rejection;
use crate::role_ids;
use crate::state::{ApplyError, FinalAnswer, State};
use crate::token::Token;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// What the receiving node knows about a request and its caller, independent of the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestMeta {
    /// Keyed hash of the presented token.
    pub credential: Option<TokenHash>,
    /// The caller's request id.
    pub request: RequestId,
    /// Keyed hash of the request's content.
    pub fingerprint: u64,
    /// `node/address` of the caller.
    pub source: String,
    /// The caller's IP address, if known, for evaluating policy conditions.
    pub address: Option<IpAddr>,
}

impl RequestMeta {
    /// Builds the context for deciding the request at this time.
    #[must_use]
    pub fn context_at(&self, times: Times) -> Context {
        let Times { log: stamp, clock, retention } = times;
        let RequestMeta { credential, request, fingerprint, address, .. } = *self;
        Context { clock, retention, credential, address, request, fingerprint, ..Context::at(stamp) }
    }
}

impl State {
    /// The stored outcome of this request, if it changed nothing and never will.
    #[must_use]
    pub fn final_answer(&self, meta: &RequestMeta, attempt: Attempt) -> Option<&FinalAnswer> {
        let context = Context { attempt, ..meta.context_at(Times::at(self.stamp())) };
        self.final_answers.find(context.answer_key()?, self.stamp())
    }

    /// Whether the request would be answered from a receipt or a final answer. It searches all receipts.
    #[must_use]
    pub fn has_answered(&self, meta: &RequestMeta) -> bool {
        self.final_answer(meta, Attempt::default()).is_some() || self.receipts.find(&meta.request).is_some()
    }
}

/// A state that runs ahead of what is committed.
#[derive(Clone, Debug)]
pub struct Head {
    pub(crate) state: State,
    recent: RecentDenials,
    last_writes: LastWrites,
}

impl Head {
    /// A head that starts at a committed state.
    #[must_use]
    pub fn new(committed: State) -> Head {
        // The head's digest is never read, and would cost two hashes per change. Receipts are indexed, because each request looks
        // one up.
        let digest = Digest::disabled();
        let receipts = committed.receipts.clone().with_index();
        let last_writes = LastWrites::starting_at(committed.revision());
        Head { state: State { digest, receipts, ..committed }, recent: RecentDenials::default(), last_writes }
    }

    /// The state that its decisions would lead to. It has no digest.
    #[must_use]
    pub fn into_state(self) -> State {
        self.state
    }

    /// The revision that the next decision is based on.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.state.revision()
    }

    /// Rebuilds the head from `committed` and the decisions made since, so that both states share memory again. The head and the
    /// committed state apply each change separately, so everything written since the last call is in memory twice.
    ///
    /// `committed` must be a state that this head has passed through. Returns `false`, and changes nothing, if `pending` does not
    /// lead from there to the head's newest record.
    #[must_use]
    pub fn rebase<'a>(&mut self, committed: &State, pending: impl IntoIterator<Item = &'a Decision>) -> bool {
        let mut state = State { digest: Digest::disabled(), ..committed.clone() };
        let applied = pending.into_iter().all(|decision| state.apply(decision).is_ok());
        if !applied || (state.revision, state.stamp) != (self.state.revision, self.state.stamp) {
            return false;
        }
        state.receipts.take_index(&mut self.state.receipts);
        self.state = state;
        true
    }

    /// Like [`Head::decide_at`], with clock time equal to log time.
    ///
    /// # Errors
    /// See [`Head::decide_at`].
    pub fn decide(
        &mut self,
        log: Stamp,
        meta: RequestMeta,
        command: Command,
    ) -> Result<(Decision, Result<CommandReply, Rejection>), ApplyError> {
        self.decide_at(Times::at(log.max(Stamp(self.state.stamp().0 + 1))), meta, command)
    }

    /// Decides one request and applies the decision to the head. A refusal is a decision too.
    ///
    /// Stamps increase strictly, even if the clock goes back.
    ///
    /// # Errors
    /// If the decision cannot be applied to the state that it was made on. That is a bug, and the node must stop.
    pub fn decide_at(
        &mut self,
        times: Times,
        meta: RequestMeta,
        command: Command,
    ) -> Result<(Decision, Result<CommandReply, Rejection>), ApplyError> {
        let stamp = times.log.max(Stamp(self.state.stamp().0 + 1));
        let (context, command) = meta.context_at(Times { log: stamp, ..times }).unwrap_command(command);
        let (read, command) = concurrent_edits::split_condition(&self.state, command);
        let presented = context.credential.as_ref().and_then(|hash| self.state.token(hash)).cloned();
        let token = authenticate(&self.state, &context, &command).ok().cloned();
        // The record of a refusal describes the command, so keep a copy. Cloning only increments the payloads' reference counts.
        let original = command.clone();
        let level = self.state.members().level();
        let decided = decide_as(&self.state, &context, token.as_ref(), command).and_then(|(mut events, reply)| {
            // The limit applies to the events as they are recorded.
            record_rejections(&mut events, level);
            check_size(events, reply)
        });
        let decided = decided.and_then(|decided| self.last_writes.check(read, &original, &decided.0).map(|()| decided));
        let (mut events, mut reply) = match decided.map_err(Rejection::sanitize) {
            Ok((events, reply)) => (events, Ok(reply)),
            Err(rejection) => (self.refusal_events(&context, &original, &rejection), Err(rejection)),
        };
        // Redact tokens on every path, including partial refusals and caller-supplied alert texts.
        events.iter_mut().for_each(Event::redact_tokens);
        if let Some(token) = &token {
            disclosure::consequences(&self.state, &context, token, &mut events);
        }
        events.extend(vault_actions::records(&self.state, &events));
        let used_token = token.as_deref().filter(|_| is_token_use(&original, reply.as_ref().err()));
        events.extend(used_token.and_then(identity::login::token_use_event));
        events.extend(guard::alerts::follow_up_events(&self.state, &context, token.as_deref(), &mut self.recent, &events));
        record_rejections(&mut events, level);
        adapt_reply(&mut reply, level);
        let actor = actor(&original, token.as_deref(), &events);
        let mut source = break_glass::tagged_source(&self.state, presented.as_deref(), meta.source);
        if events.iter().any(|event| role_ids::masked(event).is_some()) {
            source.insert(0, role_ids::FLAG);
        }
        let decision = Decision {
            stamp,
            actor,
            // The accessor is recorded even if the token has expired or is not valid from this address.
            accessor: login_accessor(&events).or_else(|| presented.map(|token| token.accessor)),
            policies: self.state.policies_changed(),
            request: meta.request,
            fingerprint: context.recorded_fingerprint(&self.state, token.is_some(), &events),
            source,
            events,
        };
        self.state.apply(&decision)?;
        self.last_writes.record(&decision.events, self.state.revision());
        Ok((decision, reply))
    }

    /// Builds the refusal event and the events that accompany it.
    fn refusal_events(&self, context: &Context, command: &Command, rejection: &Rejection) -> Vec<Event> {
        let mut events = vec![refusal(command, rejection)];
        if let Event::Refused { subject, .. } = &mut events[0]
            && let Command::Login(login) = command
            && let Some(machine) = identity::login::machine_of(&self.state, login)
        {
            *subject = machine.to_string();
        }
        if matches!(rejection, Rejection::AgainstRule { .. }) {
            events.extend(guard::inspection::inspection_reads(&self.state, command, rejection));
        }
        if let Command::Login(login) = command {
            events.extend(identity::login::failure_events(&self.state, context, login));
        }
        events.extend(identity::wrong_password_event(&self.state, context, rejection));
        events.extend(refused_notice_records(&self.state, context, command, rejection));
        events
    }
}

/// Gives the rejections in `events` their code and message, in a form that every member at this feature level can decode.
fn record_rejections(events: &mut [Event], level: u32) {
    for event in events.iter_mut().filter(|event| matches!(event, Event::Refused { .. })) {
        let masked = role_ids::masked(event);
        let Event::Refused { rejection, .. } = event else { continue };
        rejection.adapt_to_level(level);
        if !matches!(rejection, Rejection::Recorded(_)) {
            // Role ids are masked before the message is worded, so that masking need not find them in it.
            let message = match &masked {
                Some(Event::Refused { rejection: masked, .. }) => masked.to_string(),
                _ => rejection.to_string(),
            };
            *rejection = rejection.clone().into_recorded(message);
        }
    }
}

/// The reply may go to a member of the previous release.
fn adapt_reply(reply: &mut Result<CommandReply, Rejection>, level: u32) {
    match reply {
        Err(rejection) => rejection.adapt_to_level(level),
        Ok(CommandReply::Readable(items)) => {
            items.iter_mut().filter_map(|item| item.as_mut().err()).for_each(|rejection| rejection.adapt_to_level(level));
        }
        Ok(_) => {}
    }
}

/// The accessor of the token that a login in these events created.
fn login_accessor(events: &[Event]) -> Option<Accessor> {
    events.iter().filter(|event| event.is_login()).find_map(Event::new_token).map(|token| token.accessor)
}

/// The actor of the record: a store or webhook, the cluster itself, the principal that just logged in, or the owner of the token.
fn actor(command: &Command, token: Option<&Token>, events: &[Event]) -> Option<PrincipalName> {
    if let Command::System(system) = command
        && let Some(integration) = match &**system {
            SystemCommand::Area(AreaSystemCommand::Stores(system)) => system.actor(),
            SystemCommand::Rotation(system) => system.actor(),
            _ => None,
        }
    {
        return Some(integration);
    }
    match command {
        Command::FoundAtLevel { .. } | Command::System(_) => PrincipalName::parse(SYSTEM_PRINCIPAL).ok(),
        Command::Login(_) => events.iter().find_map(|event| match event {
            // An invitation was accepted.
            Event::Identity(IdentityEvent::UserPasswordSet { name, .. }) => Some(user_principal(name)),
            event => event.new_token().map(|token| token.principal.clone()),
        }),
        _ => token.map(|token| token.principal.clone()),
    }
}
