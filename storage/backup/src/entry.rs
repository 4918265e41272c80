//! The manifest ("entry") of a backup file: a line of JSON, and a line with its signature.

use serde::{Deserialize, Serialize};
use storage::snapshot::{CheckedSnapshot, Contents};
use storage_crypto::{PublicKey, Signer, hex, signing::SIGNATURE_BYTES};

/// The extension that is appended to a file's name to name its manifest.
pub const ENTRY_EXTENSION: &str = "entry";
/// The newest format of entries that this release reads and writes.
const FORMAT: u32 = 1;
/// An entry is a few hundred bytes.
pub(crate) const ENTRY_BYTES_MAX: u64 = 64 * 1024;
/// The folder of the continuous backup. It has one subfolder for each cluster.
pub(crate) const CONTINUOUS_FOLDER: &str = "continuous";
const SIGNED_CONTEXT: &[u8] = b"holdfast/v1/backup entry\n";

/// The manifest of one file in a backup set. Binary values are hex-encoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// Format of the entry.
    pub format: u32,
    /// Name of the file in the set.
    pub file: String,
    /// The size of the file.
    pub bytes: u64,
    /// BLAKE3 of the file before its signature.
    pub digest: String,
    /// The cluster.
    pub cluster: String,
    /// The cluster's epoch, which increases with each restore.
    pub epoch: u32,
    /// Full snapshot or increment.
    pub kind: EntryKind,
    /// For an increment, the revision that it starts from; otherwise 0.
    pub after_revision: u64,
    /// The journal's chain hash at `after_revision`; empty for a full snapshot.
    pub after_chain: String,
    /// The newest record of the state that the file restores.
    pub revision: u64,
    /// The timestamp of that record, in microseconds since 1970.
    pub stamp_us: u64,
    /// The journal's chain hash at `revision`.
    pub chain: String,
    /// Digest of the state.
    pub state_digest: String,
    /// The Raft log index of that state, from which the next increment continues.
    pub log_index: u64,
    /// Secrets in the state.
    pub secrets: u64,
    /// The creation time, in milliseconds since 1970.
    pub created_ms: u64,
    /// Which version of the root key opens it.
    pub key_version: u32,
    /// The public key that verifies the signatures of this manifest and the file.
    pub signer: String,
    /// Whether it belongs to the continuous backup. That follows from its folder, and is not signed.
    #[serde(skip)]
    pub is_continuous: bool,
}

/// The kind of a backup file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EntryKind {
    /// A snapshot of the whole state.
    Full,
    /// The records since an earlier backup file.
    Increment,
}

impl EntryKind {
    /// The name of the kind, which is also the file extension.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            EntryKind::Full => "full",
            EntryKind::Increment => "increment",
        }
    }
}

/// Why a manifest is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EntryError {
    /// It cannot be parsed.
    #[error("the snapshot manifest cannot be parsed: {0}")]
    Malformed(String),
    /// It has the format of a newer release.
    #[error("the snapshot manifest was written by a newer holdfast (format {0}, this one reads up to {FORMAT})")]
    Newer(u32),
    /// It was changed since it was signed.
    #[error("the signature of the snapshot manifest is wrong")]
    Signature,
}

/// The name of a backup file. Names sort by epoch, then by revision.
#[must_use]
pub fn file_name(checked: &CheckedSnapshot) -> String {
    let header = &checked.header;
    let extension = EntryKind::from_contents(&header.contents).word();
    format!("{:06}-{:020}-{}.{extension}", header.epoch, header.at.revision, hex::encode(&checked.digest[..4]))
}

/// The epoch and the record in a path that ends with a [`file_name`].
pub(crate) fn parse_position(path: &str) -> Option<(u32, u64)> {
    let mut parts = path.rsplit('/').next()?.split('-');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

impl EntryKind {
    fn from_contents(contents: &Contents) -> EntryKind {
        match contents {
            Contents::Full => EntryKind::Full,
            Contents::Increment { .. } => EntryKind::Increment,
        }
    }
}

impl Entry {
    /// Builds the manifest of a checked file. `log_index` is the Raft log index of the state that the file restores.
    #[must_use]
    pub fn new(checked: &CheckedSnapshot, log_index: u64) -> Entry {
        let header = &checked.header;
        let (after_revision, after_chain) = match &header.contents {
            Contents::Full => (0, String::new()),
            Contents::Increment { revision, chain } => (*revision, hex::encode(chain)),
        };
        Entry {
            format: FORMAT,
            file: file_name(checked),
            bytes: checked.bytes,
            digest: hex::encode(&checked.digest),
            cluster: hex::encode(&header.cluster),
            epoch: header.epoch,
            kind: EntryKind::from_contents(&header.contents),
            after_revision,
            after_chain,
            revision: header.at.revision,
            stamp_us: header.at.stamp_us,
            chain: hex::encode(&header.at.chain),
            state_digest: hex::encode(&header.at.digest),
            log_index,
            secrets: header.secrets,
            created_ms: header.created_ms,
            key_version: header.key_version,
            signer: checked.signer.to_string(),
            is_continuous: false,
        }
    }

    /// The path of its file in the store.
    #[must_use]
    pub fn path(&self) -> String {
        if self.is_continuous { format!("{CONTINUOUS_FOLDER}/{}/{}", self.cluster, self.file) } else { self.file.clone() }
    }

    /// The path of the manifest in the store.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}.{ENTRY_EXTENSION}", self.path())
    }

    /// Serializes and signs the manifest.
    #[must_use]
    pub fn sign(&self, signer: &Signer) -> Vec<u8> {
        let json = serde_json::to_vec(self).expect("texts and numbers always serialize");
        let signature = signer.sign(&[SIGNED_CONTEXT, &json].concat());
        [&json[..], b"\n", hex::encode(&signature).as_bytes(), b"\n"].concat()
    }

    /// Parses a manifest, and verifies its signature with the key that it names. The caller must decide whether to trust that
    /// key.
    ///
    /// # Errors
    /// If it is malformed, has a newer format, or was modified.
    pub fn parse(bytes: &[u8]) -> Result<Entry, EntryError> {
        let malformed = |why: &str| EntryError::Malformed(why.to_owned());
        let text = str::from_utf8(bytes).map_err(|_| malformed("it is not text"))?;
        let text = text.strip_suffix('\n').ok_or_else(|| malformed("it is cut short"))?;
        let (json, signature) = text.split_once('\n').ok_or_else(|| malformed("it has no signature"))?;
        let value: serde_json::Value = serde_json::from_str(json).map_err(|error| malformed(&error.to_string()))?;
        if let Some(format) = value.get("format").and_then(serde_json::Value::as_u64).filter(|format| *format > FORMAT.into()) {
            return Err(EntryError::Newer(u32::try_from(format).unwrap_or(u32::MAX)));
        }
        let entry: Entry = serde_json::from_value(value).map_err(|error| malformed(&error.to_string()))?;
        let signature = hex::decode(signature).ok().and_then(|bytes| <[u8; SIGNATURE_BYTES]>::try_from(bytes).ok());
        let signer = PublicKey::parse(&entry.signer).ok_or_else(|| malformed("its signer is not a valid key"))?;
        match signature {
            Some(signature) if signer.verify(&[SIGNED_CONTEXT, json.as_bytes()].concat(), &signature) => Ok(entry),
            Some(_) => Err(EntryError::Signature),
            None => Err(malformed("its signature cannot be parsed")),
        }
    }

    /// Whether `next` is an increment that starts from this file's state.
    #[must_use]
    pub fn is_base_of(&self, next: &Entry) -> bool {
        next.kind == EntryKind::Increment
            && (self.revision, &self.chain) == (next.after_revision, &next.after_chain)
            && (&self.cluster, self.epoch) == (&next.cluster, next.epoch)
            && next.revision > self.revision
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use storage_crypto::Key;

    fn signer() -> Signer {
        Signer::derive(&Key::from_bytes([7; 32]), "holdfast/v1/test signing", b"")
    }

    pub(crate) fn full(revision: u64) -> Entry {
        Entry {
            format: FORMAT,
            file: format!("full-{revision}"),
            bytes: 100,
            digest: "d".into(),
            cluster: "c".into(),
            epoch: 1,
            kind: EntryKind::Full,
            after_revision: 0,
            after_chain: String::new(),
            revision,
            stamp_us: revision * 1000,
            chain: format!("chain-{revision}"),
            state_digest: "s".into(),
            log_index: revision,
            secrets: 1,
            created_ms: revision,
            key_version: 1,
            signer: signer().public().to_string(),
            is_continuous: false,
        }
    }

    pub(crate) fn increment(after: u64, revision: u64) -> Entry {
        Entry {
            file: format!("{after}-{revision}"),
            kind: EntryKind::Increment,
            after_revision: after,
            after_chain: format!("chain-{after}"),
            ..full(revision)
        }
    }

    #[test]
    fn an_entry_reads_back_and_no_byte_of_it_can_be_changed_or_cut_off() {
        let entry = increment(3, 9);
        let bytes = entry.sign(&signer());
        assert_eq!(Entry::parse(&bytes), Ok(entry));
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(Entry::parse(&changed).is_err(), "byte {at}");
            assert!(Entry::parse(&bytes[..at]).is_err(), "cut at {at}");
        }
    }
}
