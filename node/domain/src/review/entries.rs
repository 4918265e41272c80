//! The entries of a recorded review: its decisions, and everyone who still needs one. Listing and finishing both use them.

use super::subjects::SortedNames;
use crate::areas::offboarding::Leaver;
use crate::areas::reviews::{REVIEW_DECISION_AGE_MS, Review, ReviewDecision, ReviewOutcome, ReviewSubject};
use crate::ids::{PrincipalName, Stamp};
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::iter::Peekable;

words! {
    /// How far the review of one subject is.
    EntryState, "state" {
        /// It needs a decision.
        Pending "pending",
        /// It was kept, and has gained no access since.
        Kept "kept",
        /// It was removed, but one of its credentials still works.
        Removing "removing",
        /// It was removed, and none of its credentials works.
        Removed "removed",
    }
}

/// One line of a review.
#[derive(Clone, Debug)]
pub struct ReviewEntry<'a> {
    /// The subject as it is now if it is pending, and otherwise as it was when it was decided.
    pub subject: ReviewSubject,
    /// How far its review is.
    pub state: EntryState,
    /// `None` if it is pending.
    pub decision: Option<&'a ReviewDecision>,
    /// Why an earlier decision no longer applies, or what is left to do.
    pub note: String,
}

/// The number of a review's entries in each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct ReviewProgress {
    pub pending: u64,
    pub kept: u64,
    pub removing: u64,
    pub removed: u64,
}

impl State {
    /// The entries whose names come after `after`, in order. The work is proportional to the entries that are taken.
    pub fn review_entries<'a>(
        &'a self,
        review: &'a Review,
        after: Option<&'a PrincipalName>,
        now: Stamp,
    ) -> impl Iterator<Item = ReviewEntry<'a>> {
        let mut indexes = if review.completion.is_none() { self.subject_indexes(after) } else { Vec::new() };
        indexes
            .push(Box::new(self.areas.reviews.decisions_after(review.id, after).map(|decision| decision.subject.name.clone())));
        merge(indexes).filter_map(move |name| self.review_entry(review, &name, now))
    }

    /// The entry that has this name.
    #[must_use]
    pub fn review_entry(&self, review: &Review, name: &PrincipalName, now: Stamp) -> Option<ReviewEntry<'_>> {
        let decision = self.areas.reviews.decision(review.id, name);
        let is_open = review.completion.is_none();
        if let Some(subject) = is_open.then(|| self.review_subject(name, now)).flatten() {
            if subject.name != *name {
                return None;
            }
            let note = decision.map_or(Some(""), |decision| self.why_outdated(decision, &subject, now));
            if let Some(note) = note {
                return Some(ReviewEntry { subject, state: EntryState::Pending, decision: None, note: note.to_owned() });
            }
        }
        let decision = decision?;
        let (state, note) = match decision.outcome {
            ReviewOutcome::Keep => (EntryState::Kept, String::new()),
            ReviewOutcome::Remove if is_open && !self.has_lost_access(decision, now) => {
                (EntryState::Removing, format!("a credential still works: run `holdfast offboard {name}`"))
            }
            ReviewOutcome::Remove => (EntryState::Removed, String::new()),
        };
        Some(ReviewEntry { subject: decision.subject.clone(), state, decision: Some(decision), note })
    }

    /// The entries of the direct and indirect members of these groups, in order.
    ///
    /// # Errors
    /// If a group does not exist, or has no member in the review.
    pub fn review_entries_of_groups(
        &self,
        review: &Review,
        groups: &[String],
        now: Stamp,
    ) -> Result<Vec<ReviewEntry<'_>>, Rejection> {
        let mut entries = BTreeMap::new();
        for name in groups {
            let group = self.find_group(name).ok_or_else(|| Rejection::missing(ObjectKind::Group, name))?;
            let logins = self.group_logins(group);
            let mut members = logins.iter().filter_map(|login| self.review_entry(review, login, now)).peekable();
            if members.peek().is_none() {
                return Err(Rejection::invalid(format!("no member of the group {name} has access, so there is nobody to keep")));
            }
            entries.extend(members.map(|entry| (entry.subject.name.clone(), entry)));
        }
        Ok(entries.into_values().collect())
    }

    /// Whether the newest review has a decision under this name.
    #[must_use]
    pub fn was_reviewed(&self, name: &PrincipalName) -> bool {
        let reviews = &self.areas.reviews;
        reviews.all().next_back().is_some_and(|review| reviews.decision(review.id, name).is_some())
    }

    /// Counts a review's entries. For an open review, it looks at all people and machines.
    #[must_use]
    pub fn review_progress(&self, review: &Review, now: Stamp) -> ReviewProgress {
        let mut progress = ReviewProgress::default();
        if let Some(completion) = &review.completion {
            return ReviewProgress { kept: completion.kept, removed: completion.removed, ..progress };
        }
        for entry in self.review_entries(review, None, now) {
            match entry.state {
                EntryState::Pending => progress.pending += 1,
                EntryState::Kept => progress.kept += 1,
                EntryState::Removing => progress.removing += 1,
                EntryState::Removed => progress.removed += 1,
            }
        }
        progress
    }

    /// Why a decision does not cover the access that its subject has now.
    fn why_outdated(&self, decision: &ReviewDecision, current: &ReviewSubject, now: Stamp) -> Option<&'static str> {
        let is_new = |login: &PrincipalName| {
            let reassigned = self.areas.people.profile(login).and_then(|profile| profile.reassigned);
            !decision.subject.logins.contains(login) || self.login_exists_since(login).max(reassigned) > Some(decision.decided)
        };
        if decision.outcome == ReviewOutcome::Remove {
            Some("was removed, and has access again")
        } else if current.logins.iter().any(is_new) {
            Some("was kept, and has a new login since")
        } else if !current.policies.is_subset(&decision.subject.policies) {
            Some("was kept, and has gained a policy since")
        } else {
            (decision.decided.plus_ms(REVIEW_DECISION_AGE_MS) <= now).then_some("was kept more than 90 days ago")
        }
    }

    /// Searching for credentials looks at all tokens and people, so a recorded result of that search is used if there is one.
    fn has_lost_access(&self, decision: &ReviewDecision, now: Stamp) -> bool {
        let subject = &decision.subject;
        self.access_ended(&subject.name).is_some_and(|ended| ended >= decision.decided)
            || !self.has_usable_credential(&Leaver { principals: subject.logins.clone(), entity: None }, now)
    }
}

/// Merges sorted lists, without duplicates.
fn merge(lists: Vec<SortedNames<'_>>) -> impl Iterator<Item = PrincipalName> {
    let mut lists: Vec<_> = lists.into_iter().map(Iterator::peekable).collect();
    std::iter::from_fn(move || {
        let next = lists.iter_mut().filter_map(Peekable::peek).min()?.clone();
        for list in &mut lists {
            list.next_if_eq(&next);
        }
        Some(next)
    })
}
