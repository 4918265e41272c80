//! Recomputes the hash chain record by record, and reports each problem with its position.
//!
//! Memory use does not grow with the journal. One record of lookahead distinguishes a gap from a record that arrives early, and
//! at most [`EARLY_MAX`] early records are buffered.

use std::collections::BTreeMap;

use proto_record::{
    chain::{self, Link},
    leaf::Leaf,
};

use super::{
    ChainContext, RawRecord,
    finding::{Damage, Finding},
};

/// The maximum number of findings that are listed.
pub(crate) const FINDINGS_MAX: usize = 10;
/// The maximum number of early records that are buffered until the chain reaches them.
const EARLY_MAX: usize = 1_024;

/// The result of a verification.
#[derive(Debug)]
pub(crate) struct Verdict {
    /// Sorted by position; at most [`FINDINGS_MAX`].
    pub(crate) findings: Vec<Finding>,
    /// The number of findings, including unlisted ones.
    pub(crate) findings_total: usize,
    /// The number of records that were accepted into the chain, including late ones.
    pub(crate) records: u64,
    /// The newest record and the link after it.
    pub(crate) last: Option<(u64, Link)>,
    /// The links requested with [`Verifier::capture_link`], for the records that were seen.
    pub(crate) captured: BTreeMap<u64, Link>,
}

impl Verdict {
    /// Adds a finding from a comparison with an external source.
    pub(crate) fn add(&mut self, finding: Finding) {
        self.findings_total += 1;
        if self.findings.len() < FINDINGS_MAX {
            self.findings.push(finding);
        }
    }
}

/// How the input ended.
#[derive(Clone, Copy, Debug)]
pub(crate) enum End {
    /// With an end marker at `position`, which states the last record and its link.
    Marker { last_seq: u64, chain: Link, position: u64 },
    /// The stream ended. The expected last record is [`ChainContext::last_seq`].
    Stream { position: u64 },
    /// In the middle of a frame, or without an end marker.
    Truncated { position: u64 },
}

/// Verifies records in the order in which they are received.
pub(crate) struct Verifier {
    context: ChainContext,
    /// The record that should come next.
    expected: Option<u64>,
    /// Candidates for the previous link: none if it is unknown, several after a corrupt or duplicate record.
    prev_links: Vec<Link>,
    stamp_us: u64,
    epoch: u32,
    pending: Option<RawRecord>,
    gaps: Vec<Gap>,
    early: BTreeMap<u64, EarlyRecord>,
    /// The position of the first unreadable bytes since the last record.
    unreadable_at: Option<u64>,
    duplicate: Option<Duplicate>,
    findings: Vec<Finding>,
    records: u64,
    last: Option<(u64, Link)>,
    /// Records whose links are kept for the verdict, once they are known.
    captured: BTreeMap<u64, Option<Link>>,
}

/// A range of skipped records, which may still arrive later.
struct Gap {
    first: u64,
    last: u64,
    position: u64,
    prev_link: Option<Link>,
}

struct EarlyRecord {
    item: RawRecord,
    instead_of: u64,
}

/// Two different records with the same sequence number. The next record shows which is genuine.
struct Duplicate {
    seq: u64,
    first: (Link, u64),
    second: (Link, u64),
}

impl Verifier {
    pub(crate) fn new(context: ChainContext) -> Verifier {
        Verifier {
            expected: context.first_seq,
            prev_links: context.prev_link.into_iter().collect(),
            context,
            stamp_us: 0,
            epoch: 0,
            pending: None,
            gaps: Vec::new(),
            early: BTreeMap::new(),
            unreadable_at: None,
            duplicate: None,
            findings: Vec::new(),
            records: 0,
            last: None,
            captured: BTreeMap::new(),
        }
    }

    /// Keeps the link after record `seq` for the verdict.
    pub(crate) fn capture_link(mut self, seq: u64) -> Verifier {
        self.captured.insert(seq, None);
        self
    }

    /// Feeds the next record.
    pub(crate) fn push(&mut self, item: RawRecord) {
        if let Some(pending) = self.pending.take() {
            self.process(pending, Some(&item));
        }
        self.pending = Some(item);
    }

    /// Reports unreadable bytes at `position`.
    pub(crate) fn push_unreadable(&mut self, position: u64) {
        if let Some(pending) = self.pending.take() {
            self.process(pending, None);
        }
        self.unreadable_at.get_or_insert(position);
    }

    /// Adds a finding that only the input's reader can detect.
    pub(crate) fn add_finding(&mut self, finding: Finding) {
        self.findings.push(finding);
    }

    /// Resolves all pending records and gaps, and returns the result.
    pub(crate) fn finish(mut self, end: End) -> Verdict {
        if let End::Marker { last_seq, .. } = end {
            self.context.last_seq.get_or_insert(last_seq);
        }
        if let Some(pending) = self.pending.take() {
            self.process(pending, None);
        }
        self.check_end(end);
        for (seq, early) in std::mem::take(&mut self.early) {
            self.report(early.item.position, Damage::Inserted { seq });
        }
        for gap in std::mem::take(&mut self.gaps) {
            self.report(gap.position, Damage::Missing { first: gap.first, last: gap.last });
        }
        self.findings.sort_by_key(|finding| finding.position.unwrap_or(u64::MAX));
        let findings_total = self.findings.len();
        self.findings.truncate(FINDINGS_MAX);
        Verdict {
            findings: self.findings,
            findings_total,
            records: self.records,
            last: self.last,
            captured: self.captured.into_iter().filter_map(|(seq, link)| Some((seq, link?))).collect(),
        }
    }

    fn report(&mut self, position: u64, damage: Damage) {
        self.findings.push(Finding::at(position, damage));
    }

    /// Classifies and verifies a record, with the following one as lookahead.
    fn process(&mut self, item: RawRecord, next: Option<&RawRecord>) {
        let expected = *self.expected.get_or_insert(item.seq);
        let seq = self.resolve_seq(&item, expected);
        if self.context.last_seq.is_some_and(|last| seq > last) {
            return self.report(item.position, Damage::Inserted { seq });
        }
        let is_early = next.is_some_and(|next| (expected..seq).contains(&next.seq)) && self.unreadable_at.is_none();
        if seq < expected {
            self.report_stray_bytes();
            return self.process_late(item, seq, expected);
        }
        if is_early {
            return self.buffer_early(item, seq, expected);
        }
        if seq > expected {
            self.skip_to(seq, expected, item.position);
        }
        self.report_stray_bytes();
        if self.is_forged_duplicate(&item, next) {
            return self.report(item.position, Damage::Inserted { seq });
        }
        if let Some(copy) = self.early.remove(&seq) {
            self.report(copy.item.position, Damage::Inserted { seq });
        }
        self.accept(&item, seq);
        self.track_duplicate(&item, next);
        self.accept_buffered(next);
    }

    /// Returns a record's sequence number. Both its frame and its leaf state it, and either may be corrupt.
    fn resolve_seq(&self, item: &RawRecord, expected: u64) -> u64 {
        match Leaf::decode(&item.leaf) {
            Ok(leaf) if leaf.seq == expected => expected,
            _ => item.seq,
        }
    }

    /// Handles a record below the expected sequence number: it either fills a gap or was inserted.
    fn process_late(&mut self, item: RawRecord, seq: u64, expected: u64) {
        if self.duplicate.as_ref().is_some_and(|duplicate| duplicate.second.1 == item.position) {
            return;
        }
        let Some(index) = self.gaps.iter().position(|gap| (gap.first..=gap.last).contains(&seq)) else {
            return self.report(item.position, Damage::Inserted { seq });
        };
        let gap = self.gaps.remove(index);
        if gap.first == seq && gap.prev_link.is_some_and(|prev| chain::next(&prev, &item.leaf) != item.chain) {
            self.report(item.position, hash_mismatch(seq));
        }
        if gap.first < seq {
            self.gaps.push(Gap { last: seq - 1, ..gap });
        }
        if seq < gap.last {
            self.gaps.push(Gap { first: seq + 1, prev_link: Some(item.chain), ..gap });
        }
        self.records += 1;
        self.report(item.position, Damage::Late { seq, after: expected - 1 });
    }

    /// Buffers a record that arrived early.
    fn buffer_early(&mut self, item: RawRecord, seq: u64, expected: u64) {
        if self.early.contains_key(&seq) || self.early.len() == EARLY_MAX {
            return self.report(item.position, Damage::Inserted { seq });
        }
        self.early.insert(seq, EarlyRecord { item, instead_of: expected });
    }

    /// Marks the records `expected..seq` as unreadable or missing.
    fn skip_to(&mut self, seq: u64, expected: u64, position: u64) {
        match self.unreadable_at.take() {
            Some(unreadable_at) => self.report(unreadable_at, Damage::Frame { first: expected, last: seq - 1 }),
            None => self.gaps.push(Gap { first: expected, last: seq - 1, position, prev_link: self.unique_prev_link() }),
        }
        self.prev_links.clear();
        self.duplicate = None;
        self.expected = Some(seq);
    }

    fn unique_prev_link(&self) -> Option<Link> {
        (self.prev_links.len() == 1).then(|| self.prev_links[0])
    }

    /// Reports pending unreadable bytes as stray bytes, because no record is missing in their place.
    fn report_stray_bytes(&mut self) {
        if let Some(position) = self.unreadable_at.take() {
            self.report(position, Damage::StrayBytes);
        }
    }

    fn extends_chain(&self, item: &RawRecord) -> bool {
        self.prev_links.iter().any(|prev| chain::next(prev, &item.leaf) == item.chain)
    }

    /// Whether `next` has the same sequence number as `item`, and only `next` extends the chain.
    fn is_forged_duplicate(&self, item: &RawRecord, next: Option<&RawRecord>) -> bool {
        next.is_some_and(|next| next.seq == item.seq && self.extends_chain(next) && !self.extends_chain(item))
    }

    /// Verifies the expected record, and advances.
    fn accept(&mut self, item: &RawRecord, seq: u64) {
        let is_linked = self.prev_links.is_empty() || self.extends_chain(item);
        self.resolve_duplicate(item);
        if is_linked {
            self.check_content(item, seq);
            self.prev_links = vec![item.chain];
        } else {
            self.report(item.position, hash_mismatch(seq));
            // Either its leaf or its link is corrupt: the next record chains from the computed or the stated link.
            let computed = self.prev_links.iter().map(|prev| chain::next(prev, &item.leaf));
            self.prev_links = computed.chain([item.chain]).collect();
            self.prev_links.dedup();
            self.prev_links.drain(..self.prev_links.len().saturating_sub(4));
        }
        self.records += u64::from(is_linked);
        self.last = Some((seq, item.chain));
        if let Some(link) = self.captured.get_mut(&seq) {
            *link = Some(item.chain);
        }
        self.expected = Some(seq + 1);
    }

    /// Checks the leaf's own sequence number, cluster, epoch and timestamp.
    fn check_content(&mut self, item: &RawRecord, seq: u64) {
        let reason = match Leaf::decode(&item.leaf) {
            Err(error) => Some(format!("its content is {error}")),
            Ok(leaf) if leaf.seq != seq => Some(format!("its content says that it is record {}", leaf.seq)),
            Ok(_) if item.seq != seq => Some(format!("its frame says that it is record {}", item.seq)),
            Ok(leaf) if self.context.cluster.is_some_and(|cluster| cluster != leaf.cluster) => {
                Some(format!("it belongs to cluster {}", super::hex(&leaf.cluster)))
            }
            Ok(leaf) if leaf.epoch < self.epoch || self.context.epoch.is_some_and(|epoch| epoch < leaf.epoch) => {
                Some(format!("it belongs to epoch {}", leaf.epoch))
            }
            Ok(leaf) if leaf.stamp_us <= self.stamp_us => {
                Some("its timestamp is not after that of the previous record".to_owned())
            }
            Ok(leaf) => {
                self.stamp_us = leaf.stamp_us;
                self.epoch = leaf.epoch;
                None
            }
        };
        if let Some(reason) = reason {
            self.report(item.position, Damage::Changed { seq, reason });
        }
    }

    /// Remembers that the next record has the same number and may be the genuine one.
    fn track_duplicate(&mut self, item: &RawRecord, next: Option<&RawRecord>) {
        let Some(next) = next.filter(|next| next.seq == item.seq && (&next.leaf, next.chain) != (&item.leaf, item.chain)) else {
            return;
        };
        self.duplicate =
            Some(Duplicate { seq: item.seq, first: (item.chain, item.position), second: (next.chain, next.position) });
        self.prev_links.push(next.chain);
    }

    /// Uses the record after two duplicates to decide which of them was inserted.
    fn resolve_duplicate(&mut self, item: &RawRecord) {
        if let Some(duplicate) = self.duplicate.take() {
            let is_parent = |link: &Link| chain::next(link, &item.leaf) == item.chain;
            self.report_duplicate(&duplicate, is_parent(&duplicate.second.0) && !is_parent(&duplicate.first.0));
        }
    }

    fn report_duplicate(&mut self, duplicate: &Duplicate, is_first_forged: bool) {
        let position = if is_first_forged { duplicate.first.1 } else { duplicate.second.1 };
        self.report(position, Damage::Inserted { seq: duplicate.seq });
    }

    /// Accepts buffered records that the chain has reached, unless `next` has the expected sequence number.
    fn accept_buffered(&mut self, next: Option<&RawRecord>) {
        while let Some(expected) = self.expected {
            if next.is_some_and(|next| next.seq == expected) {
                return;
            }
            let Some(EarlyRecord { item, instead_of }) = self.early.remove(&expected) else { return };
            self.report(item.position, Damage::Early { seq: expected, instead_of });
            self.accept(&item, expected);
        }
    }

    fn check_end(&mut self, end: End) {
        let position = match end {
            End::Marker { position, .. } | End::Stream { position } | End::Truncated { position } => position,
        };
        let expected = self.expected.unwrap_or(1);
        let absent = self.context.last_seq.filter(|last| expected <= *last).map(|last| (expected, last));
        let is_truncated = matches!(end, End::Truncated { .. });
        match (absent, self.unreadable_at.take()) {
            (Some((first, last)), Some(lost)) => self.report(lost, Damage::Frame { first, last }),
            (Some(lost), None) if is_truncated => self.report(position, Damage::Truncated { lost: Some(lost) }),
            (Some((first, last)), None) => self.report(position, Damage::Missing { first, last }),
            (None, Some(lost)) if is_truncated => self.report(lost, Damage::End),
            (None, Some(lost)) => self.report(lost, Damage::StrayBytes),
            (None, None) if is_truncated => self.report(position, Damage::Truncated { lost: None }),
            (None, None) => {}
        }
        if let End::Marker { last_seq, chain, position } = end {
            if let Some(duplicate) = self.duplicate.take() {
                self.report_duplicate(&duplicate, duplicate.second.0 == chain && duplicate.first.0 != chain);
            }
            let differs = absent.is_none() && !self.prev_links.is_empty() && !self.prev_links.contains(&chain);
            if differs || self.context.last_seq != Some(last_seq) {
                self.report(position, Damage::End);
            }
        }
        if let Some(duplicate) = self.duplicate.take() {
            self.report_duplicate(&duplicate, false);
        }
    }
}

fn hash_mismatch(seq: u64) -> Damage {
    Damage::Changed { seq, reason: "its content does not match its chain hash".to_owned() }
}

#[cfg(test)]
#[path = "verify_tests.rs"]
mod tests;
