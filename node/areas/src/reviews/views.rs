//! Converts reviews and their entries to the API's messages.

use node_domain::State;
use node_domain::areas::reviews::Review;
use node_domain::ids::Stamp;
use node_domain::review::{ReviewEntry, ReviewProgress};
use node_services::api::people;
use proto::v1;

/// For an open review, it looks at all people and machines.
pub(super) fn review_to_proto(state: &State, review: &Review) -> v1::Review {
    let ReviewProgress { pending, kept, removing, removed } = state.review_progress(review, state.stamp());
    let completion = review.completion.as_ref();
    let started_by = review.started_by.to_string();
    let finished_by = completion.map(|completion| completion.finished_by.to_string()).unwrap_or_default();
    v1::Review {
        id: review.id,
        started_at_ms: review.started.as_ms(),
        finished_at_ms: completion.map_or(0, |completion| completion.finished.as_ms()),
        record: completion.map_or(0, |completion| completion.record),
        display_names: people::display_names(state, [&started_by, &finished_by]),
        started_by,
        finished_by,
        pending,
        kept,
        removing,
        removed,
    }
}

pub(super) fn entry_to_proto(state: &State, entry: ReviewEntry<'_>) -> v1::ReviewEntry {
    let subject = entry.subject;
    let undecided = v1::ReviewEntry {
        name: subject.name.to_string(),
        kind: subject.kind.word().to_owned(),
        display_name: subject.display_name,
        logins: subject.logins.iter().map(ToString::to_string).collect(),
        policies: subject.policies.iter().map(ToString::to_string).collect(),
        last_used_at_ms: subject.last_used.map_or(0, Stamp::as_ms),
        state: entry.state.word().to_owned(),
        note: entry.note,
        ..Default::default()
    };
    let Some(decision) = entry.decision else { return undecided };
    v1::ReviewEntry {
        reviewer: decision.reviewer.to_string(),
        reviewer_display_name: people::display_name(state, decision.reviewer.as_str()),
        invited_reviewer: decision.has_invited_reviewer,
        reason: decision.reason.clone(),
        decided_at_ms: decision.decided.as_ms(),
        record: decision.record,
        ..undecided
    }
}
