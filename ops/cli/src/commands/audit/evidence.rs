//! Verifies proofs and checkpoints offline, and describes what each of them proves.

use std::{fs::File, io::Read, path::Path};

use proto_proof::{Checkpoint, Invalid, KeyFile, Proof, TreeHead};
use proto_record::leaf::Leaf;
use serde_json::{Value, json};

use crate::{exit::Failure, journal::hex, output::time};

/// Larger than the proof of the largest record.
const FILE_BYTES_MAX: u64 = 32 << 20;
/// `name: number` for every operation. A test of the server keeps this file current.
pub(super) const OPERATIONS: &str = include_str!("../../../../../proto/operations.txt");

/// The claim that a verified file proves, as text and as JSON.
pub(crate) struct VerifiedClaim {
    /// A sentence without a full stop.
    pub(super) claim: String,
    pub(super) document: Value,
}

/// The outer error is a file that cannot be read, the inner one a file that is not valid.
pub(crate) type FileResult<T> = Result<Result<T, String>, Failure>;

/// Why a file is not accepted.
#[derive(Debug)]
pub(crate) enum VerifyError {
    Invalid(String),
    /// A report claims a newer release, and has passed this release's checks so far. Its author may have lied about the release,
    /// so it must not be accepted.
    TooNew(String),
}

impl VerifyError {
    pub(super) fn is_too_new(&self) -> bool {
        matches!(self, VerifyError::TooNew(_))
    }
}

impl From<String> for VerifyError {
    fn from(why: String) -> VerifyError {
        VerifyError::Invalid(why)
    }
}

impl std::fmt::Display for VerifyError {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            VerifyError::Invalid(why) => formatter.write_str(why),
            VerifyError::TooNew(why) => write!(formatter, "the report is newer than this verifier: {why}"),
        }
    }
}

pub(super) fn read_bytes(path: &Path) -> FileResult<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    let length = read.map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error))?;
    Ok(if length as u64 > FILE_BYTES_MAX { Err(format!("it is larger than {} MiB", FILE_BYTES_MAX >> 20)) } else { Ok(bytes) })
}

pub(super) fn read_text(path: &Path) -> FileResult<String> {
    Ok(read_bytes(path)?.and_then(|bytes| decode_text(&bytes)))
}

pub(super) fn decode_text(bytes: &[u8]) -> Result<String, String> {
    proto_text::decode(bytes).map(|text| text.to_string()).map_err(|error| error.to_string())
}

/// Explains a parse error. Signed formats are exact, so trailing whitespace from a terminal copy is a likely cause.
pub(super) fn explain_parse_error(text: &str, why: &Invalid) -> String {
    match text.trim_end().lines().position(|line| line.ends_with([' ', '\t']) || line.contains('\r')) {
        Some(index) => {
            format!("line {} ends with a blank or a lone carriage return, which the format forbids: remove it", index + 1)
        }
        None => why.to_string(),
    }
}

/// Verifies an inclusion or consistency proof.
pub(super) fn verify_proof(text: &str, keys: Option<&KeyFile>) -> Result<VerifiedClaim, String> {
    match Proof::parse(text).map_err(|why| explain_parse_error(text, &why))? {
        Proof::Inclusion(proof) => {
            let leaf = proof.verify(keys).map_err(|why| why.0)?;
            let head = &proof.checkpoint.head;
            let claim = format!("record {} is in the checkpoint of {}: {}", leaf.seq, format_range(head), describe(&leaf));
            Ok(VerifiedClaim {
                claim,
                document: json!({ "kind": "inclusion", "record": record_json(&leaf), "checkpoint": head_json(head) }),
            })
        }
        Proof::Consistency(proof) => {
            proof.verify(keys).map_err(|why| why.0)?;
            let old = &proof.old.head;
            let new = &proof.new.head;
            let claim = format!("the checkpoint of {} extends that of {}", format_range(new), format_range(old));
            Ok(VerifiedClaim {
                claim,
                document: json!({ "kind": "consistency", "old": head_json(old), "checkpoint": head_json(new) }),
            })
        }
    }
}

/// Verifies the signatures of a checkpoint.
pub(super) fn verify_checkpoint(text: &str, keys: &KeyFile) -> Result<(TreeHead, VerifiedClaim), String> {
    let checkpoint = Checkpoint::parse(text).map_err(|why| explain_parse_error(text, &why))?;
    let signers: Vec<u64> = keys.verify(&checkpoint).map_err(|why| why.0)?.iter().map(|key| key.node).collect();
    let head = checkpoint.head;
    let claim = format!("the checkpoint of {} is signed by a quorum of the trusted keys", format_range(&head));
    Ok((
        head,
        VerifiedClaim { claim, document: json!({ "kind": "checkpoint", "checkpoint": head_json(&head), "signers": signers }) },
    ))
}

/// Parses a JSON timestamp into Unix milliseconds.
pub(super) fn parse_time_ms(time: &Value) -> Option<u64> {
    time.as_str()?.parse::<jiff::Timestamp>().ok()?.as_millisecond().try_into().ok()
}

/// Returns the fields of a record as JSON.
pub(super) fn record_json(leaf: &Leaf<'_>) -> Value {
    json!({
        "seq": leaf.seq,
        "time": time::utc(leaf.stamp_us / 1000),
        "actor": leaf.actor,
        "source": leaf.source,
        "operation": operation_name(leaf.operation),
        "operation_number": leaf.operation,
        "environment": leaf.environment,
        "subject": leaf.subject,
        "version": leaf.version,
        "outcome": leaf.outcome.word(),
        "reason": leaf.reason,
    })
}

pub(super) fn operation_name(number: u16) -> String {
    let suffix = format!(": {number}");
    OPERATIONS.lines().find_map(|line| line.strip_suffix(&suffix)).map_or_else(|| format!("operation {number}"), str::to_owned)
}

fn describe(leaf: &Leaf<'_>) -> String {
    let at = time::utc(leaf.stamp_us / 1000).unwrap_or_default();
    let operation = operation_name(leaf.operation);
    let words = [&at, leaf.actor, &operation, leaf.environment, leaf.subject, leaf.outcome.word()];
    words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

pub(super) fn format_range(head: &TreeHead) -> String {
    format!("records {} to {}", head.origin.first, head.last())
}

pub(super) fn head_json(head: &TreeHead) -> Value {
    json!({ "origin": head.origin.to_string(), "first": head.origin.first, "last": head.last(), "root": hex(&head.root) })
}
