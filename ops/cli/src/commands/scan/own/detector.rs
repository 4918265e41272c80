//! Finds stored secret values in local text. It computes a tag (keyed hash) of each fixed-size window of the text, and looks it
//! up in the index that the cluster exported.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
};

use ops_scan::{Detector, Hit};
use proto_client::v1;
use storage_crypto::{
    hex,
    scan_tags::{ScanKey, Tag, WINDOW_BYTES},
};

/// The rule id of its findings.
pub(super) const RULE: &str = "holdfast-stored-value";

/// The matched entries, keyed by the hex-encoded proof (keyed hash) of the matched text. Hits use that key as their description.
pub(super) type Matches = BTreeMap<String, (Tag, BTreeSet<usize>)>;

pub(super) struct IndexDetector {
    key: ScanKey,
    /// Sorted by tag.
    entries: Vec<(u128, v1::ScanIndexEntry)>,
    matches: Mutex<Matches>,
}

impl IndexDetector {
    /// `None` if the key or a tag has the wrong length.
    pub(super) fn new(key: &[u8], entries: Vec<v1::ScanIndexEntry>) -> Option<IndexDetector> {
        let tagged = entries.into_iter().map(|entry| Some((u128::from_be_bytes(entry.tag[..].try_into().ok()?), entry)));
        let mut entries = tagged.collect::<Option<Vec<_>>>()?;
        entries.sort_by_key(|(tag, _)| *tag);
        Some(IndexDetector { key: ScanKey(key.try_into().ok()?), entries, matches: Mutex::default() })
    }

    pub(super) fn matches(&self) -> MutexGuard<'_, Matches> {
        self.matches.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn entry(&self, number: usize) -> &v1::ScanIndexEntry {
        &self.entries[number].1
    }

    /// Looks up the window that starts at `at`.
    fn look_up(&self, text: &[u8], at: usize, hits: &mut Vec<Hit>) {
        let Some(window) = text[at..].first_chunk() else { return };
        let tag = u128::from_be_bytes(self.key.window_tag(window));
        let first = self.entries.partition_point(|(entry_tag, _)| *entry_tag < tag);
        for (number, (_, entry)) in (first..).zip(&self.entries[first..]).take_while(|(_, (entry_tag, _))| *entry_tag == tag) {
            let Some(start) = at.checked_sub(entry.offset as usize) else { continue };
            let range = start..start + entry.length as usize;
            let Some(value) = text.get(range.clone()) else { continue };
            let proof = self.key.proof(value);
            let description = hex::encode(&proof);
            self.matches().entry(description.clone()).or_insert((proof, BTreeSet::new())).1.insert(number);
            hits.push(Hit { rule: RULE.to_owned(), description, range });
        }
    }
}

impl Detector for IndexDetector {
    fn detect(&self, text: &[u8], hits: &mut Vec<Hit>) {
        if self.entries.is_empty() {
            return;
        }
        // Only windows of printable non-space characters can match. Searching each window backwards for another byte skips most
        // text without hashing it.
        let mut at = 0;
        let mut checked = 0;
        while let Some(unchecked) = text.get(checked..at + WINDOW_BYTES) {
            let gap = unchecked.iter().rposition(|byte| !byte.is_ascii_graphic());
            let end = at + WINDOW_BYTES;
            match gap {
                Some(gap) => at = checked + gap + 1,
                None => {
                    self.look_up(text, at, hits);
                    at += 1;
                }
            }
            checked = end;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: ScanKey = ScanKey([3; 32]);
    const VALUE: &str = "two words:and-then-a-run-of-printable-text";

    fn found(text: &str) -> Vec<(usize, usize)> {
        let offset = VALUE.len() - WINDOW_BYTES;
        let tag = KEY.window_tag(VALUE.as_bytes().last_chunk().unwrap()).to_vec().into();
        let entry = v1::ScanIndexEntry { tag, offset: offset as u32, length: VALUE.len() as u32, ..Default::default() };
        let detector = IndexDetector::new(&KEY.0, vec![entry]).unwrap();
        let mut hits = Vec::new();
        detector.detect(text.as_bytes(), &mut hits);
        hits.iter().map(|hit| (hit.range.start, hit.range.end)).collect()
    }

    #[test]
    fn a_stored_value_is_found_at_every_position_and_inside_longer_runs() {
        for before in 0..60 {
            for (filler, after) in [("x", ""), (" ", " "), ("a ", "tail"), ("é", "\n")] {
                let start = before * filler.len();
                assert_eq!(found(&format!("{}{VALUE}{after}", filler.repeat(before))), [(start, start + VALUE.len())]);
            }
        }
    }

    #[test]
    fn a_value_that_is_cut_off_by_the_edge_of_the_text_is_no_hit() {
        for text in ["", &VALUE[1..], &VALUE[..VALUE.len() - 1]] {
            assert!(found(text).is_empty());
        }
    }
}
