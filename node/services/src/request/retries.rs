//! Rebuilds and resubmits commands under one request id, and recognizes final refusals: those that the leader has stored, and
//! repeats for any retry of the request.

use super::{Caller, Committed, RequestScope, ServiceContext};
use node_core::status::Refused;
use node_domain::command::Attempt;
use node_domain::{Command, Rejection, RejectionKind, State};
use storage::injected_bugs;

/// Maximum attempts for a command that is built from this node's view, which may be older than the leader's.
pub const ATTEMPTS_MAX: usize = 5;

impl Caller {
    /// Returns a copy of the caller. With `will_retry`, this node resubmits after a conflict, so the leader must not store the
    /// conflict as the request's final result.
    #[must_use]
    pub fn retrying_conflicts(&self, will_retry: bool) -> Caller {
        let retries_conflict = will_retry || self.attempt.retries_conflict;
        Caller { attempt: Attempt { retries_conflict, ..self.attempt }, ..self.clone() }
    }

    /// Wraps the command with this attempt's retry information.
    pub(super) fn with_attempt(&self, command: Command) -> Command {
        let attempt = if injected_bugs::is_active("refusal-forgotten") { Attempt::UNTRACKED } else { self.attempt };
        if attempt == Attempt::default() || self.meta.credential.is_none() {
            return command;
        }
        Command::Attempt { attempt, command: Box::new(command) }
    }

    /// Whether a copy of the command, which was lost on its way to the leader, may have been applied or may still be.
    pub(super) fn has_unknown_outcome(&self, state: &State, rejection: &Rejection) -> bool {
        // If the command was stale, so is its lost copy, which therefore cannot apply. The node rebuilds the command.
        let is_outdated = matches!(rejection, Rejection::RulesMoved { .. }) || self.attempt.is_retried_after(rejection);
        let is_change = self.meta.fingerprint != 0 && self.meta.credential.is_some() && self.operation.may_change_state();
        is_change && !is_outdated && self.final_record(state, rejection).is_none()
    }

    /// The record that made this refusal final.
    fn final_record(&self, state: &State, rejection: &Rejection) -> Option<u64> {
        let answer = state.final_answer(&self.meta, self.attempt)?;
        // Compare only the kind, because this node may have explained the rejection.
        (answer.refusal.as_ref()?.kind() == rejection.kind()).then_some(answer.index.0)
    }
}

impl ServiceContext {
    /// Converts a rejection into the caller's error, which names the caller if it is a denial, and marks it as final if it is.
    pub fn refusal(&self, caller: &Caller, rejection: Rejection) -> Refused {
        let view = self.view();
        let record = caller.final_record(&view.state, &rejection);
        let rejection = view.state.label_denial(rejection);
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
                Err(rejection) if rejection.kind() == RejectionKind::Conflict && after_conflict => {}
                decided => return decided.map_err(|rejection| self.refusal(caller, rejection)),
            }
        }
        let command = build().await;
        self.submit(caller, request, command).await
    }
}
