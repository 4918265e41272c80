//! One journal record as canonical bytes: fixed order, big endian, every text prefixed with its length.
//!
//! Not bincode and not protobuf: an auditor can write a decoder from this page. `detail` is the event itself, which a
//! verifier need not understand; it is covered by the chain like the rest. No field holds a secret value, not even hashed
//! without a key.
//!
//! ```text
//! "HFL2" | cluster 16 | epoch u32 | seq u64 | stamp_us u64 | operation u16 | outcome u16 | version u64 | secret u64
//!        | policies u64 | accessor 12 | request 16 | actor text | source text | environment text | subject text | reason text | detail u32-prefixed
//! ```

use serde::{Deserialize, Serialize};

/// The four bytes a leaf starts with.
pub const MAGIC: &[u8; 4] = b"HFL2";

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[repr(u16)]
pub enum Outcome {
    /// The request succeeded.
    Done = 0,
    /// Permission was denied.
    Denied = 1,
    /// The state did not allow the request (a conflict, not found, a limit).
    Refused = 2,
    /// The request was for an environment in which the caller has no permissions.
    Violation = 3,
}

impl Outcome {
    /// All outcomes, by number.
    pub const ALL: [Outcome; 4] = [Outcome::Done, Outcome::Denied, Outcome::Refused, Outcome::Violation];

    /// Parses the result of [`word`](Outcome::word).
    #[must_use]
    pub fn parse(word: &str) -> Option<Outcome> {
        Outcome::ALL.into_iter().find(|known| known.word() == word)
    }

    /// The outcome with this number.
    #[must_use]
    pub fn from_number(number: u16) -> Option<Outcome> {
        Some(match number {
            0 => Outcome::Done,
            1 => Outcome::Denied,
            2 => Outcome::Refused,
            3 => Outcome::Violation,
            _ => return None,
        })
    }

    /// The display name.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Outcome::Done => "done",
            Outcome::Denied => "denied",
            Outcome::Refused => "refused",
            Outcome::Violation => "violation",
        }
    }
}

/// A journal record with borrowed fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leaf<'a> {
    /// The cluster id.
    pub cluster: [u8; 16],
    /// Counts restores: each starts a new epoch.
    pub epoch: u32,
    /// The record's sequence number, from 1 and without gaps.
    pub seq: u64,
    /// The leader's clock when it decided, microseconds since 1970, strictly increasing along the journal.
    pub stamp_us: u64,
    /// The operation's number in the table of operations.
    pub operation: u16,
    /// The outcome of the request.
    pub outcome: Outcome,
    /// The secret version concerned, 0 where none.
    pub version: u64,
    /// The secret concerned, 0 where none.
    pub secret: u64,
    /// The last earlier record that changed a policy or role. It identifies the rules in force.
    pub policies: u64,
    /// The accessor of the caller's token, or zeros.
    pub accessor: [u8; 12],
    /// The caller's request id.
    pub request: [u8; 16],
    /// The principal's name, or `-` if none was recognised.
    pub actor: &'a str,
    /// The origin of the request: `node/address`.
    pub source: &'a str,
    /// The environment concerned, empty where none.
    pub environment: &'a str,
    /// The path, token, policy or member concerned.
    pub subject: &'a str,
    /// Why the request was refused; empty on success.
    pub reason: &'a str,
    /// The event, encoded.
    pub detail: &'a [u8],
}

/// An error decoding a leaf.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum LeafError {
    /// The magic bytes do not match.
    #[error("not an audit record of format HFL2")]
    Magic,
    /// The bytes end inside a field.
    #[error("the audit record is truncated in its {0}")]
    Short(&'static str),
    /// A field has an invalid value.
    #[error("the audit record has an invalid {0}")]
    Bad(&'static str),
}

impl Leaf<'_> {
    /// The canonical bytes.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let texts = [self.actor, self.source, self.environment, self.subject, self.reason];
        let size = 112 + texts.iter().map(|text| text.len() + 4).sum::<usize>() + self.detail.len();
        let mut bytes = Vec::with_capacity(size);
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&self.cluster);
        bytes.extend_from_slice(&self.epoch.to_be_bytes());
        bytes.extend_from_slice(&self.seq.to_be_bytes());
        bytes.extend_from_slice(&self.stamp_us.to_be_bytes());
        bytes.extend_from_slice(&self.operation.to_be_bytes());
        bytes.extend_from_slice(&(self.outcome as u16).to_be_bytes());
        bytes.extend_from_slice(&self.version.to_be_bytes());
        bytes.extend_from_slice(&self.secret.to_be_bytes());
        bytes.extend_from_slice(&self.policies.to_be_bytes());
        bytes.extend_from_slice(&self.accessor);
        bytes.extend_from_slice(&self.request);
        for text in texts {
            write_prefixed(&mut bytes, text.as_bytes());
        }
        write_prefixed(&mut bytes, self.detail);
        bytes
    }
}

fn write_prefixed(bytes: &mut Vec<u8>, part: &[u8]) {
    bytes.extend_from_slice(&(part.len() as u32).to_be_bytes());
    bytes.extend_from_slice(part);
}

impl<'a> Leaf<'a> {
    /// Reads canonical bytes back.
    ///
    /// # Errors
    /// When the bytes are not exactly one leaf.
    pub fn decode(bytes: &'a [u8]) -> Result<Leaf<'a>, LeafError> {
        let mut reader = Reader(bytes);
        if reader.take(4, "magic").map_err(|_| LeafError::Magic)? != MAGIC {
            return Err(LeafError::Magic);
        }
        let leaf = Leaf {
            cluster: reader.array("cluster")?,
            epoch: u32::from_be_bytes(reader.array("epoch")?),
            seq: u64::from_be_bytes(reader.array("seq")?),
            stamp_us: u64::from_be_bytes(reader.array("stamp")?),
            operation: u16::from_be_bytes(reader.array("operation")?),
            outcome: Outcome::from_number(u16::from_be_bytes(reader.array("outcome")?)).ok_or(LeafError::Bad("outcome"))?,
            version: u64::from_be_bytes(reader.array("version")?),
            secret: u64::from_be_bytes(reader.array("secret")?),
            policies: u64::from_be_bytes(reader.array("policies")?),
            accessor: reader.array("accessor")?,
            request: reader.array("request")?,
            actor: reader.text("actor")?,
            source: reader.text("source")?,
            environment: reader.text("environment")?,
            subject: reader.text("subject")?,
            reason: reader.text("reason")?,
            detail: reader.prefixed("detail")?,
        };
        if reader.0.is_empty() { Ok(leaf) } else { Err(LeafError::Bad("end: bytes are left over")) }
    }
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize, field: &'static str) -> Result<&'a [u8], LeafError> {
        let (part, rest) = self.0.split_at_checked(count).ok_or(LeafError::Short(field))?;
        self.0 = rest;
        Ok(part)
    }

    fn array<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], LeafError> {
        self.take(N, field)?.try_into().map_err(|_| LeafError::Short(field))
    }

    fn prefixed(&mut self, field: &'static str) -> Result<&'a [u8], LeafError> {
        let length = u32::from_be_bytes(self.array(field)?);
        self.take(length as usize, field)
    }

    fn text(&mut self, field: &'static str) -> Result<&'a str, LeafError> {
        std::str::from_utf8(self.prefixed(field)?).map_err(|_| LeafError::Bad(field))
    }
}
