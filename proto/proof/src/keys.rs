//! The key file: which keys an auditor trusts, and how many of them must sign.

use crate::checkpoint::{Checkpoint, ED25519, NodePublicKey, parse_node_id};
use crate::text::{self, Invalid, invalid};
use proto_record::hex;
use std::collections::BTreeSet;
use std::fmt;

const FORMAT: &str = "holdfast/audit-keys@v1";

/// The voters of a cluster during a part of its history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// How many of them must sign.
    pub needed: u64,
    /// The epoch of their checkpoints.
    pub epoch: u64,
    /// The lowest number that the last record of this quorum's checkpoints may have.
    pub from: u64,
    /// The highest number that the last record of this quorum's checkpoints may have. `None` for the current voters.
    pub to: Option<u64>,
    /// Their ids.
    pub nodes: Vec<u64>,
}

impl Quorum {
    fn parse(words: &[&str]) -> Result<Quorum, Invalid> {
        let wrong = || invalid("it is neither `key KEY` nor `quorum N epoch N records N-N nodes N…`");
        let ["quorum", needed, "epoch", epoch, "records", records, "nodes", nodes @ ..] = words else { return Err(wrong()) };
        let (from, to) = records.split_once('-').ok_or_else(wrong)?;
        let number = |text: &str| text::number(text, "a part of the quorum");
        let quorum = Quorum {
            needed: number(needed)?,
            epoch: number(epoch)?,
            from: number(from)?,
            to: if to.is_empty() { None } else { Some(number(to)?) },
            nodes: nodes.iter().map(|node| number(node)).collect::<Result<_, _>>()?,
        };
        if quorum.needed * 2 <= quorum.nodes.len() as u64 {
            return Err(invalid("the quorum is not a majority of its nodes"));
        }
        Ok(quorum)
    }

    fn applies_to(&self, checkpoint: &Checkpoint) -> bool {
        self.epoch == checkpoint.head.origin.epoch && (self.from..=self.to.unwrap_or(u64::MAX)).contains(&checkpoint.head.last())
    }
}

/// The trusted keys of one cluster. `Display` writes the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyFile {
    /// The cluster's id.
    pub cluster: [u8; 16],
    /// The key of every node that has ever signed.
    pub keys: Vec<NodePublicKey>,
    /// The voters over time.
    pub quorums: Vec<Quorum>,
}

impl KeyFile {
    /// Reads a key file.
    ///
    /// # Errors
    /// When a line is malformed; the error names it.
    pub fn parse(text: &str) -> Result<KeyFile, Invalid> {
        let text = text::normalize(text);
        let mut lines = text.split('\n');
        let header = lines.next().filter(|line| *line == FORMAT).and(lines.next()).and_then(|line| line.strip_prefix("cluster "));
        let header =
            header.ok_or_else(|| invalid(format!("it is not a key file, which begins with {FORMAT} and the cluster")))?;
        let mut file = KeyFile { cluster: text::cluster(header)?, keys: Vec::new(), quorums: Vec::new() };
        for (number, line) in (3..).zip(lines) {
            let added = match line.split(' ').collect::<Vec<_>>()[..] {
                ["key", key] => parse_key(file.cluster, key).map(|key| file.keys.push(key)),
                ref words => Quorum::parse(words).map(|quorum| file.quorums.push(quorum)),
            };
            added.map_err(|why| invalid(format!("line {number}: {why}")))?;
        }
        Ok(file)
    }

    /// SHA-256 of the file, for people to compare.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        text::sha256_hex(self.to_string().as_bytes())
    }

    /// Returns the keys that signed a checkpoint, in the order of its signatures. Signatures of unknown keys are ignored, as C2SP requires.
    ///
    /// # Errors
    /// When a signature of a known key is wrong, or the signers are not a quorum.
    pub fn verify(&self, checkpoint: &Checkpoint) -> Result<Vec<NodePublicKey>, Invalid> {
        let origin = checkpoint.head.origin;
        if origin.cluster != self.cluster {
            let found = hex::encode(&origin.cluster);
            let expected = hex::encode(&self.cluster);
            return Err(invalid(format!("the checkpoint is of cluster {found}, but the keys are of cluster {expected}")));
        }
        let mut signers = Vec::new();
        for signature in &checkpoint.signatures {
            if let Some(key) = self.keys.iter().find(|key| key.is_named_by(signature)) {
                key.verify(signature, &checkpoint.head)?;
                signers.push(*key);
            }
        }
        let nodes: BTreeSet<u64> = signers.iter().map(|key| key.node).collect();
        let is_met = |quorum: &Quorum| nodes.iter().filter(|node| quorum.nodes.contains(node)).count() as u64 >= quorum.needed;
        if self.quorums.iter().any(|quorum| quorum.applies_to(checkpoint) && is_met(quorum)) {
            return Ok(signers);
        }
        Err(invalid(format!(
            "the checkpoint of epoch {} at record {} is not signed by a quorum of the trusted keys (valid signatures: {}); after a \
             change of members or a restore, the key file must be renewed",
            origin.epoch,
            checkpoint.head.last(),
            nodes.len()
        )))
    }
}

fn parse_key(cluster: [u8; 16], text: &str) -> Result<NodePublicKey, Invalid> {
    let wrong = || invalid("the key is damaged, or belongs to another cluster");
    let [name, _id, encoded] = text.splitn(3, '+').collect::<Vec<_>>()[..] else { return Err(wrong()) };
    let bytes = text::decode(encoded, "the key")?;
    let public = bytes.strip_prefix(&[ED25519]).and_then(|public| public.try_into().ok()).ok_or_else(wrong)?;
    Some(NodePublicKey { cluster, node: parse_node_id(name)?, public }).filter(|key| key.to_string() == text).ok_or_else(wrong)
}

impl fmt::Display for KeyFile {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{FORMAT}\ncluster {}", hex::encode(&self.cluster))?;
        self.keys.iter().try_for_each(|key| writeln!(out, "key {key}"))?;
        for Quorum { needed, epoch, from, to, nodes } in &self.quorums {
            let to = to.map(|to| to.to_string()).unwrap_or_default();
            let nodes: Vec<String> = nodes.iter().map(u64::to_string).collect();
            writeln!(out, "quorum {needed} epoch {epoch} records {from}-{to} nodes {}", nodes.join(" "))?;
        }
        Ok(())
    }
}
