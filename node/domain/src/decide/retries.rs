//! Idempotent retries: replies to a request whose id was seen before.
//!
//! An applied change stores a *receipt*: its result, keyed by request id. A change that is rejected or has nothing to do stores a
//! *final answer*, so that a retry cannot apply it later. That is keyed by request id, content and token together, so the id
//! stays usable with corrected content or after a new login.

use super::{CommandReply, Context, DecideResult, RequestContext, areas, decide_new, describe_briefly};
use crate::batch::leaves_receipt;
use crate::command::Command;
use crate::event::Event;
use crate::identity::IdentityCommand;
use crate::ids::{Revision, Stamp};
use crate::keys::KeysReply;
use crate::operation::Operation;
use crate::rejection::{Rejection, RejectionKind};
use crate::state::{FinalAnswer, Receipt, State};

/// Whether a rejection is final. After the others, clients may send the same request again.
fn is_final(rejection: &Rejection) -> bool {
    match rejection.kind() {
        RejectionKind::Denied
        | RejectionKind::Violation
        | RejectionKind::Invalid
        | RejectionKind::NotFound
        | RejectionKind::NotReadable
        | RejectionKind::Conflict
        | RejectionKind::Exists
        | RejectionKind::Limit
        | RejectionKind::AgainstRule
        | RejectionKind::ApprovalRequired
        | RejectionKind::UnwrappedBefore => true,
        RejectionKind::Unauthenticated
        | RejectionKind::NotLoggedIn
        | RejectionKind::Throttled
        | RejectionKind::Sealed
        | RejectionKind::Fault
        | RejectionKind::RulesMoved
        | RejectionKind::RequestReused
        | RejectionKind::Unavailable => false,
    }
}

/// Never 0.
fn short_hash(parts: &[&[u8]]) -> u64 {
    let hash = parts.iter().fold(&mut blake3::Hasher::new(), |hasher, part| hasher.update(part)).finalize();
    u64::from_be_bytes(std::array::from_fn(|index| hash.as_bytes()[index])) | 1
}

impl Context {
    /// The fingerprint in a receipt. It includes the token, so that another token of the same principal cannot test a guess of the value.
    fn receipt_fingerprint(&self) -> u64 {
        match self.credential {
            Some(credential) if self.fingerprint != 0 => short_hash(&[&self.fingerprint.to_be_bytes(), &credential]),
            _ => self.fingerprint,
        }
    }

    /// The key of this request's final answer. Reads have none.
    pub(crate) fn answer_key(&self) -> Option<u64> {
        let credential = self.credential?;
        match (self.attempt.request_hash, self.fingerprint) {
            (Some(0), _) | (None, 0) => None,
            (Some(request), _) => Some(short_hash(&[&request.to_be_bytes(), &credential])),
            (None, message) => Some(short_hash(&[&self.request, &message.to_be_bytes(), &credential])),
        }
    }

    /// The stored final answer to this request, if any. Reads have no fingerprint and are always decided again, even as part of a
    /// change.
    pub(super) fn final_answer<'a>(&self, state: &'a State) -> Option<&'a FinalAnswer> {
        let key = self.answer_key().filter(|_| self.fingerprint != 0)?;
        state.final_answers.find(key, self.stamp)
    }

    /// The [`fingerprint`](crate::Decision::fingerprint) of a decision. Only the leader chooses what is final, so that nodes of two
    /// releases cannot disagree about it.
    pub(crate) fn recorded_fingerprint(&self, state: &State, is_authenticated: bool, events: &[Event]) -> u64 {
        if leaves_receipt(events) {
            return self.receipt_fingerprint();
        }
        let is_remembered = || match events.first() {
            // A refused read can be the answer to a change that it is part of.
            Some(Event::Refused { operation, rejection, .. }) => {
                (operation.may_change_state() || self.attempt.request_hash.is_some())
                    && is_final(rejection)
                    && !self.attempt.is_retried_after(rejection)
            }
            _ => events.iter().any(|event| event.operation().may_change_state() && !event.is_accompanying()),
        };
        let key = self.answer_key().filter(|_| is_authenticated && is_remembered());
        key.filter(|_| state.receipts.find(&self.request).is_none()).unwrap_or(0)
    }
}

impl RequestContext<'_> {
    /// Rejects a retry if the caller may no longer see the changed object, because the reply shows its current state.
    fn check_still_visible(&self, command: &Command, operation: Operation, subject: &str) -> Result<(), Rejection> {
        if let Some(capability) = operation.capability().filter(|_| operation.returns_current_state()) {
            self.permit_system(capability, subject)?;
        }
        match command {
            Command::Identity(command) => match &**command {
                IdentityCommand::RenewToken { accessor: Some(accessor), .. }
                | IdentityCommand::ExtendToken { accessor: Some(accessor), .. } => self.find_token(*accessor).map(drop),
                _ => Ok(()),
            },
            Command::Guard(command) => command.changed_promotion().map_or(Ok(()), |id| self.promotion(id).map(drop)),
            Command::Rotation(command) => self.check_rotation_visible(command),
            Command::Area(command) => areas::permit_retry(self, command),
            // The caller may no longer see this promotion.
            Command::Malformed { operation: Operation::PromotionApply, rejection, .. } => Err(rejection.clone()),
            // The receiving node denied the permission, or did not check it because of a rate limit.
            Command::Malformed { rejection, .. }
                if matches!(rejection.kind(), RejectionKind::Denied | RejectionKind::Violation | RejectionKind::Throttled) =>
            {
                Err(rejection.clone())
            }
            _ => Ok(()),
        }
    }

    pub(super) fn replay_receipt(&self, receipt: &Receipt, command: &Command) -> DecideResult {
        // A read has no fingerprint, and never matches. The oldest stored receipts do not include the token.
        let fingerprint = self.context.fingerprint;
        let same = fingerprint != 0
            && [fingerprint, self.context.receipt_fingerprint()].contains(&receipt.fingerprint)
            && receipt.actor == self.token.principal;
        if !same {
            return Err(Rejection::RequestReused(receipt.index));
        }
        self.replay(receipt.index, &Vec::from(receipt.versions.clone()), command)
    }

    /// Replies to a retry of a request that changed nothing the first time. A rejection is repeated. A success is decided again,
    /// because its reply is not stored, but any change that it would now make is discarded.
    pub(super) fn replay_final(&self, first: &FinalAnswer, command: Command) -> DecideResult {
        if let Some(refusal) = &first.refusal {
            return Err(refusal.unrecorded().clone());
        }
        let (events, reply) = decide_new(self, command.clone())?;
        if leaves_receipt(&events) { self.replay(first.index, &[], &command) } else { Ok((events, reply)) }
    }

    fn replay(&self, first: Revision, versions: &[(u64, Option<Stamp>)], command: &Command) -> DecideResult {
        let (operation, environment, subject) = describe_briefly(command);
        self.check_still_visible(command, operation, &subject)?;
        let reply = match (command, versions) {
            (
                Command::Transact { .. }
                | Command::TransactMany { .. }
                | Command::Conditional { .. }
                | Command::Delete { .. }
                | Command::Undelete { .. }
                | Command::Destroy { .. }
                | Command::Move { .. }
                | Command::PutPolicy { .. }
                | Command::PutRole { .. },
                versions,
            ) => CommandReply::Versions(versions.iter().map(|(version, _)| *version).collect()),
            (Command::Guard(command), versions) if command.returns_versions() => {
                CommandReply::Versions(versions.iter().map(|(version, _)| *version).collect())
            }
            (Command::Keys(_), [(version, _)]) => {
                let version = u32::try_from(*version).unwrap_or(u32::MAX);
                CommandReply::Keys(Box::new(KeysReply::Version(version)))
            }
            (_, [(version, expires)]) => CommandReply::Written { version: *version, expires: *expires },
            _ => CommandReply::Done,
        };
        Ok((vec![Event::AnsweredAgain { operation, first, environment, subject }], reply))
    }
}
