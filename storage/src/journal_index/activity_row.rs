//! A row of deeds, each with the places of its records. It is flat, so that a question reads it without an allocation for each deed.

use super::activity::{Deed, Done};
use super::rows::{Texts, steps, sums};
use serde::{Deserialize, Serialize};

/// Deeds in the order of their subjects.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct DeedRow {
    /// Subject, environment and actor of each deed in turn.
    texts: Texts,
    /// The rest of each deed, the stamp of its last record, and how many records it has.
    deeds: Vec<(Deed<()>, u64, u32)>,
    /// The places of all deeds one after the other, those of each as steps.
    steps: Vec<u16>,
}

impl DeedRow {
    pub(super) fn of(entries: &[&Done<'_>]) -> DeedRow {
        let texts = entries.iter().flat_map(|Done { deed, .. }| [deed.subject, deed.environment, deed.actor]).collect();
        let deeds = entries.iter().map(|entry| (entry.deed.with([(); 3]), entry.last_us, entry.places.len() as u32)).collect();
        DeedRow { texts, deeds, steps: entries.iter().flat_map(|entry| steps(entry.places)).collect() }
    }

    /// Refuses a row whose parts do not belong together.
    pub(super) fn checked(self) -> Result<DeedRow, String> {
        let places: usize = self.deeds.iter().map(|(_, _, places)| *places as usize).sum();
        let is_whole = places == self.steps.len() && self.texts.iter().count() == 3 * self.deeds.len();
        if is_whole { Ok(self) } else { Err("a row of the journal index is inconsistent".to_owned()) }
    }

    /// Visits each deed that `fits`. The row has to be [checked](DeedRow::checked).
    pub(super) fn each(&self, fits: impl Fn(&Deed<&str>) -> bool, mut visit: impl FnMut(Done<'_>)) {
        let (mut texts, mut rest, mut places) = (self.texts.iter(), &self.steps[..], Vec::new());
        for (deed, last_us, count) in &self.deeds {
            let deed = deed.with([(); 3].map(|()| texts.next().unwrap_or_default()));
            let own = rest.split_off(..*count as usize).unwrap_or_default();
            if fits(&deed) {
                places.clear();
                places.extend(sums(own));
                visit(Done { deed, last_us: *last_us, places: &places });
            }
        }
    }
}
