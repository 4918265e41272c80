//! Stores the outcomes of recent write requests that were refused or changed nothing, so that a delayed retry is never applied.
//!
//! They are separate from the receipts of applied changes, so that a flood of refusals cannot evict those.

use super::State;
use crate::batch::Decision;
use crate::event::Event;
use crate::ids::{Revision, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::stored::levels;
use imbl::{OrdMap, Vector};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The answer to a request that changed nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalAnswer {
    /// Keyed hash of the request id, the message and the token.
    pub key: u64,
    /// Its last record.
    pub index: Revision,
    /// When it was decided.
    pub stamp: Stamp,
    /// `None` if the request succeeded.
    pub refusal: Option<Rejection>,
}

impl FinalAnswer {
    fn is_expired(&self, now: Stamp) -> bool {
        now.0.saturating_sub(self.stamp.0) > limits::RECEIPT_AGE_US_MAX
    }

    fn text_bytes(&self) -> usize {
        self.refusal.as_ref().map_or(0, Rejection::size_hint)
    }
}

/// The newest final answers, bounded by number, size and age.
#[derive(Clone, Debug, Default)]
pub(crate) struct FinalAnswers {
    oldest_first: Vector<Arc<FinalAnswer>>,
    by_key: OrdMap<u64, Arc<FinalAnswer>>,
    text_bytes: usize,
}

impl FinalAnswers {
    pub(crate) fn find(&self, key: u64, now: Stamp) -> Option<&FinalAnswer> {
        self.by_key.get(&key).map(|answer| &**answer).filter(|answer| !answer.is_expired(now))
    }

    /// The first answer to a request stays: a replay neither replaces nor extends it.
    pub(crate) fn remember(&mut self, answer: FinalAnswer) {
        let now = answer.stamp;
        self.evict(now);
        if self.by_key.contains_key(&answer.key) {
            return;
        }
        let answer = Arc::new(answer);
        self.text_bytes += answer.text_bytes();
        self.by_key.insert(answer.key, answer.clone());
        self.oldest_first.push_back(answer);
        self.evict(now);
    }

    fn evict(&mut self, now: Stamp) {
        while self.oldest_first.len() > limits::RECEIPTS_MAX
            || self.text_bytes > limits::FINAL_ANSWERS_BYTES_MAX
            || self.oldest_first.front().is_some_and(|oldest| oldest.is_expired(now))
        {
            let Some(oldest) = self.oldest_first.pop_front() else { break };
            self.text_bytes -= oldest.text_bytes();
            self.by_key.remove(&oldest.key);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &FinalAnswer> {
        self.oldest_first.iter().map(|answer| &**answer)
    }
}

impl State {
    /// For a decision that was just applied and leaves no receipt.
    pub(super) fn remember_final_answer(&mut self, decision: &Decision) {
        if decision.fingerprint == 0 || !levels::remembers_final_answers(self.members.level()) {
            return;
        }
        let refusal = match decision.events.first() {
            Some(Event::Refused { rejection, .. }) => Some(rejection.clone()),
            _ => None,
        };
        self.final_answers.remember(FinalAnswer { key: decision.fingerprint, index: self.revision, stamp: self.stamp, refusal });
    }
}
