//! Commands that a node rebuilds and submits again under one request id, and which refusals are final.

use super::{Caller, Committed, RequestScope, ServiceContext};
use node_core::status::Refused;
use node_domain::command::Attempt;
use node_domain::operation::FINAL_ANSWERS_LEVEL;
use node_domain::{Command, Rejection, State};
use std::mem::discriminant;
use storage::injected_bugs;

/// How many times a change is tried that rests on this node's view, when the leader has a newer one.
pub const ATTEMPTS_MAX: usize = 5;

impl Caller {
    /// The same caller. If `will_retry`, this node submits another command after a conflict, so the leader must not make the conflict final.
    #[must_use]
    pub fn retrying_conflicts(&self, will_retry: bool) -> Caller {
        let retries_conflict = will_retry || self.attempt.retries_conflict;
        Caller { attempt: Attempt { retries_conflict, ..self.attempt }, ..self.clone() }
    }

    /// Adds what the leader must know about this attempt, if all members can decode it.
    pub(super) fn with_attempt(&self, state: &State, command: Command) -> Command {
        let attempt = if injected_bugs::is_active("refusal-forgotten") { Attempt::UNTRACKED } else { self.attempt };
        if attempt == Attempt::default() || self.meta.credential.is_none() || state.members().level() < FINAL_ANSWERS_LEVEL {
            return command;
        }
        Command::Attempt { attempt, command: Box::new(command) }
    }

    /// Whether a copy of the command, which was lost on its way to the leader, may have been applied or may still be.
    pub(super) fn has_unknown_outcome(&self, state: &State, rejection: &Rejection) -> bool {
        // The lost copy is just as outdated, and the node builds another command.
        let is_outdated = matches!(rejection, Rejection::RulesMoved { .. }) || self.attempt.is_retried_after(rejection);
        let is_change = self.meta.fingerprint != 0 && self.meta.credential.is_some() && self.operation.may_change_state();
        is_change && !is_outdated && self.final_record(state, rejection).is_none()
    }

    /// The record that made this refusal final.
    fn final_record(&self, state: &State, rejection: &Rejection) -> Option<u64> {
        let answer = state.final_answer(&self.meta, self.attempt)?;
        // The node may have reworded it.
        (discriminant(answer.refusal.as_ref()?) == discriminant(rejection)).then_some(answer.index.0)
    }
}

impl ServiceContext {
    /// A refusal as its caller gets it: it says if it is final.
    pub fn refusal(&self, caller: &Caller, rejection: Rejection) -> Refused {
        let record = caller.final_record(&self.view().state, &rejection);
        let Some((record, arrival)) = record.zip(caller.revision_at_arrival) else { return rejection.into() };
        let request = uuid::Uuid::from_bytes(caller.meta.request);
        Refused::Final { rejection: Box::new(rejection), request, is_replay: record <= arrival }
    }

    /// As `submit`, for a command with values that were checked against rules. It is built again if the rules have changed.
    pub async fn submit_checked<F: Future<Output = Result<Command, Rejection>> + Send>(
        &self,
        caller: &Caller,
        request: &(dyn RequestScope + Sync),
        build: impl Fn() -> F + Send + Sync,
    ) -> Result<Committed, Refused> {
        self.submit_rebuilding(caller, request, false, build).await
    }

    /// As `submit_checked`. With `after_conflict`, the command is also built again if this node's view of a version was outdated.
    pub async fn submit_rebuilding<F: Future<Output = Result<Command, Rejection>> + Send>(
        &self,
        caller: &Caller,
        request: &(dyn RequestScope + Sync),
        after_conflict: bool,
        build: impl Fn() -> F + Send + Sync,
    ) -> Result<Committed, Refused> {
        let retrying = after_conflict.then(|| caller.retrying_conflicts(true));
        for _ in 1..ATTEMPTS_MAX {
            let command = build().await;
            match self.try_submit(retrying.as_ref().unwrap_or(caller), request, command).await? {
                Err(Rejection::RulesMoved { .. }) => {}
                Err(Rejection::Conflict { .. }) if after_conflict => {}
                decided => return decided.map_err(|rejection| self.refusal(caller, rejection)),
            }
        }
        let command = build().await;
        self.submit(caller, request, command).await
    }
}
