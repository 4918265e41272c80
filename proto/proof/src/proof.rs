//! Proof files. An inclusion proof is a C2SP `tlog-proof`; a consistency proof has the same layout with two checkpoints.
//!
//! The `extra` line holds the number of signing nodes, the public key of each, and for an inclusion proof the record. These keys show that
//! the file is undamaged. Only a [`KeyFile`] shows who signed it.

use crate::checkpoint::{Checkpoint, NodePublicKey, parse_node_id};
use crate::keys::KeyFile;
use crate::merkle::{self, Hash};
use crate::text::{self, Invalid, invalid};
use proto_record::leaf::Leaf;
use std::fmt;

const INCLUSION: &str = "c2sp.org/tlog-proof@v1";
const CONSISTENCY: &str = "holdfast/consistency-proof@v1";

/// A proof that a record is in the tree of a checkpoint. `Display` writes the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inclusion {
    /// The bytes of the record.
    pub leaf: Vec<u8>,
    /// Its position in the tree, from 0.
    pub index: u64,
    /// The hashes from its sibling up to a child of the root.
    pub path: Vec<Hash>,
    /// The checkpoint.
    pub checkpoint: Checkpoint,
    /// The public key of each node that signed it.
    pub keys: Vec<[u8; 32]>,
}

/// A proof that the tree of one checkpoint begins with that of another. `Display` writes the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consistency {
    /// The hashes of RFC 6962, section 2.1.2.
    pub path: Vec<Hash>,
    /// The older checkpoint.
    pub old: Checkpoint,
    /// The newer checkpoint.
    pub new: Checkpoint,
    /// The public key of each node that signed `old`, then of each that signed `new`.
    pub keys: Vec<[u8; 32]>,
}

/// A proof of either kind.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Proof {
    Inclusion(Inclusion),
    Consistency(Consistency),
}

impl Proof {
    /// Reads a proof file, without verifying it.
    ///
    /// # Errors
    /// When it is malformed.
    pub fn parse(text: &str) -> Result<Proof, Invalid> {
        let text = text::normalize(text);
        let parts: Vec<&str> = text.split("\n\n").collect();
        let lines: Vec<&str> = parts[0].split('\n').collect();
        match (&lines[..], &parts[1..]) {
            ([INCLUSION, extra, index, path @ ..], [head, signatures]) => {
                let (keys, leaf) = parse_extra(extra)?;
                let index = text::number(index.strip_prefix("index ").unwrap_or_default(), "the index")?;
                let checkpoint = Checkpoint::from_parts(head, signatures)?;
                Ok(Proof::Inclusion(Inclusion { leaf, index, path: parse_path(path)?, checkpoint, keys }))
            }
            ([CONSISTENCY, extra, path @ ..], [old_head, old_signatures, new_head, new_signatures]) => {
                let (keys, rest) = parse_extra(extra)?;
                if !rest.is_empty() {
                    return Err(invalid("the extra line has data after its keys"));
                }
                let old = Checkpoint::from_parts(old_head, old_signatures)?;
                let new = Checkpoint::from_parts(new_head, new_signatures)?;
                Ok(Proof::Consistency(Consistency { path: parse_path(path)?, old, new, keys }))
            }
            ([INCLUSION | CONSISTENCY, ..], _) => Err(invalid("the proof is truncated, or has lines that do not belong to it")),
            _ => Err(invalid(format!("it is not a proof, which begins with {INCLUSION} or {CONSISTENCY}"))),
        }
    }
}

impl Inclusion {
    /// Returns the proven record. Without `trusted` keys, this shows only that the file is undamaged.
    ///
    /// # Errors
    /// When the record, the path or a signature does not match.
    pub fn verify(&self, trusted: Option<&KeyFile>) -> Result<Leaf<'_>, Invalid> {
        verify_signatures(&[&self.checkpoint], &self.keys, trusted)?;
        let head = &self.checkpoint.head;
        if !merkle::is_included(merkle::leaf_hash(&self.leaf), self.index, (head.size, &head.root), &self.path) {
            return Err(invalid("the record and its path do not lead to the root hash of the checkpoint"));
        }
        let leaf = Leaf::decode(&self.leaf).map_err(|error| invalid(error.to_string()))?;
        let origin = head.origin;
        if leaf.cluster != origin.cluster || leaf.seq != origin.first + self.index || u64::from(leaf.epoch) > origin.epoch {
            return Err(invalid("the record names another cluster, epoch or number than its position in the tree"));
        }
        Ok(leaf)
    }
}

impl Consistency {
    /// Without `trusted` keys, this shows only that the file is undamaged.
    ///
    /// # Errors
    /// When the newer tree does not extend the older one, or a signature does not match.
    pub fn verify(&self, trusted: Option<&KeyFile>) -> Result<(), Invalid> {
        verify_signatures(&[&self.old, &self.new], &self.keys, trusted)?;
        let old = &self.old.head;
        let new = &self.new.head;
        if (old.origin.cluster, old.origin.first) != (new.origin.cluster, new.origin.first) || old.origin.epoch > new.origin.epoch
        {
            return Err(invalid("the two checkpoints are of different logs, or in the wrong order"));
        }
        if !merkle::is_consistent((old.size, &old.root), (new.size, &new.root), &self.path) {
            return Err(invalid("the path does not show that the newer checkpoint extends the older one"));
        }
        Ok(())
    }
}

/// Each key must have signed, in order. Other signatures, such as those of witnesses, are ignored, as C2SP requires.
fn verify_signatures(checkpoints: &[&Checkpoint], keys: &[[u8; 32]], trusted: Option<&KeyFile>) -> Result<(), Invalid> {
    let unmatched = || invalid("the signatures do not match the keys in the proof");
    let mut used = 0;
    for Checkpoint { head, signatures } in checkpoints {
        let before = used;
        for signature in signatures {
            let next = parse_node_id(&signature.name).ok().zip(keys.get(used));
            let next = next.map(|(node, public)| NodePublicKey { cluster: head.origin.cluster, node, public: *public });
            if let Some(key) = next.filter(|key| key.is_named_by(signature)) {
                key.verify(signature, head)?;
                used += 1;
            }
        }
        if used == before {
            return Err(unmatched());
        }
    }
    if used != keys.len() {
        return Err(unmatched());
    }
    trusted.map_or(Ok(()), |trusted| checkpoints.iter().try_for_each(|checkpoint| trusted.verify(checkpoint).map(drop)))
}

fn parse_extra(line: &str) -> Result<(Vec<[u8; 32]>, Vec<u8>), Invalid> {
    let wrong = || invalid("the extra line is missing or truncated");
    let bytes = text::decode(line.strip_prefix("extra ").ok_or_else(wrong)?, "the extra line")?;
    let (count, rest) = bytes.split_first().ok_or_else(wrong)?;
    let (keys, rest) = rest.split_at_checked(usize::from(*count) * 32).ok_or_else(wrong)?;
    Ok((keys.as_chunks::<32>().0.to_vec(), rest.to_vec()))
}

fn parse_path(lines: &[&str]) -> Result<Vec<Hash>, Invalid> {
    lines.iter().map(|line| text::hash(line, "a hash of the path")).collect()
}

fn extra(keys: &[[u8; 32]], leaf: &[u8]) -> String {
    let count = u8::try_from(keys.len()).expect("two checkpoints have at most 200 signatures");
    text::encode(&[&[count][..], keys.as_flattened(), leaf].concat())
}

fn write_path(out: &mut fmt::Formatter<'_>, path: &[Hash]) -> fmt::Result {
    path.iter().try_for_each(|hash| writeln!(out, "{}", text::encode(hash)))
}

impl fmt::Display for Inclusion {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{INCLUSION}\nextra {}\nindex {}", extra(&self.keys, &self.leaf), self.index)?;
        write_path(out, &self.path)?;
        write!(out, "\n{}", self.checkpoint)
    }
}

impl fmt::Display for Consistency {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{CONSISTENCY}\nextra {}", extra(&self.keys, &[]))?;
        write_path(out, &self.path)?;
        write!(out, "\n{}\n{}", self.old, self.new)
    }
}
