//! The state of the area.

use super::{Completion, Review, ReviewDecision, ReviewsCommand, ReviewsEvent, ReviewsRow};
use crate::areas::Area;
use crate::areas::credentials::NoRequest;
use crate::ids::{EnvironmentName, PrincipalName};
use crate::record::{Digest, RecordContext, Table};
use crate::rejection::{ObjectKind, Rejection};
use crate::schemas;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

/// Reviews and their decisions. Invariant: only the newest review can be open.
#[derive(Clone, Debug, Default)]
pub struct Reviews {
    reviews: Table<ReviewRows>,
    decisions: Table<DecisionRows>,
}

/// The id of a review, and the name of a subject.
type DecisionKey = (u64, String);

schemas! {
    kind = Reviews::ROWS;
    ReviewRows = |_: &u64, review: &Arc<Review>| ReviewsRow::Review(review.clone());
    DecisionRows = |key: &DecisionKey, decision: &Arc<ReviewDecision>| ReviewsRow::Decision(key.0, decision.clone());
}

impl Reviews {
    /// All reviews, the oldest first.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = &Review> {
        self.reviews.values().map(|review| &**review)
    }

    /// The review with this id, or the newest for 0.
    ///
    /// # Errors
    /// If there is none.
    pub fn find(&self, id: u64) -> Result<&Review, Rejection> {
        if id == 0 {
            let none = || Rejection::invalid("no access review has been started: run `holdfast policy review --start`");
            return self.all().next_back().ok_or_else(none);
        }
        self.reviews.get(&id).map(|review| &**review).ok_or_else(|| Rejection::missing(ObjectKind::AccessReview, id))
    }

    pub(crate) fn decision(&self, id: u64, name: &PrincipalName) -> Option<&ReviewDecision> {
        self.decisions.get(&(id, name.to_string())).map(|decision| &**decision)
    }

    /// The decisions of a review whose names come after `after`.
    pub(crate) fn decisions_after<'a>(
        &'a self,
        id: u64,
        after: Option<&PrincipalName>,
    ) -> impl Iterator<Item = &'a ReviewDecision> + use<'a> {
        let start = (id, after.map(ToString::to_string).unwrap_or_default());
        let rows = self.decisions.range::<_, DecisionKey>((Excluded(start), Unbounded));
        rows.take_while(move |(key, _)| key.0 == id).map(|(_, decision)| &**decision)
    }

    /// The number of decisions in all reviews.
    pub(crate) fn decision_count(&self) -> usize {
        self.decisions.len()
    }

    fn remove(&mut self, id: u64, digest: &mut Digest) {
        let keys: Vec<DecisionKey> =
            self.decisions_after(id, None).map(|decision| (id, decision.subject.name.to_string())).collect();
        for key in &keys {
            self.decisions.remove(key, digest);
        }
        self.reviews.remove(&id, digest);
    }
}

impl Area for Reviews {
    type Command = ReviewsCommand;
    type SystemCommand = NoRequest;
    type Event = ReviewsEvent;
    type Row = ReviewsRow;

    const ROWS: u8 = 239;

    fn fold(&mut self, event: &ReviewsEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        let actor = ctx.actor.ok_or("it has no actor")?.clone();
        match event {
            ReviewsEvent::Started { id, dropped } => {
                for old in dropped {
                    self.remove(*old, digest);
                }
                self.reviews.add(
                    *id,
                    Arc::new(Review { id: *id, started: ctx.stamp, started_by: actor, completion: None }),
                    digest,
                )
            }
            ReviewsEvent::Decided { id, subject, outcome, reason, has_invited_reviewer } => {
                // Logins that were linked during the review may each have a decision.
                for login in &subject.logins {
                    self.decisions.remove(&(*id, login.to_string()), digest);
                }
                let decision = ReviewDecision {
                    subject: (**subject).clone(),
                    outcome: *outcome,
                    reason: reason.clone(),
                    reviewer: actor,
                    has_invited_reviewer: *has_invited_reviewer,
                    decided: ctx.stamp,
                    record: ctx.seq.0,
                };
                self.decisions.add((*id, subject.name.to_string()), Arc::new(decision), digest)
            }
            ReviewsEvent::Finished { id, kept, removed } => {
                let completion =
                    Completion { finished: ctx.stamp, finished_by: actor, record: ctx.seq.0, kept: *kept, removed: *removed };
                self.reviews.change(id, digest, |review: &mut Review| review.completion = Some(completion))
            }
        }
    }

    fn rows(&self) -> impl Iterator<Item = ReviewsRow> + '_ {
        let decisions = self.decisions.iter().map(|(key, decision)| ReviewsRow::Decision(key.0, decision.clone()));
        self.reviews.values().cloned().map(ReviewsRow::Review).chain(decisions)
    }

    fn load_row(&mut self, row: ReviewsRow) {
        match row {
            ReviewsRow::Review(review) => self.reviews.load(review.id, review),
            ReviewsRow::Decision(id, decision) => self.decisions.load((id, decision.subject.name.to_string()), decision),
        }
    }

    fn new_names<'a>(&self, _event: &'a ReviewsEvent) -> Vec<&'a str> {
        Vec::new()
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
