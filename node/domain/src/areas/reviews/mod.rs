//! Recorded access reviews: who was kept or removed, by whom, and with which access.
//!
//! Only decisions are stored. Who still needs one is derived from the current state in [`crate::review`], so that people who get
//! access during a review are part of it.

mod command;
mod rows;
mod state;

pub use command::{ReviewsCommand, ReviewsEvent};
pub use rows::{Completion, Review, ReviewDecision, ReviewOutcome, ReviewSubject, ReviewsRow, SubjectKind};
pub use state::Reviews;

/// The system path by which policies and records refer to access reviews.
pub const PATH: &str = "access-reviews";
/// How long a decision to keep is valid in an open review, so that an abandoned review cannot be finished on old evidence.
pub const REVIEW_DECISION_AGE_MS: u64 = 90 * 24 * 60 * 60 * 1000;
/// Most names in one request.
pub const REVIEW_NAMES_MAX: usize = 500;
/// Most removals in one request. Each looks at all tokens.
pub const REVIEW_REMOVALS_MAX: usize = 100;
/// Most reviews that the state keeps: ten years of quarterly ones. The audit log has the decisions of older ones.
pub const REVIEWS_MAX: usize = 40;
/// Starting a review drops the oldest ones until they have at most this many decisions.
pub const RETAINED_DECISIONS_MAX: usize = 200_000;
/// Most decisions of all reviews, including the open one.
pub const REVIEW_DECISIONS_MAX: usize = 600_000;
