//! A row of deeds, each with the places of its records. It is flat, so that a question reads it without an allocation for each deed.

use super::activity::{Activity, IndexEntry};
use super::rows::{Texts, delta_decode, delta_encode};
use serde::{Deserialize, Serialize};

/// Deeds in the order of their subjects.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ActivityRow {
    /// Subject, environment and actor of each deed in turn.
    texts: Texts,
    /// The rest of each deed, the stamp of its last record, and how many records it has.
    activities: Vec<(Activity<()>, u64, u32)>,
    /// The places of all deeds one after the other, those of each as steps.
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

    /// Refuses a row whose parts do not belong together.
    pub(super) fn validate(self) -> Result<ActivityRow, String> {
        let offsets: usize = self.activities.iter().map(|(_, _, offsets)| *offsets as usize).sum();
        let is_consistent = offsets == self.steps.len() && self.texts.iter().count() == 3 * self.activities.len();
        if is_consistent { Ok(self) } else { Err("a row of the journal index is inconsistent".to_owned()) }
    }

    /// Visits each deed that `fits`. The row has to be [checked](DeedRow::checked).
    pub(super) fn for_each_match(&self, is_match: impl Fn(&Activity<&str>) -> bool, mut visit: impl FnMut(IndexEntry<'_>)) {
        let (mut texts, mut rest, mut offsets) = (self.texts.iter(), &self.steps[..], Vec::new());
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
