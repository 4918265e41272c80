//! Small signed objects: a line of JSON, and a line with its signature.
//!
//! They are owner objects (`continuous/owners/CLUSTER/NUMBER`, `timelines/CLUSTER/owner`), revocations
//! (`timelines/CLUSTER/EPOCH.revoked`) and lists of abandoned files (`NAME.abandoned`).

use serde::{Serialize, de::DeserializeOwned};
use storage_crypto::{PublicKey, Signer, hex};

pub(crate) fn sign(record: &impl Serialize, context: &[u8], signer: &Signer) -> Vec<u8> {
    let json = serde_json::to_vec(record).expect("texts and numbers always serialize");
    let signature = signer.sign(&[context, &json[..]].concat());
    [&json[..], b"\n", hex::encode(&signature).as_bytes(), b"\n"].concat()
}

/// Parses an object that is signed by the key it names. The caller must check that this key is trusted.
pub(crate) fn parse<T: DeserializeOwned>(bytes: &[u8], context: &[u8], signer: fn(&T) -> &str) -> Option<T> {
    let (json, signature) = str::from_utf8(bytes).ok()?.split_once('\n')?;
    let record: T = serde_json::from_str(json).ok()?;
    let signature = hex::decode(signature.trim_end()).ok()?.try_into().ok()?;
    let signed = [context, json.trim_end().as_bytes()].concat();
    let key = PublicKey::parse(signer(&record))?;
    key.verify(&signed, &signature).then_some(record)
}
