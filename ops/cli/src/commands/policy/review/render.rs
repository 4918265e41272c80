//! Tables and documents of recorded reviews.

use std::io::{self, Write};

use proto_client::v1;
use serde_json::{Value, json};

use crate::output::{display_names, table, time};

/// A review with its entries.
pub(super) struct Shown {
    pub(super) review: v1::Review,
    pub(super) entries: Vec<v1::ReviewEntry>,
    pub(super) tracked_since_ms: u64,
}

impl Shown {
    pub(super) fn to_json(&self) -> Value {
        let mut document = review_to_json(&self.review);
        document["tracking_started"] = time::utc(self.tracked_since_ms).into();
        document["entries"] = self.entries.iter().map(entry_to_json).collect();
        document
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let status = if self.review.finished_at_ms == 0 { "open" } else { "finished" };
        writeln!(out, "{status} {}", summary(&self.review))?;
        write_entries(out, &self.entries)?;
        writeln!(out, "The last use of people and machines is known since {}.", time::local(self.tracked_since_ms))
    }
}

pub(super) fn summary(review: &v1::Review) -> String {
    let v1::Review { id, pending, kept, removing, removed, .. } = review;
    format!("access review {id}: {pending} pending, {kept} kept, {removing} removing, {removed} removed")
}

pub(super) fn write_entries(out: &mut dyn Write, entries: &[v1::ReviewEntry]) -> io::Result<()> {
    let row = |entry: &v1::ReviewEntry| {
        [
            entry.name.clone(),
            entry.display_name.clone(),
            entry.kind.clone(),
            entry.policies.join(", "),
            time::local(entry.last_used_at_ms),
            entry.state.clone(),
            display_names::label(&entry.reviewer, &entry.reviewer_display_name),
            if entry.note.is_empty() { &entry.reason } else { &entry.note }.clone(),
        ]
    };
    table::rows(out, &["NAME", "KNOWN AS", "KIND", "POLICIES", "LAST USE", "STATE", "REVIEWER", "NOTE"], entries.iter().map(row))
}

pub(super) fn write_reviews(out: &mut dyn Write, reviews: &[v1::Review]) -> io::Result<()> {
    let row = |review: &v1::Review| {
        let started_by = display_names::lookup(&review.display_names, &review.started_by);
        let header = [review.id.to_string(), time::local(review.started_at_ms), started_by, time::local(review.finished_at_ms)];
        header.into_iter().chain([review.pending, review.kept, review.removing, review.removed].map(|count| count.to_string()))
    };
    table::rows(out, &["ID", "STARTED", "BY", "FINISHED", "PENDING", "KEPT", "REMOVING", "REMOVED"], reviews.iter().map(row))
}

pub(super) fn review_to_json(review: &v1::Review) -> Value {
    let document = json!({
        "id": review.id,
        "started": time::utc(review.started_at_ms),
        "started_by": review.started_by,
        "finished": time::utc(review.finished_at_ms),
        "finished_by": review.finished_by,
        "record": (review.record > 0).then_some(review.record),
        "pending": review.pending,
        "kept": review.kept,
        "removing": review.removing,
        "removed": review.removed,
    });
    display_names::with_names(document, &review.display_names)
}

pub(super) fn entry_to_json(entry: &v1::ReviewEntry) -> Value {
    json!({
        "name": entry.name,
        "display_name": entry.display_name,
        "kind": entry.kind,
        "logins": entry.logins,
        "policies": entry.policies,
        "last_used": time::utc(entry.last_used_at_ms),
        "state": entry.state,
        "note": entry.note,
        "reviewer": entry.reviewer,
        "reviewer_display_name": entry.reviewer_display_name,
        "invited_reviewer": entry.invited_reviewer,
        "reason": entry.reason,
        "decided": time::utc(entry.decided_at_ms),
        "record": (entry.record > 0).then_some(entry.record),
    })
}
