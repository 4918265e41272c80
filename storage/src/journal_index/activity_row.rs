//! A database row of activities, each with the offsets of its records. It is flat, so that reading it needs no allocation per
//! activity.

use super::activity::{Activity, IndexEntry};
use super::rows::{Texts, delta_decode, delta_encode};
use serde::{Deserialize, Serialize};

/// Activities, sorted by subject.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ActivityRow {
    /// The subject, environment and actor of each activity in turn.
    texts: Texts,
    /// Each activity's other fields, the timestamp of its last record, and its number of records.
    activities: Vec<(Activity<()>, u64, u32)>,
    /// The delta-encoded record offsets of each activity, concatenated.
    steps: Vec<u16>,
}

impl ActivityRow {
    pub(super) fn new(entries: &[&IndexEntry<'_>]) -> ActivityRow {
        let texts = entries
            .iter()
            .flat_map(|IndexEntry { activity, .. }| [activity.subject, activity.environment, activity.actor])
            .collect();
        let activities =
            entries.iter().map(|entry| (entry.activity.with_texts([(); 3]), entry.last_us, entry.offsets.len() as u32)).collect();
        ActivityRow { texts, activities, steps: entries.iter().flat_map(|entry| delta_encode(entry.offsets)).collect() }
    }

    /// Checks that the lengths of the row's parts agree.
    pub(super) fn validate(self) -> Result<ActivityRow, String> {
        let offsets: usize = self.activities.iter().map(|(_, _, offsets)| *offsets as usize).sum();
        let is_consistent = offsets == self.steps.len() && self.texts.iter().count() == 3 * self.activities.len();
        if is_consistent { Ok(self) } else { Err("a row of the journal index is inconsistent".to_owned()) }
    }

    /// Visits each activity that satisfies `is_match`. The row must have been [validated](ActivityRow::validate).
    pub(super) fn for_each_match(&self, is_match: impl Fn(&Activity<&str>) -> bool, mut visit: impl FnMut(IndexEntry<'_>)) {
        let mut texts = self.texts.iter();
        let mut rest = &self.steps[..];
        let mut offsets = Vec::new();
        for (activity, last_us, count) in &self.activities {
            let activity = activity.with_texts([(); 3].map(|()| texts.next().unwrap_or_default()));
            let deltas = rest.split_off(..*count as usize).unwrap_or_default();
            if is_match(&activity) {
                offsets.clear();
                offsets.extend(delta_decode(deltas));
                visit(IndexEntry { activity, last_us: *last_us, offsets: &offsets });
            }
        }
    }
}
