//! Several moves or copies in one decision, and the simulation that precedes them.

use super::areas::protection::ReadBudget;
use super::checks::decide_step;
use super::{CommandReply, Context, DecideResult, RequestContext, authenticate, check_size, decide};
use crate::command::Command;
use crate::ids::Stamp;
use crate::limits;
use crate::record::Digest;
use crate::rejection::Rejection;
use crate::state::State;

impl RequestContext<'_> {
    /// Decides a batch of moves and copies. Each command sees the result of the previous ones, and produces the same records as
    /// it would alone.
    pub(super) fn transfer(&self, commands: Vec<Command>) -> DecideResult {
        if commands.is_empty() || commands.len() > limits::TRANSFER_BATCH_MAX {
            return Err(Rejection::invalid(format!("a batch must move or copy 1 to {} secrets", limits::TRANSFER_BATCH_MAX)));
        }
        let mut state = self.state.clone();
        let mut context = self.context.clone();
        let mut events = Vec::new();
        state.digest = Digest::disabled();
        for command in commands {
            if !matches!(command, Command::Copy { .. } | Command::Move { .. }) {
                return Err(Rejection::invalid("a batch can only move or copy secrets"));
            }
            let (decided, _) = decide_step(&RequestContext { state: &state, context: &context, token: self.token }, command)?;
            state.fold_events(&decided, context.stamp, &self.token.principal)?;
            context.stamp = Stamp(context.stamp.0 + decided.len() as u64);
            events.extend(decided);
        }
        Ok((events, CommandReply::Done))
    }
}

impl State {
    /// The state after a caller's command, without a digest. Reads count against their limits, but trip no canary: the refusal of the
    /// next simulated command would reveal it.
    ///
    /// # Errors
    /// The refusal that the leader would give.
    pub fn simulate(&self, context: &Context, command: Command) -> Result<State, Rejection> {
        let context = Context { stamp: context.stamp.max(Stamp(self.stamp().0 + 1)), ..context.clone() };
        let token = authenticate(self, &context, &command)?;
        let (mut events, _) = decide(self, &context, command).and_then(|(events, reply)| check_size(events, reply))?;
        let mut budget = ReadBudget::new(self, token, context.stamp);
        events.iter().try_for_each(|event| budget.charge(event))?;
        events.extend(budget.records());
        let mut after = self.clone();
        after.digest = Digest::disabled();
        after.fold_events(&events, context.stamp, &token.principal)?;
        Ok(after)
    }
}
