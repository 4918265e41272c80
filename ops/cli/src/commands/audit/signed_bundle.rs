//! Verifies an export against signed files, in one pass.
//!
//! The Merkle tree is rebuilt from its first record, or from the first record that has an inclusion proof. Wherever a signed file
//! commits to a root hash, the rebuilt root must match. That proves that all records since the start are exactly as they were
//! signed.

use std::{
    collections::BTreeMap,
    fs::File,
    io::BufReader,
    ops::{Range, RangeInclusive},
    path::{Path, PathBuf},
};

use proto_proof::{
    TreeHead,
    merkle::{Frontier, leaf_hash},
};
use proto_record::leaf::Leaf;
use serde_json::json;

use super::{
    evidence::{FileResult, VerifiedClaim, format_range, head_json},
    history::{History, Prefix, Tree, prefix},
};
use crate::{
    exit::Failure,
    journal::{bundle, finding::Unit, verify::Verifier},
};

/// An export whose hash chain is intact, and which contradicts no signed file.
#[derive(Default)]
pub(crate) struct SignedBundle {
    records: u64,
    last: Position,
    /// Some record is older than the one before it.
    is_unordered: bool,
    runs: BTreeMap<Tree, RebuiltTree>,
}

/// A Merkle tree that is being rebuilt from consecutive records of the export.
struct RebuiltTree {
    tree: Frontier,
    first: Position,
    /// The last record at which the root is signed.
    signed: Option<Position>,
}

#[derive(Clone, Copy, Default)]
struct Position {
    seq: u64,
    time_ms: u64,
}

/// Returns the paths of the proofs for the first and last record of an exported period.
pub(super) fn boundary_proof_paths(bundle: &Path) -> [PathBuf; 2] {
    [".first.tlog-proof", ".last.tlog-proof"].map(|suffix| {
        let mut name = bundle.as_os_str().to_owned();
        name.push(suffix);
        name.into()
    })
}

impl SignedBundle {
    /// Reads and verifies an export. Passes each record to `visit` before it is known to be valid.
    pub(super) fn read(path: &Path, history: &mut History, mut visit: impl FnMut(&Leaf<'_>)) -> FileResult<SignedBundle> {
        let failed = |error: std::io::Error| Failure::io(format!("cannot read {}", path.display()), &error);
        let file = BufReader::with_capacity(1 << 20, File::open(path).map_err(failed)?);
        let mut signed = SignedBundle::default();
        let mut result = Ok(());
        let trees = history.trees();
        let verdict = bundle::verify_each(file, Verifier::new, &mut |item| {
            if result.is_ok() {
                result = Leaf::decode(&item.leaf).map_err(|error| error.to_string()).and_then(|leaf| {
                    visit(&leaf);
                    let position = Position { seq: item.seq, time_ms: leaf.stamp_us / 1000 };
                    signed.is_unordered |= position.time_ms < signed.last.time_ms;
                    signed.records += 1;
                    signed.last = position;
                    trees.iter().try_for_each(|tree| signed.add(*tree, &item.leaf, history))
                });
            }
        });
        Ok(match verdict.map_err(failed)?.findings.first() {
            Some(finding) => Err(finding.message(Unit::Byte)),
            None => result.map(|()| signed),
        })
    }

    fn add(&mut self, tree: Tree, leaf: &[u8], history: &mut History) -> Result<(), String> {
        let current = (tree, self.last.seq);
        if let Some(before) = history.frontier_before(current) {
            self.runs.entry(tree).or_insert(RebuiltTree { tree: before, first: self.last, signed: None });
        }
        let Some(run) = self.runs.get_mut(&tree) else { return Ok(()) };
        run.tree.push(leaf_hash(leaf));
        let Some((root, file)) = history.root(current) else { return Ok(()) };
        if *root != run.tree.root() {
            return Err(format!("its records do not lead to the root hash of the checkpoint in {}", file.display()));
        }
        if let Some(earlier) = run.signed.replace(self.last) {
            history.add_extension((tree, earlier.seq), current);
        }
        Ok(())
    }

    /// Returns, for each tree, the first and last record of the range that matches a signed root.
    fn signed_ranges(&self) -> impl DoubleEndedIterator<Item = (Tree, Position, Position)> {
        self.runs.iter().filter_map(|(tree, run)| Some((*tree, run.first, run.signed?)))
    }

    pub(super) fn end(&self) -> Option<Prefix> {
        self.signed_ranges().next_back().map(|(tree, _, last)| (tree, last.seq))
    }

    /// Describes which of the export's records are signed.
    pub(super) fn describe(&self) -> Result<VerifiedClaim, String> {
        let (_, first, last) = self.signed_ranges().next_back().ok_or("no given checkpoint or proof covers its records")?;
        let first = first.seq;
        let last = last.seq;
        let uncovered = self.records - (last + 1 - first);
        let rest = if uncovered > 0 { format!("; nothing covers its {uncovered} other records") } else { String::new() };
        let claim = format!("it contains records {first} to {last} exactly as they were signed{rest}");
        Ok(VerifiedClaim {
            claim,
            document: json!({ "kind": "bundle", "first": first, "last": last, "uncovered_records": uncovered }),
        })
    }

    /// Checks that the export contains all records of a checkpoint. The checkpoint must have been added to the history.
    pub(super) fn require_checkpoint(&self, head: &TreeHead) -> Result<VerifiedClaim, String> {
        if !self
            .signed_ranges()
            .any(|(tree, first, last)| tree == prefix(head).0 && first.seq == head.origin.first && last.seq >= head.last())
        {
            let before = self.last.seq.saturating_sub(self.records).max(head.origin.first - 1);
            return Err(format!(
                "it has only {} of the checkpoint's {}",
                self.last.seq.min(head.last()).saturating_sub(before),
                format_range(head)
            ));
        }
        let uncovered = self.records - head.size;
        let rest =
            if uncovered > 0 { format!("; the checkpoint does not cover its {uncovered} other records") } else { String::new() };
        let document = json!({ "kind": "bundle", "checkpoint": head_json(head), "uncovered_records": uncovered });
        Ok(VerifiedClaim { claim: format!("it contains {} exactly as they were signed{rest}", format_range(head)), document })
    }

    /// Checks that the export contains all of `records` that fall in a period. Timestamps never decrease, so a signed record on
    /// either side proves that none is missing.
    pub(super) fn require_period(&self, period_ms: &Range<u64>, records: RangeInclusive<u64>) -> Result<(), String> {
        if self.is_unordered {
            return Err("the records of the export are not in the order of their times".to_owned());
        }
        let encloses = self.signed_ranges().any(|(_, first, last)| {
            (first.seq <= *records.start() || first.time_ms < period_ms.start)
                && (last.seq >= *records.end() || last.time_ms >= period_ms.end)
        });
        let why = "the signed records of the export do not span its period: ask for `holdfast audit export` with the same --since and \
                   --until, and keep the two proofs beside the bundle";
        if encloses { Ok(()) } else { Err(why.to_owned()) }
    }

    /// Whether a signed range starts before `from_ms`, or no later than record `oldest`, and contains the last record of `end`.
    pub(super) fn reaches(&self, end: Prefix, from_ms: u64, oldest: u64) -> bool {
        self.signed_ranges().any(|(tree, first, last)| {
            tree == end.0 && (first.seq <= oldest || first.time_ms < from_ms) && (first.seq..=last.seq).contains(&end.1)
        })
    }
}
