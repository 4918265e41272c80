//! Checkpoints: C2SP `tlog-checkpoint` inside a `signed-note` with Ed25519 signatures.

use crate::merkle::Hash;
use crate::text::{self, Invalid, invalid};
use proto_record::hex;
use proto_record::signature::PublicKey;
use sha2::{Digest, Sha256};
use std::fmt;

/// The signature type of Ed25519 in a signed note.
pub(crate) const ED25519: u8 = 1;
const SIGNATURES_MAX: usize = 100;

/// The name of a log. A restore can discard records, so each epoch has its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The cluster's id.
    pub cluster: [u8; 16],
    /// The epoch in which the checkpoint was signed.
    pub epoch: u64,
    /// The record at index 0. It is 1 unless earlier records were lost in a restore.
    pub first: u64,
}

impl Origin {
    fn parse(line: &str) -> Result<Origin, Invalid> {
        let wrong = || invalid("the checkpoint does not begin with holdfast/CLUSTER/eEPOCH/rRECORD");
        let ["holdfast", cluster, epoch, first] = line.split('/').collect::<Vec<_>>()[..] else { return Err(wrong()) };
        let epoch = text::number(epoch.strip_prefix('e').ok_or_else(wrong)?, "the epoch")?;
        let first = text::number(first.strip_prefix('r').ok_or_else(wrong)?, "the first record")?;
        Ok(Origin { cluster: text::cluster(cluster)?, epoch, first })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "holdfast/{}/e{}/r{}", hex::encode(&self.cluster), self.epoch, self.first)
    }
}

/// What the nodes sign. `Display` writes the signed text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TreeHead {
    /// The log.
    pub origin: Origin,
    /// The number of records, at least 1.
    pub size: u64,
    /// The root hash over them.
    pub root: Hash,
}

impl TreeHead {
    /// The last record that it covers.
    #[must_use]
    pub fn last(&self) -> u64 {
        self.origin.first + self.size - 1
    }

    /// Whether it covers a record.
    #[must_use]
    pub fn covers(&self, record: u64) -> bool {
        (self.origin.first..=self.last()).contains(&record)
    }
}

impl fmt::Display for TreeHead {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{}\n{}\n{}", self.origin, self.size, text::encode(&self.root))
    }
}

/// The public key of one node. `Display` writes it as a C2SP verifier key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodePublicKey {
    /// The cluster's id.
    pub cluster: [u8; 16],
    /// The node's id.
    pub node: u64,
    /// Its Ed25519 key.
    pub public: [u8; 32],
}

impl NodePublicKey {
    pub(crate) fn name(&self) -> String {
        format!("holdfast/{}/node-{}", hex::encode(&self.cluster), self.node)
    }

    fn id(&self) -> [u8; 4] {
        key_id(&self.name(), ED25519, &self.public)
    }

    /// The signature line for an Ed25519 signature by this key.
    #[must_use]
    pub fn signature(&self, signature: &[u8]) -> Signature {
        Signature { name: self.name(), bytes: [&self.id()[..], signature].concat() }
    }

    /// Whether a signature line names this key.
    #[must_use]
    pub fn is_named_by(&self, signature: &Signature) -> bool {
        signature.name == self.name() && signature.bytes.starts_with(&self.id())
    }

    pub(crate) fn verify(&self, signature: &Signature, head: &TreeHead) -> Result<(), Invalid> {
        let bytes = signature.bytes.get(4..).and_then(|bytes| <&[u8; 64]>::try_from(bytes).ok());
        if self.is_named_by(signature)
            && bytes.is_some_and(|bytes| PublicKey(self.public).verify(head.to_string().as_bytes(), bytes))
        {
            return Ok(());
        }
        Err(invalid(format!("the signature of node {} does not match the checkpoint", self.node)))
    }
}

impl fmt::Display for NodePublicKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}+{}+{}", self.name(), hex::encode(&self.id()), text::encode(&[&[ED25519][..], &self.public].concat()))
    }
}

pub(crate) fn key_id(name: &str, signature_type: u8, public: &[u8; 32]) -> [u8; 4] {
    let hash = Sha256::new().chain_update(name).chain_update([b'\n', signature_type]).chain_update(public).finalize();
    [hash[0], hash[1], hash[2], hash[3]]
}

/// The node in the name of a key.
pub(crate) fn parse_node_id(name: &str) -> Result<u64, Invalid> {
    text::number(name.rsplit_once("/node-").map_or("", |(_, node)| node), "the node in the name of a key")
}

/// One signature line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// The name of the key.
    pub name: String,
    /// The key id, then the signature.
    pub bytes: Vec<u8>,
}

impl Signature {
    pub(crate) fn parse(line: &str) -> Result<Signature, Invalid> {
        let wrong =
            || invalid("a signature line is not `— NAME BASE64`; if its dash is damaged, the file was not saved as UTF-8");
        let ["—", name, encoded] = line.split(' ').collect::<Vec<_>>()[..] else { return Err(wrong()) };
        let bytes = text::decode(encoded, "a signature")?;
        if name.is_empty() || bytes.len() <= 4 {
            return Err(wrong());
        }
        Ok(Signature { name: name.to_owned(), bytes })
    }
}

/// A tree head with signatures that have not been verified. `Display` writes the signed note.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// What is signed.
    pub head: TreeHead,
    /// The signature lines, in order.
    pub signatures: Vec<Signature>,
}

impl Checkpoint {
    /// Reads a signed note.
    ///
    /// # Errors
    /// When the text is not a checkpoint of Holdfast.
    pub fn parse(text: &str) -> Result<Checkpoint, Invalid> {
        match text::normalize(text).split("\n\n").collect::<Vec<_>>()[..] {
            [head, signatures] => Checkpoint::from_parts(head, signatures),
            _ => Err(invalid("it is not a checkpoint, which has three lines, an empty line, and signatures")),
        }
    }

    pub(crate) fn from_parts(head: &str, signatures: &str) -> Result<Checkpoint, Invalid> {
        let [origin, size, root] = head.split('\n').collect::<Vec<_>>()[..] else {
            return Err(invalid("the checkpoint does not have three lines before its signatures"));
        };
        let origin = Origin::parse(origin)?;
        let size = text::number(size, "the size of the tree")?;
        if size == 0 || origin.first == 0 {
            return Err(invalid("the checkpoint covers no record"));
        }
        let lines: Vec<&str> = signatures.split('\n').collect();
        if lines.len() > SIGNATURES_MAX || (1..lines.len()).any(|at| lines[..at].contains(&lines[at])) {
            return Err(invalid(format!("the checkpoint repeats a signature, or has more than {SIGNATURES_MAX}")));
        }
        let signatures = lines.into_iter().map(Signature::parse).collect::<Result<_, _>>()?;
        Ok(Checkpoint { head: TreeHead { origin, size, root: text::hash(root, "the root hash")? }, signatures })
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{}", self.head)?;
        self.signatures.iter().try_for_each(|line| writeln!(out, "— {} {}", line.name, text::encode(&line.bytes)))
    }
}
