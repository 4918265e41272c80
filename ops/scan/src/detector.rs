//! Searches that are not rules, such as the one for a cluster's own values.

use std::ops::Range;

/// Sees all text that the rules see.
pub trait Detector: Send + Sync {
    /// Called from many threads: once per chunk, and once per decoded run of it. Chunks overlap, so a value may be seen twice; the
    /// scanner removes duplicates.
    fn detect(&self, text: &[u8], hits: &mut Vec<Hit>);
}

/// What a [`Detector`] found. It has high confidence, and replaces a rule's finding at the same place.
#[derive(Clone, Debug)]
pub struct Hit {
    /// The rule id of the finding.
    pub rule: String,
    /// The description of the finding. It is not part of the fingerprint.
    pub description: String,
    /// Where the value is in the text.
    pub range: Range<usize>,
}
