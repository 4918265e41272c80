//! A witness: its key (C2SP `tlog-cosignature`), and the messages of `add-checkpoint` (C2SP `tlog-witness`).

use crate::checkpoint::{Checkpoint, Signature, TreeHead, key_id};
use crate::merkle::Hash;
use crate::text::{self, Invalid, invalid};
use proto_record::hex;
use proto_record::signature::PublicKey;

/// The signature type of timestamped Ed25519 cosignatures.
const COSIGNATURE: u8 = 4;
const NAME_BYTES_MAX: usize = 128;
/// The end of the year 9999.
const TIME_MAX_S: u64 = 253_402_300_799;

/// An outside service that signs a checkpoint only if it extends the last one that it has signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witness {
    /// The name of its key.
    pub name: String,
    /// Its Ed25519 key.
    pub public: [u8; 32],
    /// The URL that precedes `/add-checkpoint`. Verifiers need none.
    pub url: Option<String>,
}

impl Witness {
    pub(crate) fn parse(key: &str, url: Option<&str>) -> Result<Witness, Invalid> {
        let [name, id, encoded] = key.splitn(3, '+').collect::<Vec<_>>()[..] else {
            return Err(invalid("the key is not NAME+ID+BASE64"));
        };
        if name.is_empty() || name.len() > NAME_BYTES_MAX {
            return Err(invalid(format!("the name of the key must have 1 to {NAME_BYTES_MAX} bytes")));
        }
        let bytes = text::decode(encoded, "the key")?;
        let public = bytes.strip_prefix(&[COSIGNATURE]).and_then(|public| <[u8; 32]>::try_from(public).ok());
        let public = public.ok_or_else(|| invalid("only Ed25519 cosignature keys (type 0x04) are supported"))?;
        if hex::encode(&key_id(name, COSIGNATURE, &public)) != id {
            return Err(invalid("the key is damaged: it does not match its id"));
        }
        Ok(Witness { name: name.to_owned(), public, url: url.map(str::to_owned) })
    }

    /// The body of a request. `path` proves that the checkpoint extends the tree of `old_size` records.
    #[must_use]
    pub fn request(old_size: u64, path: &[Hash], checkpoint: &Checkpoint) -> String {
        let path: String = path.iter().map(|hash| text::encode(hash) + "\n").collect();
        format!("old {old_size}\n{path}\n{checkpoint}")
    }

    /// Returns this witness's cosignature from the body of its answer.
    ///
    /// # Errors
    /// When the answer has no valid one.
    pub fn read_answer(&self, body: &str, head: &TreeHead) -> Result<Signature, Invalid> {
        let cosignature = body.lines().filter_map(|line| Signature::parse(line).ok()).find(|line| self.is_named_by(line));
        let cosignature = cosignature.ok_or_else(|| invalid("its answer has no cosignature by the key in the witness policy"))?;
        self.verify(&cosignature, head)?;
        Ok(cosignature)
    }

    pub(crate) fn is_named_by(&self, signature: &Signature) -> bool {
        signature.name == self.name && signature.bytes.starts_with(&key_id(&self.name, COSIGNATURE, &self.public))
    }

    /// Returns the time of the cosignature, in seconds since 1970.
    pub(crate) fn verify(&self, signature: &Signature, head: &TreeHead) -> Result<u64, Invalid> {
        let verified = || {
            let (time, bytes) = signature.bytes.get(4..)?.split_first_chunk::<8>()?;
            let time_s = u64::from_be_bytes(*time);
            let message = format!("cosignature/v1\ntime {time_s}\n{head}");
            let is_valid = PublicKey(self.public).verify(message.as_bytes(), bytes.try_into().ok()?);
            (is_valid && (1..=TIME_MAX_S).contains(&time_s)).then_some(time_s)
        };
        verified().ok_or_else(|| invalid(format!("the cosignature of {} does not match the checkpoint", self.name)))
    }
}
