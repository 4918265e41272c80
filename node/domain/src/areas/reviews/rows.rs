//! What is stored about reviews and their decisions.

use crate::ids::{PolicyName, PrincipalName, Stamp};
use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A row of a snapshot. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReviewsRow {
    /// A review.
    Review(Arc<Review>),
    /// A decision, with the id of its review.
    Decision(u64, Arc<ReviewDecision>),
}

/// One access review.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    /// Reviews are numbered from 1.
    pub id: u64,
    /// When it was started.
    pub started: Stamp,
    /// Who started it.
    pub started_by: PrincipalName,
    /// `None` while it is open.
    pub completion: Option<Completion>,
}

/// How a review was finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Completion {
    /// When it was finished.
    pub finished: Stamp,
    /// Who finished it.
    pub finished_by: PrincipalName,
    /// The number of its audit record.
    pub record: u64,
    /// How many people and machines were kept.
    pub kept: u64,
    /// How many were removed.
    pub removed: u64,
}

words! {
    /// What is reviewed. An entity with several kinds of logins has the first of them.
    SubjectKind, "the kind of a subject" {
        /// A user, or someone who logs in through an identity provider.
        Person "person",
        /// A machine identity.
        Machine "machine",
        /// A name that has tokens which come from no login of its own.
        Token "token",
    }
}

/// A person, machine or token holder, with their access.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReviewSubject {
    /// The login under which the review lists them.
    pub name: PrincipalName,
    /// What they are.
    pub kind: SubjectKind,
    /// Empty unless they log in through an identity provider.
    pub display_name: String,
    /// All logins of their entity, including `name`.
    pub logins: BTreeSet<PrincipalName>,
    /// The policies of their next logins and of their valid tokens, including those from roles and groups.
    pub policies: BTreeSet<PolicyName>,
    /// Their last login or request, if one is known.
    pub last_used: Option<Stamp>,
}

words! {
    /// What a reviewer decides.
    ReviewOutcome, "the decision" {
        /// The access is still needed.
        Keep "keep",
        /// The access is revoked.
        Remove "remove",
    }
}

/// A reviewer's decision about one subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReviewDecision {
    /// The subject, with the access that they had then.
    pub subject: ReviewSubject,
    /// What was decided.
    pub outcome: ReviewOutcome,
    /// The reviewer's reason. It may be empty.
    pub reason: String,
    /// Who decided.
    pub reviewer: PrincipalName,
    /// The subject created the reviewer's login, and nobody has confirmed that they are two people.
    pub has_invited_reviewer: bool,
    /// When it was decided.
    pub decided: Stamp,
    /// The number of its audit record.
    pub record: u64,
}
