//! The bytes of the area's events and rows.

use super::*;
use crate::golden::{assert_golden, hex};
use node_domain::Event;
use node_domain::areas::reviews::{
    Completion, Review, ReviewDecision, ReviewOutcome, ReviewSubject, ReviewsEvent, ReviewsRow, SubjectKind,
};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

#[test]
fn the_bytes_of_events_and_rows_of_reviews_never_change() {
    let subject = ReviewSubject {
        name: principal("ana"),
        kind: SubjectKind::Machine,
        display_name: "Ana".into(),
        logins: [principal("ana")].into(),
        policies: [policy("db")].into(),
        last_used: Some(Stamp(2)),
    };
    let outcome = ReviewOutcome::Remove;
    let decided = ReviewsEvent::Decided {
        id: 1,
        subject: Box::new(subject.clone()),
        outcome,
        reason: "left".into(),
        has_invited_reviewer: true,
    };
    let decision = ReviewDecision {
        subject,
        outcome,
        reason: "left".into(),
        reviewer: principal("ben"),
        has_invited_reviewer: true,
        decided: Stamp(3),
        record: 4,
    };
    let completion = Some(Completion { finished: Stamp(5), finished_by: principal("cat"), record: 6, kept: 7, removed: 8 });
    let review = Review { id: 1, started: Stamp(9), started_by: principal("ben"), completion };
    let event = |event| codec::encode(Kind::Event, &Event::Area(AreaEvent::Reviews(event)));
    let row = |row| codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Reviews(row))));
    let lines = [
        ("Started", event(ReviewsEvent::Started { id: 2, dropped: vec![1] })),
        ("Decided", event(decided)),
        ("Finished", event(ReviewsEvent::Finished { id: 1, kept: 2, removed: 3 })),
        ("Row/Review", row(ReviewsRow::Review(Arc::new(review)))),
        ("Row/Decision", row(ReviewsRow::Decision(1, Arc::new(decision)))),
    ];
    assert_golden("reviews", &lines.map(|(name, bytes)| (name.to_owned(), hex(&bytes))));
}
