//! Recomputes the chain, record by record, and says what is wrong where.
//!
//! Memory does not grow with the journal: one record is held back (so that the next can tell a gap from a record that stands too
//! early), and those that stand too early wait for their turn, at most [`EARLY_MAX`] of them.

use std::collections::BTreeMap;

use proto_record::{
    chain::{self, Link},
    leaf::Leaf,
};

use super::{
    ChainContext, RawRecord,
    finding::{Damage, Finding},
};

/// More findings than this say nothing new.
pub(crate) const FINDINGS_MAX: usize = 10;
/// A record that stands too early waits here until the chain reaches it.
const EARLY_MAX: usize = 1_024;

/// What came out.
#[derive(Debug)]
pub(crate) struct Verdict {
    /// In the order of their places, at most [`FINDINGS_MAX`].
    pub(crate) findings: Vec<Finding>,
    /// All findings, those that are not listed included.
    pub(crate) findings_total: usize,
    /// Records that follow from the one before them.
    pub(crate) records: u64,
    /// The newest record and the link after it.
    pub(crate) last: Option<(u64, Link)>,
    /// The links after the records asked for with [`Verifier::remember`], where they were seen.
    pub(crate) captured: BTreeMap<u64, Link>,
}

impl Verdict {
    /// Adds what a comparison with the outside found.
    pub(crate) fn add(&mut self, finding: Finding) {
        self.findings_total += 1;
        if self.findings.len() < FINDINGS_MAX {
            self.findings.push(finding);
        }
    }
}

/// How the records ended.
#[derive(Clone, Copy, Debug)]
pub(crate) enum End {
    /// With a marker at `place` that says which record is the last and what its link is.
    Marker { last_seq: u64, chain: Link, position: u64 },
    /// The source had no more; where it should end is in [`Origin::last_seq`].
    Stream { position: u64 },
    /// In the middle, or without a marker.
    Truncated { position: u64 },
}

/// Takes records in the order in which they were handed over.
pub(crate) struct Verifier {
    context: ChainContext,
    /// The record that should come next.
    expected: Option<u64>,
    /// Links that may stand before it: none when unknown, several when a record before was damaged.
    prev_links: Vec<Link>,
    stamp_us: u64,
    epoch: u32,
    pending: Option<RawRecord>,
    gaps: Vec<Gap>,
    early: BTreeMap<u64, EarlyRecord>,
    /// Where bytes were found that are no record, since the last record.
    unreadable_at: Option<u64>,
    duplicate: Option<Duplicate>,
    findings: Vec<Finding>,
    records: u64,
    last: Option<(u64, Link)>,
    /// Records whose links are kept for the verdict, once they are known.
    captured: BTreeMap<u64, Option<Link>>,
}

/// Records that were not there when their turn came. They may still come later.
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

/// Two records with one number, both fitting: the next record decides which is genuine.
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

    /// The next record.
    pub(crate) fn push(&mut self, item: RawRecord) {
        if let Some(pending) = self.pending.take() {
            self.process(pending, Some(&item));
        }
        self.pending = Some(item);
    }

    /// Bytes at `place` are no record.
    pub(crate) fn push_unreadable(&mut self, position: u64) {
        if let Some(pending) = self.pending.take() {
            self.process(pending, None);
        }
        self.unreadable_at.get_or_insert(position);
    }

    /// Something that only the reader can see.
    pub(crate) fn add_finding(&mut self, finding: Finding) {
        self.findings.push(finding);
    }

    /// The end: everything that is still open is decided.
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

    /// Decides what a record is, knowing which one stands after it.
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

    /// The number of a record: its frame and its content say it, and one of them may be damaged.
    fn resolve_seq(&self, item: &RawRecord, expected: u64) -> u64 {
        match Leaf::decode(&item.leaf) {
            Ok(leaf) if leaf.seq == expected => expected,
            _ => item.seq,
        }
    }

    /// A record whose turn has passed: it was missing, or it is one too many.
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

    /// Keeps a record that stands too early for its turn.
    fn buffer_early(&mut self, item: RawRecord, seq: u64, expected: u64) {
        if self.early.contains_key(&seq) || self.early.len() == EARLY_MAX {
            return self.report(item.position, Damage::Inserted { seq });
        }
        self.early.insert(seq, EarlyRecord { item, instead_of: expected });
    }

    /// The records from `expected` to before `seq` are not here: damaged, or gone.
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

    /// Bytes that stood in front of the very record that was expected took the place of none.
    fn report_stray_bytes(&mut self) {
        if let Some(position) = self.unreadable_at.take() {
            self.report(position, Damage::StrayBytes);
        }
    }

    fn extends_chain(&self, item: &RawRecord) -> bool {
        self.prev_links.iter().any(|prev| chain::next(prev, &item.leaf) == item.chain)
    }

    /// Two records with one number, of which only the second follows from the record before.
    fn is_forged_duplicate(&self, item: &RawRecord, next: Option<&RawRecord>) -> bool {
        next.is_some_and(|next| next.seq == item.seq && self.extends_chain(next) && !self.extends_chain(item))
    }

    /// Checks a record in its place, and moves on.
    fn accept(&mut self, item: &RawRecord, seq: u64) {
        let is_linked = self.prev_links.is_empty() || self.extends_chain(item);
        self.resolve_duplicate(item);
        if is_linked {
            self.check_content(item, seq);
            self.prev_links = vec![item.chain];
        } else {
            self.report(item.position, hash_mismatch(seq));
            // Either its content or its link is damaged: the next record fits one of the two.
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

    /// What a record says of itself must fit, too: one clock, one cluster, one number.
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
                (self.stamp_us, self.epoch) = (leaf.stamp_us, leaf.epoch);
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

    /// The record after two twins shows which of them it follows from.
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

    /// Records that stood too early, when their turn has come and no other claims it.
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
